//! The row of a drill, which joins its outcome with the advice for it.

use itertools::{Itertools, chain};
use rebound_batch::explain::{ExplainedOutage, OutagePhaseCause};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::CheckId;
use rebound_trial::judge::{ReasonKind, TrialResult};

use super::advice::DrillAdvice;
use super::evidence::{DrillEvidence, DrillReason};
use super::outcome::DrillOutcome;
use crate::render::text::row::{
    NO_REMEDY, RowCause, RowExplanation, RowFact, RowReason, RowReasonKind, RowSeverity, TrialRow,
};
use crate::render::text::summary::outages;
use crate::render::text::trial;

/// Returns the runs that a drill's row explains. Even a drill that is ok can get advice.
pub fn explained_runs<'a>(drill: &'a DrillOutcome, advice: &[DrillAdvice]) -> &'a [DrillEvidence] {
    if drill.result > Some(TrialResult::Ok)
        || advice.iter().any(|advice| advice.drill == drill.drill)
    {
        &drill.evidence
    } else {
        &[]
    }
}

pub fn row(drill: &DrillOutcome, advice: &[DrillAdvice], verbose: bool) -> TrialRow {
    let runs = explained_runs(drill, advice).iter();
    let mut explanations = runs.map(|run| explain(drill, run, verbose)).collect_vec();
    add_remedies(&mut explanations, drill, advice);

    let [name, cells @ .., result] = drill.cells();
    let figures = drill.figures.as_ref().map(|figures| figures.harm.measured);
    TrialRow {
        name,
        figures: cells.into(),
        result,
        tone: drill.result.map(trial::tone),
        outage: figures.map(|figures| figures.outages()[0]),
        severity: RowSeverity::new(drill.result, figures),
        explanations,
        notes: chain!(&drill.reason, &drill.notes).cloned().collect(),
        ..TrialRow::default()
    }
}

/// Puts each piece of advice beside the run that shows its harm.
fn add_remedies(explanations: &mut [RowExplanation], drill: &DrillOutcome, advice: &[DrillAdvice]) {
    let runs = || drill.evidence.iter();
    for advice in advice.iter().filter(|advice| advice.drill == drill.drill) {
        let index = if advice.is_for_loss() {
            runs().position(DrillEvidence::shows_loss)
        } else {
            runs().position_max_by_key(|run| run.outage.as_ref().map(ExplainedOutage::length_ns))
        };
        if let Some(explanation) = explanations.get_mut(index.unwrap_or(0)) {
            explanation.remedies.push(advice.describe());
        }

        // A prolonged run has a longer fault, and only shows more of the first run's outage.
        let is_prolonged = index.is_some_and(|index| drill.evidence[index].is_prolonged);
        if is_prolonged
            && let Some(first) = explanations.first_mut()
            && first.remedies.is_empty()
        {
            first.remedies.push(advice.describe());
        }
    }

    if let Some(first) = explanations.first_mut()
        && first.remedies.is_empty()
    {
        first
            .remedies
            .push(format!("{NO_REMEDY} No change was tried for this."));
    }
}

fn explain(drill: &DrillOutcome, run: &DrillEvidence, verbose: bool) -> RowExplanation {
    let kind = |reason: &DrillReason| RowReasonKind {
        check: reason.check.clone(),
        cause: reason.cause.clone(),
        subject: String::new(),
    };
    let first = run.reasons.first();
    let outage = run.outage.clone().map(without_model_parameters);
    let outage = outage.as_ref().filter(|outage| outages::is_notable(outage));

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
    evidence.extend(replay_notes(drill, run));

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

/// Keeps only the servers' settings. A reader would take a preset's parameter for a library's option.
fn without_model_parameters(mut outage: ExplainedOutage) -> ExplainedOutage {
    for phase in &mut outage.phases {
        if phase.cause != OutagePhaseCause::NoPrimary {
            phase.setting = None;
        }
    }
    outage
}

/// Says why the replay has other figures than the row.
fn replay_notes(drill: &DrillOutcome, run: &DrillEvidence) -> Vec<RowFact> {
    let mut notes = Vec::new();
    if run.is_prolonged {
        notes.push(RowFact::prose("note", "This run has a prolonged fault."));
    }

    let includes_probes = drill
        .figures
        .as_ref()
        .is_some_and(|figures| figures.harm.measured.probe_lost_writes);
    if run.shows_loss() && includes_probes {
        let note = "Unlike the table, a replay also counts the lost writes of Rebound's probe.";
        notes.push(RowFact::prose("note", note));
    }
    notes
}
