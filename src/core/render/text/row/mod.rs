//! The row of one failover, with its result, reasons, remedies and commands.
//!
//! `test`, `drill` and the benchmark each build [`TrialRow`]s, and every format renders those.

mod cause;
mod grouping;

use std::cmp::Reverse;

use rebound_batch::explain::{ExplainedOutage, WireExchange};
use rebound_sim::results::{Margin, Verdict};
use rebound_sim::scenario::escape;
use rebound_trial::figures::{FailoverFigures, OutageLength};
use rebound_trial::judge::TrialResult;
use rebound_trial::output::NewMessage;

use super::format::short_span;
use super::summary::outages;
use super::{exchange, new_output, width};
use crate::render::document::{Document, command, labelled, lines, wide_paragraph};
pub use cause::{RowCause, RowReasonKind, main_phase};
pub use grouping::SharedExplanation;

/// The column at which the text after a label begins.
const COLUMN: usize = 10;

/// The most phases of an outage without `--verbose`.
const BRIEF_PHASES: usize = 4;

/// A figure that follows the result of its row where it has no column, unless it is zero.
pub struct RowCount {
    /// Its index among the row's figures.
    pub figure: usize,
    pub is_known: bool,
    pub is_zero: bool,
}

impl RowCount {
    /// `values` has the count of each build that the cell shows, or `None` where it is unknown.
    pub fn new(figure: usize, values: &[Option<u64>]) -> RowCount {
        RowCount {
            figure,
            is_known: values.iter().any(Option::is_some),
            is_zero: values.iter().all(|value| *value == Some(0)),
        }
    }
}

#[derive(Default)]
pub struct TrialRow {
    pub name: String,
    pub figures: Vec<String>,
    pub counts: Vec<RowCount>,
    pub result: String,
    /// The result without details, for a terminal in which `result` would take a second line.
    pub short_result: Option<String>,
    /// True if `--accept` names each of its failures.
    pub is_accepted: bool,
    /// The messages that the failover has added to a program's output, the most serious first.
    pub new_output: Vec<NewMessage>,
    /// The verdict whose colour the result has, if any.
    pub tone: Option<Verdict>,
    /// The length of its bar.
    pub outage: Option<OutageLength>,
    pub severity: RowSeverity,
    /// One for each run that decides the result, the most important first.
    pub explanations: Vec<RowExplanation>,
    /// Sentences for the formats in which a row stands alone. The others have them below the table.
    pub notes: Vec<String>,
}

impl TrialRow {
    /// Returns all that is known about this row, without reference to others.
    pub fn facts(&self) -> Vec<RowFact> {
        let explanations = self.explanations.iter();
        let quotes = self.quotes();
        explanations
            .flat_map(|explanation| SharedExplanation::of_one(&self.name, explanation).facts())
            .chain(quotes.map(|quote| RowFact::prose("printed", &quote)))
            .chain(self.notes.iter().map(|note| RowFact::prose("note", note)))
            .collect()
    }

    /// Returns each new message with its count and its last time.
    pub fn quotes(&self) -> impl Iterator<Item = String> {
        self.new_output.iter().map(new_output::quote)
    }
}

/// A key by which a worse row is greater. Earlier fields take precedence.
#[derive(Copy, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowSeverity {
    /// The number of a drill's worst risk.
    risk: Option<Reverse<usize>>,
    /// Nothing is worse than that, even if no client is at fault.
    loses_old_data: bool,
    result: Option<TrialResult>,
    lost_writes: u64,
    outage: (u64, u8),
}

impl RowSeverity {
    pub fn new(result: Option<TrialResult>, figures: Option<&FailoverFigures>) -> RowSeverity {
        let figures = figures.cloned().unwrap_or_default();
        RowSeverity {
            risk: None,
            loses_old_data: figures.loses_old_data,
            result,
            lost_writes: figures.harm.lost_writes.unwrap_or(0),
            outage: figures.outage().severity(),
        }
    }

    pub fn of_risk(self, number: Option<usize>) -> RowSeverity {
        RowSeverity {
            risk: number.map(Reverse),
            ..self
        }
    }
}

/// The account of one run.
#[derive(Default)]
pub struct RowExplanation {
    /// The words that follow the row's name in a heading.
    pub title: String,
    /// `None` if the cause is too vague to share with another row.
    pub cause: Option<RowCause>,
    /// The decisive one is first.
    pub reasons: Vec<RowReason>,
    /// The phases of the outage, and the program's errors.
    pub evidence: Vec<RowFact>,
    pub remedies: Vec<String>,
    /// The options that accept its doubts.
    pub accept: Vec<String>,
    pub replay: Vec<String>,
    /// The command that keeps the run as a regression seed.
    pub keep: Option<String>,
    /// The program's last lines.
    pub output: Document,
    /// True if the terminal shows it only with `--verbose`.
    pub is_minor: bool,
    /// True if a baseline lacks a failure of its row, or has less harm.
    pub is_new: bool,
}

pub struct RowReason {
    /// `None` if no other reason can stand for this one.
    pub kind: Option<RowReasonKind>,
    pub why: String,
}

impl RowReason {
    pub fn unique(why: String) -> RowReason {
        RowReason { kind: None, why }
    }
}

/// A labelled part of an explanation. Only a quotation has a control character, the line break.
#[derive(Clone)]
pub struct RowFact {
    pub label: &'static str,
    pub text: String,
    pub form: RowFactForm,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub enum RowFactForm {
    Prose,
    /// It is for a shell, so no format may wrap or shorten it.
    Command,
    /// It has several lines, which no format may wrap.
    Quotation,
}

impl RowFact {
    pub fn prose(label: &'static str, text: &str) -> RowFact {
        RowFact {
            label,
            text: escape(text),
            form: RowFactForm::Prose,
        }
    }

    pub fn command(label: &'static str, text: &str) -> RowFact {
        RowFact {
            form: RowFactForm::Command,
            ..RowFact::prose(label, text)
        }
    }

    /// Returns whether even the shortest account of a run has it.
    fn is_essential(&self) -> bool {
        self.form != RowFactForm::Prose || ["why", "remedy"].contains(&self.label)
    }

    pub fn document(&self) -> Document {
        let value = match self.form {
            RowFactForm::Prose => wide_paragraph(&self.text),
            RowFactForm::Command => command(&self.text),
            RowFactForm::Quotation => lines(&self.text),
        };
        labelled(format!("  {}", self.label), COLUMN, value)
    }

    pub fn of_exchange(exchange: &WireExchange) -> RowFact {
        let columns = width::text() - COLUMN;
        RowFact {
            label: "traffic",
            text: exchange::lines(exchange, columns).join("\n"),
            form: RowFactForm::Quotation,
        }
    }

    pub fn of_phases(outage: &ExplainedOutage, verbose: bool) -> Vec<RowFact> {
        let phases = outages::rows(outage, (!verbose).then_some(BRIEF_PHASES));
        phases
            .iter()
            .map(|(nanos, why)| RowFact::prose("phase", &format!("{}: {why}", short_span(*nanos))))
            .collect()
    }

    /// Says that a row's outage is not that of the `explained` run, if it is clearly longer.
    pub fn of_worse_run(
        row: Option<&FailoverFigures>,
        explained: Option<&ExplainedOutage>,
    ) -> Option<RowFact> {
        let row = row?;
        let own_ns = explained?.length_ns();
        let note = format!(
            "The row's outage is the worst of all its runs. This run, which the command replays, \
             has one of {}.",
            short_span(own_ns)
        );
        let differs = Margin::NOTABLE_WAIT.is_worse(row.harm.outage_ns, own_ns);
        differs.then(|| RowFact::prose("note", &note))
    }

    /// Returns the outage's length, and then its phases.
    pub fn of_outage(outage: &ExplainedOutage, verbose: bool) -> Vec<RowFact> {
        let mut facts = vec![RowFact::prose("outage", &outages::headline(outage))];
        facts.extend(RowFact::of_phases(outage, verbose));
        facts
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn details_of_a_milder_run_than_the_row_say_so() {
        let outage = json!({
            "group": "app", "client": "app/0", "of_writes": true, "since_ns": 0,
            "until_ns": 10_000_000_000_u64, "ended": true, "phases": [],
        });
        let outage: ExplainedOutage = serde_json::from_value(outage).unwrap();
        let note = |outage_ns| {
            let mut row = FailoverFigures::default();
            row.harm.outage_ns = outage_ns;
            RowFact::of_worse_run(Some(&row), Some(&outage)).map(|fact| fact.text)
        };
        assert_eq!(note(10_000_000_000), None);
        assert!(note(30_000_000_000).unwrap().ends_with("has one of 10s."));
    }
}
