//! The row of a drill, which joins its outcome with its risks and the advice for it.

use itertools::{Itertools, chain};
use rebound_batch::explain::ExplainedOutage;
use rebound_batch::verify::RunSpec;
use rebound_cli::render::text::baseline;
use rebound_cli::render::text::format::{grouped, short_span};
use rebound_cli::render::text::row::{
    RowCause, RowExplanation, RowFact, RowReason, RowReasonKind, RowSeverity, TrialRow,
};
use rebound_cli::render::text::summary::outages;
use rebound_cli::render::text::trial::TrialTable;
use rebound_drill::cause::RiskCause;
use rebound_drill::evidence::{DrillEvidence, DrillReason};
use rebound_drill::fixes::DrillAdvice;
use rebound_drill::outcome::{DrillFigures, DrillOutcome};
use rebound_drill::risk::DrillRisk;
use rebound_sim::results::{CheckId, Verdict};
use rebound_trial::figures::{FailoverFigures, OutageLength};
use rebound_trial::judge::{ReasonKind, TrialResult};

use super::{InitReport, gate};

impl InitReport {
    pub(super) fn table(&self, verbose: bool) -> TrialTable {
        TrialTable {
            columns: &["drill", "outage", "of reads", "lost writes", "result"],
            main_figures: &[0, 2],
            bar: 0,
            rows: self
                .drills
                .iter()
                .map(|drill| self.row(drill, verbose))
                .collect(),
        }
    }

    /// Returns the risks that a drill shows, with their numbers.
    pub(super) fn risks_of(&self, drill: &DrillOutcome) -> Vec<(usize, &DrillRisk)> {
        (1..)
            .zip(&self.risks)
            .filter(|(_, risk)| risk.is_shown_in(&drill.drill))
            .collect()
    }

    /// Returns the runs that a drill's row explains.
    pub(super) fn explained_runs<'a>(&self, drill: &'a DrillOutcome) -> &'a [DrillEvidence] {
        if drill.result() > Some(TrialResult::Ok) || !self.risks_of(drill).is_empty() {
            &drill.evidence
        } else {
            &[]
        }
    }

    fn row(&self, drill: &DrillOutcome, verbose: bool) -> TrialRow {
        let runs = self.explained_runs(drill).iter();
        let mut explanations = runs.map(|run| explain(run, drill, verbose)).collect_vec();
        if self.guesses_library {
            excuse_clients(&mut explanations, drill);
        }
        add_remedies(&mut explanations, drill, &self.advice);

        let (result, tone) = self.result_cell(drill);
        let figures = drill.worst_harm();

        TrialRow {
            name: drill.drill.clone(),
            figures: self.cells(drill, figures).into(),
            result,
            tone,
            outage: figures.map(|figures| figures.outage()),
            severity: RowSeverity::new(drill.result(), figures)
                .of_risk(self.risks_of(drill).first().map(|(number, _)| *number)),
            explanations,
            notes: chain!(&drill.reason, &drill.notes).cloned().collect(),
            ..TrialRow::default()
        }
    }

    /// Returns the cells of the outage, the outage of reads and the loss of `harm`.
    fn cells(&self, drill: &DrillOutcome, harm: Option<&FailoverFigures>) -> [String; 3] {
        let Some((figures, harm)) = drill.figures.as_ref().zip(harm) else {
            return ["-"; 3].map(str::to_owned);
        };
        let [_, reads] = harm.outages();
        let cells = [
            (outage_cell(harm.outage()), &drill.causes.outage),
            (outage_cell(reads), &drill.causes.outage),
            (self.loss_cell(figures, harm), &drill.causes.loss),
        ];

        cells.map(|(cell, cause)| {
            let rests_on_guess =
                self.notes.has_guessed_settings && !cause.iter().any(RiskCause::needs_no_setting);
            if rests_on_guess {
                "unknown".to_owned()
            } else {
                cell
            }
        })
    }

    /// Returns the cells of a row. One that rests on another assumption also has the assumed figure.
    pub(super) fn marked_cells(&self, drill: &DrillOutcome) -> [String; 3] {
        let mut cells = self.cells(drill, drill.worst_harm());
        for (cell, assumed) in cells.iter_mut().zip(self.cells(drill, drill.harm())) {
            if *cell != assumed {
                *cell += &format!(" (as assumed: {assumed})");
            }
        }
        cells
    }

    /// A count follows from the load, so it appears only if a limit is on it.
    fn loss_cell(&self, figures: &DrillFigures, measured: &FailoverFigures) -> String {
        let has_writes_at_risk = measured.harm.writes_at_risk > 0;
        if figures.is_firm_as_simulated && measured.loss().is_none() && !has_writes_at_risk {
            return "none".to_owned();
        }

        let amount = loss_cell(measured, figures.is_complete);
        if measured.loss().is_none_or(|lost| lost == 0) {
            return amount;
        }

        match measured.settled_lost_writes() {
            Some(lost) if self.settings.limits.lost_writes > Some(0) => {
                format!("{amount} ({})", grouped(lost))
            }
            Some(_) | None => amount,
        }
    }

    /// Returns the last cell of a row, and its colour.
    fn result_cell(&self, drill: &DrillOutcome) -> (String, Option<Verdict>) {
        let Some(figures) = &drill.figures else {
            return match drill.result() {
                Some(_) => ("not run".to_owned(), Some(Verdict::Inconclusive)),
                None => ("does not apply".to_owned(), None),
            };
        };

        let risks = self.risks_of(drill);
        let mut parts = Vec::new();
        if !risks.is_empty() {
            let noun = if risks.len() == 1 { "risk" } else { "risks" };
            parts.push(format!(
                "{noun} {}",
                risks.iter().map(|(number, _)| number).join(", ")
            ));
        } else if drill.unavoidable.loss || drill.unavoidable.outage {
            parts.push("unavoidable".to_owned());
        }
        if drill.result() == Some(TrialResult::Accepted) {
            parts.push("accepted".to_owned());
        } else if !figures.exceeds.is_empty() {
            parts.push("over the limit".to_owned());
        }
        parts.extend(baseline::phrases(&drill.changes));
        if drill.causes.lacks_failover {
            parts.push("no failover".to_owned());
        }
        if let Some(case) = &drill.worse_case {
            parts.push(format!("{} ({})", case.condition, case.options));
        } else if let Some(dependence) = &drill.library_dependence {
            parts.push(format!("worse with {} (--client)", dependence.library));
        } else if drill.is_open() && !figures.is_firm_as_simulated && !drill.causes.lacks_failover {
            parts.push("inconclusive".to_owned());
        }

        // The mistakes of a guessed library say nothing about the deployment.
        if !self.guesses_library {
            if figures.measured.duplicates > Some(0) {
                parts.push("repeats writes".to_owned());
            } else if parts.is_empty() && !figures.client_findings().is_empty() {
                parts.push(format!("client: {}", figures.client_findings().join(", ")));
            }
        }

        if parts.is_empty() && figures.is_firm_as_simulated {
            return ("ok as simulated".to_owned(), Some(Verdict::Inconclusive));
        }
        if parts.is_empty() {
            let text = match drill.causes.imposed_outage_ns {
                0 => "ok".to_owned(),
                nanos => format!("ok for a fault of {}", short_span(nanos)),
            };
            return (text, Some(Verdict::Clean));
        }

        let tone = if drill.result() == Some(TrialResult::Failed) || gate::has_regressed(drill) {
            Verdict::Flagged
        } else {
            Verdict::Inconclusive
        };
        (parts.join("; "), Some(tone))
    }
}

pub(super) fn loss_cell(measured: &FailoverFigures, is_complete: bool) -> String {
    match measured.loss() {
        Some(0) if measured.harm.writes_at_risk > 0 => "at risk".to_owned(),
        Some(0) if is_complete => "none".to_owned(),
        Some(0) | None => "unknown".to_owned(),
        Some(_) if measured.loses_old_data => "old data".to_owned(),
        Some(_) => match measured.lost_time() {
            Some(time) if is_complete => time,
            Some(_) | None => "some".to_owned(),
        },
    }
}

pub(super) fn outage_cell(outage: OutageLength) -> String {
    match outage {
        OutageLength::Ns(0) => "none".to_owned(),
        OutageLength::AtLeastNs(0) => "unknown".to_owned(),
        OutageLength::Ns(_) | OutageLength::AtLeastNs(_) => outage.to_string(),
        OutageLength::UntilHealed | OutageLength::UntilRestarted => "until repaired".to_owned(),
        OutageLength::NeverEnds => "no recovery".to_owned(),
    }
}

/// Puts each piece of advice beside the run that shows its harm.
fn add_remedies(explanations: &mut [RowExplanation], drill: &DrillOutcome, advice: &[DrillAdvice]) {
    let runs = || drill.evidence.iter();
    for advice in advice.iter().filter(|advice| advice.drill == drill.drill) {
        let Some(remedy) = advice.describe() else {
            continue;
        };
        let index = if advice.is_for_loss() {
            runs().position(DrillEvidence::shows_loss)
        } else {
            runs().position_max_by_key(|run| run.outage.as_ref().map(ExplainedOutage::length_ns))
        };
        if let Some(explanation) = explanations.get_mut(index.unwrap_or(0)) {
            explanation.remedies.push(remedy.clone());
        }

        // A prolonged run has a longer fault, and only shows more of the first run's outage.
        let is_prolonged = index.is_some_and(|index| drill.evidence[index].is_prolonged);
        if is_prolonged
            && let Some(first) = explanations.first_mut()
            && first.remedies.is_empty()
        {
            first.remedies.push(remedy);
        }
    }
}

/// Says why the row's result lacks the findings that only the clients of a guessed library have.
fn excuse_clients(explanations: &mut [RowExplanation], drill: &DrillOutcome) {
    let own = drill
        .figures
        .iter()
        .flat_map(DrillFigures::client_findings)
        .collect_vec();
    for (explanation, run) in explanations.iter_mut().zip(&drill.evidence) {
        if run
            .reasons
            .iter()
            .any(|reason| own.contains(&&reason.check))
        {
            let note = format!(
                "The clients stand in for a library that no input names, so the row does not count \
                 their own mistakes: {}.",
                own.iter().join(", ")
            );
            explanation
                .evidence
                .insert(0, RowFact::prose("note", &note));
        }
    }
}

fn explain(run: &DrillEvidence, drill: &DrillOutcome, verbose: bool) -> RowExplanation {
    let kind = |reason: &DrillReason| RowReasonKind {
        check: reason.check.clone(),
        cause: reason.cause.clone(),
        subject: String::new(),
    };
    let first = run.reasons.first();
    let outage = run
        .outage
        .as_ref()
        .filter(|outage| outages::is_notable(outage));

    // The phases say all that a remark about the outage's length does.
    let mut reasons = (run.reasons.iter())
        .filter(|reason| reason.check != ReasonKind::Outage.name() || outage.is_none())
        .map(|reason| RowReason {
            kind: Some(kind(reason)),
            why: reason.why.clone(),
        })
        .collect_vec();
    let mut evidence = Vec::new();
    match outage {
        Some(outage) if reasons.is_empty() => {
            reasons.push(RowReason {
                kind: first.map(kind),
                why: outages::headline(outage),
            });
            evidence = RowFact::of_phases(outage, verbose);
        }
        Some(outage) => evidence = RowFact::of_outage(outage, verbose),
        None => {}
    }
    evidence.extend(RowFact::of_worse_run(drill.worst_harm(), outage));
    if run.is_prolonged {
        evidence.push(RowFact::prose("note", "This run has a prolonged fault."));
    }

    if first.is_some_and(|reason| reason.check == CheckId::ConnectionStorm.name()) {
        let note = "A library that dials for each failed call storms only at a high rate of calls. \
                    Set yours with --set pace.closed.think=DURATION.";
        evidence.push(RowFact::prose("note", note));
    }

    RowExplanation {
        title: first
            .map_or(ReasonKind::Outage.name(), |reason| &reason.check)
            .to_owned(),
        cause: first
            .and_then(|reason| RowCause::new(reason.result, run.reasons.iter().map(kind), outage)),
        reasons,
        evidence,
        replay: run.run.iter().map(RunSpec::replay).collect(),
        ..RowExplanation::default()
    }
}
