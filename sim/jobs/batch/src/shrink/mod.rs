//! Minimisation of a run while preserving its finding: fewer clients, commands, nodes and steps,
//! shorter and rounder times, and only the random choices that matter.

mod candidate;
mod choices;
mod coarse;
mod delays;
mod edits;
mod output;
mod search;
mod size;
mod slots;

use std::sync::Arc;
use std::time::Duration;

use rebound_sim::results::{CheckId, FindingIdentity, FindingSignature, Recurrence};
use rebound_sim::scenario::validate_document;
use rebound_sim::trace::NoTrace;
use rebound_view::StoryLine;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use candidate::list;
pub(crate) use choices::by_count;
pub(crate) use edits::ChoicesToReset;
pub use output::text;
pub(crate) use output::{describe_step, plain_text};
pub use size::ShrinkSizeMetrics;

use crate::error::Error;
use crate::explain::steps::remove_each_step;
use crate::observer::ProgressListener;
use crate::run_spec::RunSpec;
use crate::selected_finding::select_finding;
use crate::summary;

use candidate::{ShrinkCandidate, ShrinkGoal, ShrinkHeadline, ShrinkSizeLimit, StepOutline};
use search::{ShrinkInterruption, Shrinker};

/// The options of [`shrink`].
pub struct ShrinkOptions {
    /// The run to minimise.
    pub case: RunSpec,

    /// The check whose finding to preserve. The default is the run's most harmful finding.
    pub check: Option<CheckId>,
    /// The number of worker threads.
    pub threads: usize,
    /// The wall-clock time limit.
    pub max_time: Option<Duration>,
}

/// The progress of [`shrink`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ShrinkProgress {
    /// The number of candidates run.
    pub trials: u64,
    /// The size of the smallest run so far.
    pub size: ShrinkSizeMetrics,
}

/// The result of minimising a run: `rebound shrink --format json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShrinkReport {
    /// Always `rebound.shrink/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The behaviour that nodes follow.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The signature of the preserved finding.
    pub same: FindingSignature,
    /// The size of the original run.
    pub before: ShrinkSizeMetrics,
    /// The size of the minimised run.
    pub after: ShrinkSizeMetrics,
    /// The number of candidates run.
    pub trials: u64,
    /// True if no further reduction was possible, false if the search was stopped early.
    pub complete: bool,
    /// The minimised run, as a scenario that does not depend on a seed.
    pub shrunk: Value,
    /// The story of the minimised run, in at most ten lines.
    pub story: Vec<StoryLine>,
}

impl ShrinkReport {
    /// The value of [`ShrinkReport::schema`].
    pub(crate) const SCHEMA: &str = "rebound.shrink/1";

    /// Returns the minimised scenario as the text of a file.
    pub fn text(&self) -> String {
        output::text(&self.shrunk)
    }
}

/// Minimises a run. The result does not depend on the number of threads. It depends on the wall
/// clock only if the time limit or the observer stops the search.
///
/// # Errors
/// If the run has no such finding, or the model panics.
pub fn shrink(
    options: &ShrinkOptions,
    observer: &mut dyn ProgressListener<ShrinkProgress>,
) -> Result<ShrinkReport, Error> {
    if options.case.plan.is_self_contained() {
        return delays::shrink(options, observer);
    }

    let case = &options.case.unrecorded();
    let plan = &*case.plan;
    let (report, recorded) = case.record(&mut NoTrace)?;
    let finding = select_finding(&report, options.check)?;
    let wanted = FindingIdentity::of(finding);
    let headline = options.check.is_none().then(|| ShrinkHeadline {
        worst_harm: report.harm.as_ref().and_then(|harm| harm.worst),
    });
    // Unless the caller has chosen a check, a program that failed must fail in the result too.
    let failure = (report.findings.iter())
        .find(|finding| finding.check == CheckId::ProgramFailed && options.check.is_none())
        .map(FindingIdentity::of_mechanism);
    let scenario = strip_scenario(case);
    // As timeline steps, random faults can be removed and retimed one by one. Only a run without a
    // schedule has the faults that its seed draws.
    let seeded = case.given_choices().is_none();
    let fixed = seeded
        .then(|| coarse::fix_random_faults(&scenario, plan, case.seed))
        .flatten();
    let first = ShrinkCandidate {
        scenario: scenario.clone(),
        choices: Arc::new(recorded.choices),
    };
    let before = size::candidate_size(&first, &report);
    let whole = ShrinkSizeLimit {
        events: u64::MAX,
        commands: u64::MAX,
    };
    let mut removals = remove_each_step(case, &report, finding, options.threads)?;
    removals.retain(|removal| removal.without != Recurrence::Same);
    let needed_steps = removals
        .iter()
        .map(|removal| StepOutline::of(plan, removal.index));
    let mut wanted = ShrinkGoal {
        by_steps: false,
        needed_steps: needed_steps.collect(),
        finding: wanted,
        headline,
        failure,
        original: Arc::clone(&case.plan),
    };
    // If the finding needs a step or fault, a candidate that has it without any has another cause,
    // and `by_steps` rejects it.
    wanted.by_steps = first
        .without_steps()
        .run_once(&wanted, whole)
        .reproduced
        .is_none();

    let mut search = Shrinker::new(wanted, first, report, options, observer);
    let scenarios: Vec<&Value> = fixed.iter().chain([&scenario]).collect();
    let complete = match reduce(&mut search, &scenarios) {
        Ok(()) => true,
        Err(ShrinkInterruption::Early) => false,
        Err(ShrinkInterruption::Failed(error)) => return Err(error),
    };
    let shrunk = output::minimised_scenario(&search.best, &search.goal.finding.signature, case);
    let story = story(&shrunk, case, &search.goal.finding)?;
    Ok(ShrinkReport {
        schema: ShrinkReport::SCHEMA.to_owned(),
        scenario: plan.name.clone(),
        version: case.version.name.to_owned(),
        seed: case.seed.to_string(),
        before,
        after: size::candidate_size(&search.best, &search.report),
        trials: search.trials,
        complete,
        shrunk,
        story,
        same: search.goal.finding.signature,
    })
}

/// Reruns the minimised scenario as it will be saved, and returns its brief story.
fn story(
    shrunk: &Value,
    original: &RunSpec,
    same: &FindingIdentity,
) -> Result<Vec<StoryLine>, Error> {
    let plan = validate_document(shrunk, "shrunk.json")?.with_programs_of(&original.plan)?;
    let case = RunSpec::new(Arc::new(plan), original.version, 1).recorded()?;
    let report = case.run(&mut NoTrace)?;
    match same.find(&report) {
        Some(finding) => Ok(summary::summarise(summary::story(&case, finding)?)),
        None => Err(Error::Nondeterminism(format!(
            "The smallest run no longer shows {}. This is a bug in Rebound.",
            same.signature
        ))),
    }
}

/// Returns the scenario without its descriptive fields and its schedule, under the run's behaviour.
fn strip_scenario(case: &RunSpec) -> Value {
    let mut fields = case.plan.runnable_fields();
    fields.remove("choices");
    fields.insert("version".to_owned(), case.version.name.into());
    Value::Object(fields)
}

/// Applies all passes until none makes progress, starting from `scenarios`.
fn reduce(search: &mut Shrinker<'_>, scenarios: &[&Value]) -> Result<(), ShrinkInterruption> {
    reduce_coarsely(search, scenarios)?;
    // `|` does not short-circuit, so every pass has its turn in each round.
    while fewer_commands(search)? | reset_choices(search)? | simplify_scenario(search)? {}
    Ok(())
}

/// Tries the largest reductions: a single client, or all clients with default choices.
fn reduce_coarsely(
    search: &mut Shrinker<'_>,
    scenarios: &[&Value],
) -> Result<(), ShrinkInterruption> {
    let mut coarse_edits = coarse::only_client(search, scenarios);
    for scenario in scenarios {
        coarse_edits.extend(coarse::at_each_node(scenario));
    }
    for scenario in scenarios {
        coarse_edits.extend(coarse::with_default_choices(scenario, &search.best.choices));
    }
    // With default choices, clients may issue more commands at first.
    let ShrinkSizeLimit { events, commands } = search.size_limit();
    let twice = ShrinkSizeLimit {
        events: 2 * events,
        commands: 2 * commands + 10,
    };
    search.first_within(&coarse_edits, twice)?;
    search.pass(edits::add_limit_edits)?;
    Ok(())
}

/// Tries to reduce the number of commands, or to keep a single one without random choices.
fn fewer_commands(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    let ShrinkSizeLimit { events, commands } = search.size_limit();
    if commands <= 1 && search.best.choices.choices.is_empty() {
        return Ok(false);
    }
    let fewer = ShrinkSizeLimit {
        events,
        commands: commands.saturating_sub(1).max(1),
    };
    let edits = coarse::only_client(search, &[&search.best.scenario]);
    let mut kept = search.first_within(&edits, fewer)?.is_some()
        || search
            .first_within(&coarse::at_state_change(search), fewer)?
            .is_some();
    if commands > 1 {
        kept = kept
            || search
                .first_within(&coarse::delay_arrivals(search), fewer)?
                .is_some()
            || search
                .first_within(&edits::add_limit_edits(&search.best), fewer)?
                .is_some();
    }
    Ok(kept)
}

/// Resets choices to their defaults, in ever smaller sets.
fn reset_choices(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    if search.best.choices.choices.is_empty() {
        return Ok(false);
    }
    let mut kept = search.pass(coarse::one_kind_workload)?
        | search.pass(coarse::one_of_group)?
        | search.pass(choices::reset_by_kind_edits)?;
    let mut length = search.best.choices.choices.len() / 2;
    while length > 0 {
        kept |= search.pass(|best| choices::reset_block_edits(best, length))?;
        length /= 2;
    }
    Ok(kept)
}

/// Removes and simplifies the rest of the scenario.
fn simplify_scenario(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    let kept = search.pass(edits::remove_part_edits)?
        | search.pass(edits::remove_argument_edits)?
        | search.pass(slots::fewer_slot_edits)?
        | search.pass(edits::lower_count_edits)?
        | search.pass(edits::simpler_time_edits)?
        | search.pass(choices::simpler_value_edits)?;
    Ok(kept)
}
