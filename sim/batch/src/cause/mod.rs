//! Root-cause analysis: the instant at which a finding became inevitable, and the random choices
//! and timeline steps that it depends on.
//!
//! The run is replayed up to an instant, then continued several times with fresh random choices.
//! The share of continuations that reproduce the finding is a curve over virtual time, and a jump
//! in it marks a decisive choice. Each choice in a jump is then reset to its default, and each
//! timeline step removed, one at a time, to see whether the finding survives.

mod curve;
mod report;
mod variations;

use std::sync::Arc;

use rebound_engine::{Answer, ChoiceName, Decided, Schedule, Time};
use rebound_sim::results::{CheckId, RunReport, Same};
use rebound_sim::trace::NoTrace;
use rebound_view::{StoryLine, choice_in_words};
use serde_json::Value;

pub use report::{CauseReport, ChoiceTried, Point, StepTried, Turn, differ};

use crate::error::Error;
use crate::shrink::{chosen, step_in_words};
use crate::told;
use crate::verify::Case;
use curve::{Curve, Turned};
use variations::{Variation, Variations};

/// The maximum number of choices to ablate in one interval.
const CHOICES: usize = 12;

/// Finds the root cause of the finding of `check`, or of the run's first finding. The result does
/// not depend on the number of threads.
///
/// # Errors
/// If the run has no such finding, or the model panics.
pub fn cause(case: &Case, check: Option<CheckId>, threads: usize) -> Result<CauseReport, Error> {
    let given = case.given_choices().cloned();
    let (report, decided) = made(case, given.as_ref())?;
    let finding = chosen(&report, check)?;
    let wanted = Same::of(finding);
    let found_at = Time::ZERO + rebound_engine::Duration::nanos(finding.at_ns);
    let variations = Variations {
        plan: Arc::clone(&case.plan),
        behaviour: case.behaviour,
        seed: case.seed,
        given,
        wanted: wanted.clone(),
        threads,
    };
    let curve = match variations.given {
        Some(_) => Curve::default(),
        None => Curve::of(&variations, &decided, found_at, report.events)?,
    };
    let story = told::story(case, finding)?;
    let turns = curve.turns(&decided);
    let turns = turns.iter().map(|turned| turn(&variations, turned, &story));
    let choices = match variations.given {
        Some(_) => each_calm(&variations, decided.iter().take(2 * CHOICES))?,
        None => Vec::new(),
    };
    Ok(CauseReport {
        schema: CauseReport::SCHEMA.to_owned(),
        scenario: report.scenario.clone(),
        behaviour: report.behaviour.clone(),
        seed: report.seed.clone(),
        same: wanted,
        found_ns: finding.at_ns,
        futures: curve.futures,
        curve: curve.points(),
        turns: turns.collect::<Result<_, _>>()?,
        choices,
        steps: each_step(&variations, &decided)?,
    })
}

/// Ablates the choices of a jump, and attaches the story lines that lead up to it.
fn turn(variations: &Variations, turned: &Turned<'_>, story: &[StoryLine]) -> Result<Turn, Error> {
    let choices = turned.choices.iter().copied().take(CHOICES);
    Ok(Turn {
        from_ns: turned.from.nanos(),
        until_ns: turned.until.nanos(),
        before: turned.before,
        after: turned.after,
        choices: each_calm(variations, choices)?,
        story: last_lines(story, turned.until),
    })
}

/// Resets each of `choices` to its default, one at a time.
fn each_calm<'d>(
    variations: &Variations,
    choices: impl Iterator<Item = &'d Decided> + Clone,
) -> Result<Vec<ChoiceTried>, Error> {
    let calm = choices.clone().cloned().map(Variation::Calm).collect();
    let survives = variations.try_all(calm)?;
    let tried = choices.zip(survives).map(|(choice, survives)| ChoiceTried {
        choice: choice.name.to_string(),
        answer: choice.answer,
        words: choice_in_words(&choice.name, choice.answer),
        survives,
    });
    Ok(tried.collect())
}

/// Removes each timeline step and each randomly scheduled fault, one at a time.
fn each_step(variations: &Variations, decided: &[Decided]) -> Result<Vec<StepTried>, Error> {
    let written = variations
        .plan
        .written
        .get("timeline")
        .and_then(Value::as_array);
    let written = written.into_iter().flatten().map(step_in_words);
    let steps = written
        .enumerate()
        .map(|(step, words)| (words, Variation::WithoutStep(step)));
    let drawn = decided
        .iter()
        .filter(|choice| choice.name.what == "happens");
    let drawn = drawn.map(|choice| {
        let words = choice_in_words(&choice.name, choice.answer);
        (words, Variation::Calm(choice.clone()))
    });
    let (words, left_out): (Vec<String>, Vec<Variation>) = steps.chain(drawn).unzip();
    let survives = variations.try_all(left_out)?;
    let tried = words.into_iter().zip(survives);
    Ok(tried
        .map(|(words, survives)| StepTried { words, survives })
        .collect())
}

/// Executes the run and returns its non-default choices. Those of a `given` schedule have no time.
fn made(case: &Case, given: Option<&Schedule>) -> Result<(RunReport, Vec<Decided>), Error> {
    let Some(given) = given else {
        return case.decided(&mut NoTrace);
    };
    let decided = |(name, answer): (&ChoiceName, &Answer)| Decided {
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
