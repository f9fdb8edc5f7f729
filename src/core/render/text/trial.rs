//! The table and the words for the results of trials, which `test`, `drill` and the benchmark share.

use itertools::{Itertools, chain};
use rebound_sim::results::Verdict;
use rebound_trial::catalogue::{FailoverKind, TrialCommand};
use rebound_trial::figures::{FailoverFigures, OutageLength};
use rebound_trial::judge::TrialResult;
use textwrap::core::display_width;

use super::format::{MIN_TEXT_COLUMNS, count, wrap_to};
use super::row::TrialRow;
use super::table::AlignedTable;
use super::table::TextAlign::{Left, Right};
use super::{new_output, width};
use crate::output::{ReportView, Style};
use crate::render::document::{Document, Table, gap, lines};

pub use rebound_trial::judge::result_cell;

/// The size of the smallest usual terminal.
const SCREEN_COLUMNS: usize = 80;
pub const SCREEN_LINES: usize = 24;

/// Counts the rows and the results other than "ok", as in "8 drills: 1 failed, 2 caused harm".
/// `verdict` is that of the whole command, which a baseline lets pass with failed rows.
pub fn headline(
    results: impl Iterator<Item = TrialResult>,
    noun: &str,
    verdict: Verdict,
) -> String {
    let mut results = results.sorted().rev().collect_vec();
    let total = count(results.len() as u64, noun);
    if results.is_empty() {
        return format!("{total}: {}", TrialResult::NotTested.word());
    }

    results.retain(|result| *result != TrialResult::Ok);
    if results.is_empty() {
        return format!("{total}: {}", TrialResult::Ok.word());
    }

    let mut counts = results
        .into_iter()
        .dedup_with_count()
        .map(|(number, result)| {
            let predicate = match result {
                TrialResult::Failed if verdict == Verdict::Clean => "known from the baseline",
                TrialResult::Failed => "failed",
                TrialResult::Harm => "caused harm",
                TrialResult::Ok
                | TrialResult::Accepted
                | TrialResult::NotTested
                | TrialResult::Inconclusive => result.word(),
            };
            format!("{number} {predicate}")
        });
    format!("{total}: {}", counts.join(", "))
}

/// Returns the verdict whose colour a result has. Harm is never green.
pub fn tone(result: TrialResult) -> Verdict {
    match result {
        TrialResult::Harm | TrialResult::Accepted => Verdict::Inconclusive,
        TrialResult::Ok
        | TrialResult::NotTested
        | TrialResult::Inconclusive
        | TrialResult::Failed => result.verdict(),
    }
}

/// Names the rows with the worst loss and the longest outage, unless no row has either. `total`
/// also counts the rows without figures, which may be worse. The figures lack the loss of `set_aside`.
pub fn worst_harm(
    rows: &[(String, FailoverFigures)],
    total: usize,
    set_aside: Option<FailoverKind>,
) -> Option<String> {
    let mut sentences = Vec::new();

    // `rev` makes `max_by_key` pick the first row among equals.
    let losses = rows
        .iter()
        .rev()
        .filter(|(_, figures)| figures.harm.lost_writes > Some(0));
    if let Some((name, figures)) =
        losses.max_by_key(|(_, figures)| (figures.loses_old_data, figures.harm.lost_writes))
    {
        // The count would not show why this is worse than a larger loss of recent writes.
        sentences.push(if figures.loses_old_data {
            format!("Worst loss: {name} loses old data, and not only the latest writes.")
        } else if let Some(failover) = set_aside {
            let harm = &figures.harms()[0];
            format!("Worst loss outside {}: {name} {harm}.", failover.name())
        } else {
            format!("Worst loss: {name} {}.", figures.harms()[0])
        });
    }

    let outages = rows
        .iter()
        .rev()
        .filter(|(_, figures)| figures.harm.outage_ns > 0);
    if let Some((name, figures)) = outages.max_by_key(|(_, figures)| figures.outage().severity()) {
        let outage = figures.outage();
        sentences.push(if outage == OutageLength::NeverEnds {
            format!("Some requests never recovered from the failover in {name}.")
        } else {
            format!("Longest outage: {outage}, in {name}.")
        });
    }
    if sentences.is_empty() {
        return None;
    }

    let unknown = total - rows.len();
    if unknown > 0 {
        sentences.push(format!(
            "That leaves out {} without figures.",
            count(unknown as u64, "row")
        ));
    }
    Some(sentences.join(" "))
}

/// Returns a report that begins with its verdict. A terminal repeats that after a long one.
pub fn between_verdicts(view: ReportView, verdict: Document, body: Document) -> Document {
    let is_long = body.text(view).lines().count() >= SCREEN_LINES;
    let again = is_long.then(|| (gap() + verdict.clone()).only_in_terminal());
    verdict + body + again
}

/// Names the failovers that would have fitted but did not run, and the options that add them.
pub fn left_out_note(left_out: &[FailoverKind], command: TrialCommand) -> Option<String> {
    let option = match command {
        TrialCommand::Test => "--failover all",
        TrialCommand::Drill => "--drill all",
    };

    let mut parts = Vec::new();
    for (is_extended, how) in [
        (true, format!("pass {option}")),
        (false, "only by name".to_owned()),
    ] {
        let names = left_out
            .iter()
            .filter(|kind| kind.is_extended_in(command) == is_extended)
            .map(|kind| kind.name())
            .join(", ");
        if !names.is_empty() {
            parts.push(format!("{names} ({how})"));
        }
    }

    if parts.is_empty() {
        return None;
    }
    Some(format!("Not run: {}.", parts.join("; ")))
}

/// One row for each failover.
pub struct TrialTable {
    /// The heads of the name, of each figure and of the result.
    pub columns: &'static [&'static str],
    /// The indices of the figures that have a column without `--verbose`.
    pub main_figures: &'static [usize],
    /// The index of the figure that has a bar on a page.
    pub bar: usize,
    pub rows: Vec<TrialRow>,
}

impl TrialTable {
    /// Returns the most alarming colour of any row.
    pub fn tone(&self) -> Option<Verdict> {
        let mut tones = [Verdict::Flagged, Verdict::Inconclusive, Verdict::Clean].into_iter();
        tones.find(|tone| self.rows.iter().any(|row| row.tone == Some(*tone)))
    }

    /// Returns the table. A page has rows that open instead, which `report::trial` builds.
    pub fn document(&self, view: ReportView) -> Document {
        let mut table = Table::new("Failovers").texts(self.columns);
        for row in &self.rows {
            table.row(chain!([&row.name], &row.figures, [&row.result]));
        }
        Document::from(table).or_in_terminal(lines(self.text(view)))
    }

    /// Returns the result of a row, followed by each count that has no column and is not zero. One
    /// that is unknown in every row is left to the report's notes.
    fn full_result(
        &self,
        result: &str,
        row: &TrialRow,
        shown: &[usize],
        has_notes: bool,
    ) -> String {
        let is_known_anywhere = |figure: usize| {
            let mut counts = self.rows.iter().flat_map(|row| &row.counts);
            counts.any(|count| count.figure == figure && count.is_known)
        };

        let mut text = result.to_owned();
        for count in &row.counts {
            let figure = count.figure;
            let is_left_to_notes = has_notes && !is_known_anywhere(figure);
            if !count.is_zero && !shown.contains(&figure) && !is_left_to_notes {
                text += &format!("; {} {}", self.columns[figure + 1], row.figures[figure]);
            }
        }
        text
    }

    /// Renders it for a terminal. A result that does not fit continues in its column, or below
    /// its row if the column is too narrow.
    fn text(&self, view: ReportView) -> String {
        // The first column is the name, and the last is the result.
        let shown: Vec<_> = (0..self.columns.len() - 2)
            .filter(|figure| view.is_verbose || self.main_figures.contains(figure))
            .collect();
        let mut aligned = AlignedTable::new(0, chain!([Left], shown.iter().map(|_| Right)));
        let heads = shown.iter().map(|figure| self.columns[figure + 1]);
        aligned.push(chain!([self.columns[0]], heads));
        for row in &self.rows {
            let figures = shown.iter().map(|figure| &row.figures[*figure]);
            aligned.push(chain!([&row.name], figures));
        }

        let width = width::terminal().unwrap_or(if view.is_verbose {
            usize::MAX
        } else {
            SCREEN_COLUMNS
        });
        let start = aligned.width() + 2;
        let mut lines = aligned.lines().map(|line| Left.pad(&line, start));
        let mut text =
            view.paint(Style::Bold, &(lines.next().unwrap_or_default() + "result")) + "\n";

        for (line, row) in lines.zip(&self.rows) {
            let mut room = width.saturating_sub(start);
            let mut result = self.full_result(&row.result, row, &shown, !view.is_quiet);
            if let Some(short) = &row.short_result
                && display_width(&result) > room
            {
                result = self.full_result(short, row, &shown, !view.is_quiet);
                // Without a terminal, a line as long as the prose is better than a second line.
                room = width
                    .max(width::text().min(width::table()))
                    .saturating_sub(start);
            }

            // The user has judged an accepted row, so it takes no second line.
            if !row.is_accepted && display_width(&result) > room {
                result = if room < MIN_TEXT_COLUMNS {
                    format!("\n{}", wrap_to(&result, "    ", width).trim_end())
                } else {
                    let wrapped = wrap_to(&result, &" ".repeat(start), start + room);
                    wrapped.trim().to_owned()
                };
            }
            let line = if result.starts_with('\n') {
                line.trim_end()
            } else {
                &line
            };
            if let Some(tone) = row.tone {
                result = view.paint(Style::of_verdict(tone), &result);
            }
            text += &format!("{line}{result}\n");
            text += &quoted_output(row, view);
        }
        text
    }
}

/// Quotes the most serious new message of a row, and the next if that is harm too or begins alike.
/// `--verbose` quotes all of them.
pub fn quoted_output(row: &TrialRow, view: ReportView) -> String {
    let messages = row.new_output.iter();
    if view.is_verbose {
        messages.map(new_output::line).collect()
    } else if row.is_accepted {
        String::new()
    } else {
        let needs_second = row
            .new_output
            .get(1)
            .is_some_and(|second| second.harm.is_some() || second.begins_like(&row.new_output[0]));
        messages
            .take(if needs_second { 2 } else { 1 })
            .map(new_output::line)
            .collect()
    }
}
