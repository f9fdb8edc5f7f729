//! The sentences for a run that stopped early, missed a step or could not be judged.

use rebound_engine::CompactSort;
use rebound_sim::results::{
    BudgetExhaustion, Cause, CheckId, Finding, RunReport, StepOutcome, StepReport,
};
use rebound_view::{count, grouped, short_span};

/// The most steps that a report explains. It counts the others.
pub const EXPLAINED_STEPS: usize = 2;

/// Returns the reasons why a run's result is unknown or incomplete, and its missed steps.
pub fn run_caveats(report: &RunReport) -> Vec<String> {
    let first_of = |check: CheckId| {
        report
            .findings
            .iter()
            .find(|finding| finding.check == check)
    };
    let mut caveats = Vec::new();
    if let Some(finding) = first_of(CheckId::NotSimulated) {
        caveats.push(format!("The result is unknown. {}", finding.why));
    }

    // A program's failure explains why it did nothing.
    let has_failed = report.causes.contains_key(CheckId::ProgramFailed.name());
    if !has_failed && let Some(finding) = first_of(CheckId::NotJudged) {
        caveats.push(finding.why.clone());
    }

    // The outages that were open when a loop ended the run might have ended later.
    let is_loop = |finding: &&Finding| Cause::ends_run(&finding.cause);
    if let Some(finding) = report.findings.iter().find(is_loop) {
        caveats.push(finding.why.clone());
    }

    let had_nothing_to_judge =
        report.commands.issued == 0 && report.causes.contains_key(CheckId::NotJudged.name());
    if let Some(stop) = &report.stopped {
        caveats.push(format!("The run is incomplete: it {}", describe_stop(stop)));
    } else if !had_nothing_to_judge && let Some(finding) = first_of(CheckId::BudgetExceeded) {
        caveats.push(format!("The result is incomplete. {}", finding.why));
    }

    caveats.extend(run_steps(&report.steps, report.stopped.is_some()));
    caveats
}

pub fn was_or_were(count: u64) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

/// Says how far a run got and which setting to raise, as the rest of a sentence about the run.
pub fn describe_stop(stop: &BudgetExhaustion) -> String {
    let at = short_span(stop.at_ns);
    let planned = short_span(stop.planned_ns);
    let progress = if stop.at_ns < stop.planned_ns {
        format!("stopped at {at} of {planned}")
    } else {
        format!("stopped at {at}, with commands still open")
    };

    let setting = &stop.setting;
    let limit = grouped(stop.limit);
    let advice = match stop.unexplained_events {
        None if setting == "budget.max_reconnects" => format!(
            "A server tried over {limit} times to connect to another ({setting}). Check their passwords and ACLs."
        ),
        None => format!("Raise {setting} (now {limit}) or reduce the load."),
        Some(events) => format!(
            "It took {} events more than its load explains, so clients probably loop without a \
             delay. Give them a backoff or a limit, or set {setting} well above {limit}.",
            grouped(events)
        ),
    };
    let busiest = stop.busiest_request_suffix();
    format!("{progress}.{busiest} {advice} The figures cover only the part that ran.")
}

/// Explains the first steps that were not applied, failures first, and counts the others. Steps
/// that a stopped run never reached are counted separately.
fn run_steps(steps: &[StepReport], was_stopped: bool) -> Vec<String> {
    let is_cut_off = |step: &&StepReport| was_stopped && step.outcome == StepOutcome::NotReached;
    let missed = steps
        .iter()
        .filter(|step| step.outcome != StepOutcome::Applied);
    let (cut_off, mut missed): (Vec<&StepReport>, Vec<&StepReport>) = missed.partition(is_cut_off);
    missed.compact_sort_by_key(|step| (!step.failed(), step.may_fail));

    let explain = |step: &&StepReport| {
        let what = if step.outcome == StepOutcome::Interrupted {
            "was interrupted"
        } else if step.may_fail {
            "did not take effect, which \"may_fail\" allows"
        } else {
            "did not take effect"
        };
        let reason = step.reason.as_deref().unwrap_or_default();
        format!("{} {what}. {reason}", step_name(step.index, &step.action))
    };
    let mut paragraphs: Vec<String> = missed.iter().take(EXPLAINED_STEPS).map(explain).collect();
    let unexplained = missed.iter().copied().skip(EXPLAINED_STEPS);
    paragraphs.extend(count_missed_steps(unexplained, "more step").map(|text| text + "."));

    if !cut_off.is_empty() {
        let unreached = cut_off.len() as u64;
        let all = count(steps.len() as u64, "step");
        paragraphs.push(format!(
            "{unreached} of {all} {} not reached.",
            was_or_were(unreached)
        ));
    }
    paragraphs
}

/// Counts the steps that were not applied, as in `1 step was interrupted`, if there are any.
pub fn count_missed_steps<'a>(
    steps: impl Iterator<Item = &'a StepReport>,
    noun: &str,
) -> Option<String> {
    let missed = steps.filter(|step| step.outcome != StepOutcome::Applied);
    let (interrupted, others): (Vec<&StepReport>, Vec<&StepReport>) =
        missed.partition(|step| step.outcome == StepOutcome::Interrupted);
    let [interrupted, others] = [interrupted, others].map(|steps| steps.len() as u64);

    let mut clauses = Vec::new();
    if others > 0 {
        clauses.push(format!("{} did not take effect", count(others, noun)));
    }
    if interrupted > 0 {
        let verb = was_or_were(interrupted);
        clauses.push(format!("{} {verb} interrupted", count(interrupted, noun)));
    }
    (!clauses.is_empty()).then(|| clauses.join(", and "))
}

pub fn step_name(index: usize, action: &str) -> String {
    const LONGEST: usize = 80;
    match action.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("Step timeline[{index}] ({}…)", &action[..end]),
        None => format!("Step timeline[{index}] ({action})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interrupted_steps_are_counted_apart() {
        use StepOutcome::{Applied, Interrupted, Rejected};
        let steps =
            [Applied, Interrupted, Rejected].map(|end| StepReport::new(0, "wait".into(), end));
        let counted = |len: usize| count_missed_steps(steps[..len].iter(), "step");

        assert_eq!(counted(1), None);
        assert_eq!(counted(2).unwrap(), "1 step was interrupted");
        assert_eq!(
            counted(3).unwrap(),
            "1 step did not take effect, and 1 step was interrupted"
        );
    }
}
