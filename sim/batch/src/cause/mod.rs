//! Root-cause analysis: the instant at which a finding became inevitable, and the random choices
//! and timeline steps that it depends on.
//!
//! The run is replayed up to an instant, then continued several times with fresh random choices.
//! The share of continuations that reproduce the finding is a curve over virtual time, and a jump
//! in it marks a decisive choice. Each choice in a jump is then reset to its default, and each
//! timeline step removed, one at a time, to see whether the finding survives. Lost packets are also
//! removed in groups, to see which of them decide the extent of the harm.

mod curve;
mod losses;
mod report;
mod variations;

use rebound_engine::{ChoiceValue, RandomChoiceName, RecordedChoice, Schedule, Time};
use rebound_sim::results::{CheckId, FindingIdentity, FindingSignature, RunReport};
use rebound_sim::trace::NoTrace;
use rebound_view::{StoryLine, describe_choice};

pub use report::{
    RandomChoiceAblation, ReproductionRatePoint, RootCauseInterval, RootCauseReport,
    TimelineStepAblation, differ_significantly,
};

#[doc(hidden)]
pub use report::{DecisiveLoss, FindingExtent, PacketLossAblation, RootCauseAnalysis};

use crate::error::Error;
use crate::run_spec::RunSpec;
use crate::shrink::{describe_step, select_finding};
use crate::summary;
use curve::{ReproductionCurve, ReproductionRateChange};
use variations::{RootCauseExperiment, RootCauseRerunner};

#[doc(hidden)]
pub use crate::compat::cause::*;

/// The maximum number of choices to ablate in one interval.
const MAX_ABLATIONS: usize = 12;

/// Finds the root cause of the finding of `check`, or of the run's first finding. The result does
/// not depend on the number of threads.
///
/// # Errors
/// If the run has no such finding, or the model panics.
pub fn cause(
    case: &RunSpec,
    check: Option<CheckId>,
    threads: usize,
) -> Result<RootCauseReport, Error> {
    Ok(analyse(case, check, threads)?.report)
}

/// Like [`cause`], with the results that a [`RootCauseReport`] has no field for.
///
/// # Errors
/// If the run has no such finding, or the model panics.
#[doc(hidden)]
pub fn analyse(
    case: &RunSpec,
    check: Option<CheckId>,
    threads: usize,
) -> Result<RootCauseAnalysis, Error> {
    let case = &case.unrecorded();
    let given = case.given_choices().cloned();
    let (report, decided) = run_recorded(case, given.as_ref())?;
    let finding = select_finding(&report, check)?;
    let wanted = FindingSignature::of(finding);
    let found_at = Time::ZERO + rebound_engine::Duration::nanos(finding.at_ns);

    let variations = RootCauseRerunner {
        case,
        given_schedule: given,
        wanted: FindingIdentity::of(finding),
        threads,
    };

    // A run that follows a given schedule gets no curve. Its choices are reset one by one instead.
    let curve = match variations.given_schedule {
        Some(_) => ReproductionCurve::default(),
        None => ReproductionCurve::sample(&variations, &decided, found_at, report.events)?,
    };
    let story = summary::story(case, finding)?;
    let turns = curve.decisive_jumps(&decided);
    let turns = turns
        .iter()
        .map(|jump| analyse_jump(&variations, jump, &story));
    let choices = match variations.given_schedule {
        Some(_) => ablate_choices(&variations, decided.iter().take(2 * MAX_ABLATIONS))?,
        None => Vec::new(),
    };

    let losses = losses::ablate_losses(&variations, &report, finding, &decided)?;

    let report = RootCauseReport {
        schema: RootCauseReport::SCHEMA.to_owned(),
        scenario: report.scenario.clone(),
        behaviour: report.behaviour.clone(),
        seed: report.seed.clone(),
        same: wanted,
        found_ns: finding.at_ns,
        futures: curve.futures,
        curve: curve.points(),
        turns: turns.collect::<Result<_, _>>()?,
        choices,
        steps: ablate_steps(&variations, &decided)?,
    };
    Ok(RootCauseAnalysis { report, losses })
}

/// Ablates the choices of a jump, and attaches the story lines that lead up to it.
fn analyse_jump(
    variations: &RootCauseRerunner,
    jump: &ReproductionRateChange<'_>,
    story: &[StoryLine],
) -> Result<RootCauseInterval, Error> {
    let choices = jump.choices.iter().copied().take(MAX_ABLATIONS);
    Ok(RootCauseInterval {
        from_ns: jump.from.nanos(),
        until_ns: jump.until.nanos(),
        before: jump.before,
        after: jump.after,
        choices: ablate_choices(variations, choices)?,
        story: last_lines(story, jump.until),
    })
}

/// Resets each of `choices` to its default, one at a time.
fn ablate_choices<'d>(
    variations: &RootCauseRerunner,
    choices: impl Iterator<Item = &'d RecordedChoice> + Clone,
) -> Result<Vec<RandomChoiceAblation>, Error> {
    let resets = choices
        .clone()
        .map(|choice| RootCauseExperiment::ResetChoices(vec![choice.clone()]))
        .collect();
    let survives = variations.try_all(resets)?;
    let tried = choices
        .zip(survives)
        .map(|(choice, survives)| RandomChoiceAblation {
            choice: choice.name.to_string(),
            answer: choice.answer,
            words: describe_choice(&choice.name, choice.answer),
            survives,
        });
    Ok(tried.collect())
}

/// Removes each timeline step and each randomly scheduled fault, one at a time.
fn ablate_steps(
    variations: &RootCauseRerunner,
    decided: &[RecordedChoice],
) -> Result<Vec<TimelineStepAblation>, Error> {
    let written = variations.case.plan.written["timeline"].as_array();
    let written = written.into_iter().flatten().map(describe_step);
    let steps = written
        .enumerate()
        .map(|(step, words)| (words, RootCauseExperiment::WithoutStep(step)));
    let drawn = decided
        .iter()
        .filter(|choice| choice.name.what == "happens");
    let drawn = drawn.map(|choice| {
        let words = describe_choice(&choice.name, choice.answer);
        (
            words,
            RootCauseExperiment::ResetChoices(vec![choice.clone()]),
        )
    });
    let (words, left_out): (Vec<String>, Vec<RootCauseExperiment>) = steps.chain(drawn).unzip();
    let survives = variations.try_all(left_out)?;
    let tried = words.into_iter().zip(survives);
    Ok(tried
        .map(|(words, survives)| TimelineStepAblation { words, survives })
        .collect())
}

/// Executes the run and returns its non-default choices. Those of a `given` schedule have no time.
fn run_recorded(
    case: &RunSpec,
    given: Option<&Schedule>,
) -> Result<(RunReport, Vec<RecordedChoice>), Error> {
    let Some(given) = given else {
        return case.run_recording_choices(&mut NoTrace);
    };
    let decided = |(name, answer): (&RandomChoiceName, &ChoiceValue)| RecordedChoice {
        at: Time::ZERO,
        name: name.clone(),
        answer: *answer,
        calm: *answer,
    };
    let decided = given.choices.iter().map(decided).collect();
    Ok((case.run(&mut NoTrace)?, decided))
}

/// Returns the last story lines before `until`.
fn last_lines(story: &[StoryLine], until: Time) -> Vec<StoryLine> {
    const LINES: usize = 3;
    let before = story.partition_point(|line| line.at_ns < until.nanos());
    story[before.saturating_sub(LINES)..before].to_vec()
}
