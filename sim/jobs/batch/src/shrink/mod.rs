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
mod steps;

use std::sync::Arc;
use std::time::Duration;

use rebound_sim::results::{CheckId, FindingIdentity, FindingSignature, Recurrence};
use rebound_sim::scenario::{FormerDefaults, Removal, ScenarioOverride, validate_document};
use rebound_sim::trace::NoTrace;
use rebound_view::StoryLine;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use candidate::{duration, list};
pub(crate) use choices::{likely_parts, replay_cost};
pub(crate) use edits::ChoicesToReset;
pub use output::text;
pub use output::{describe_step, plain_text};
pub use size::ShrinkSizeMetrics;

use crate::counterfactual::{Counterfactual, unless_refused};
use crate::error::Error;
use crate::explain::steps::remove_each_step;
use crate::observer::ProgressListener;
use crate::run_spec::RunSpec;
use crate::selected_finding::select_finding;
use crate::summary;

use candidate::{ShrinkCandidate, ShrinkGoal, ShrinkSizeLimit};
use edits::ShrinkEdit;
use search::{ShrinkInterruption, Shrinker};
use steps::{NeededStep, StepsToRemove};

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
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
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
    // Unless the caller has chosen a check, a program that failed must fail in the result too.
    let failure = (report.findings.iter())
        .find(|finding| finding.check == CheckId::ProgramFailed && options.check.is_none())
        .map(FindingIdentity::of_mechanism);
    let first = ShrinkCandidate {
        scenario: strip_scenario(case),
        choices: Arc::new(recorded.choices),
    };
    let before = size::candidate_size(&first, &report);
    let whole = ShrinkSizeLimit {
        events: u64::MAX,
        commands: u64::MAX,
    };
    let mut needed = Vec::new();
    let mut reshardings = Vec::new();
    for (index, removal) in remove_each_step(case, &report, finding, options.threads)? {
        if removal.fate.recurrence != Recurrence::Same {
            needed.push(index);
        } else if plan.timeline[index].action.resharding().is_some() {
            reshardings.push(Removal::Step(index).into());
        }
    }
    let needed_step = |index: &usize| NeededStep::of(plan, *index, &needed);
    let mut wanted = ShrinkGoal {
        by_steps: false,
        needed_steps: needed.iter().map(needed_step).collect(),
        finding: wanted,
        is_main_finding: options.check.is_none(),
        worst_harm: report.harm.as_ref().and_then(|harm| harm.worst),
        failure,
        original: Arc::clone(&case.plan),
    };
    // If the finding needs a step or fault, a candidate that has it without any has another cause,
    // and `by_steps` rejects it.
    let idle = first.run_without_steps(plan, &wanted, whole);
    wanted.by_steps = idle.reproduced.is_none();

    let mut search = Shrinker::new(wanted, first, report, options, observer);
    let reduced = remove_needless_steps(&mut search, case, &reshardings)
        .and_then(|()| reduce(&mut search, case));
    let complete = match reduced {
        Ok(()) => true,
        Err(ShrinkInterruption::Early) => false,
        Err(ShrinkInterruption::Failed(error)) => return Err(error),
    };
    let shrunk = output::minimised_scenario(&search.best, &search.goal.finding.signature, case);
    let story = story(&shrunk, case, &search.goal.finding)?;
    Ok(ShrinkReport {
        schema: ShrinkReport::SCHEMA.to_owned(),
        scenario: plan.name.clone(),
        former_defaults: plan.former_defaults(&[case.version]),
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

/// The most blocks into which the choices are divided while other passes still make progress.
const FEW_BLOCKS: usize = 16;

/// Applies all passes until none makes progress. Those that remove whole things come first, because
/// they make every later trial cheaper.
fn reduce(search: &mut Shrinker<'_>, case: &RunSpec) -> Result<(), ShrinkInterruption> {
    reduce_coarsely(search, case)?;
    loop {
        // `|` does not short-circuit, so every pass has its turn in each round.
        let kept = shorten_timeline(search)?
            | reset_choices(search)?
            | fewer_commands(search)?
            | simplify_scenario(search)?;
        if !kept && !simplify_each_choice(search)? {
            return Ok(());
        }
    }
}

/// Returns the edits that remove steps from `best`, the largest first.
fn step_edits(goal: &ShrinkGoal, best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let Some(plan) = goal.plan_of(best) else {
        return Vec::new();
    };
    let sets = StepsToRemove::all(plan, &best.choices, &goal.needed_steps);
    sets.into_iter().map(ShrinkEdit::Steps).collect()
}

/// Removes all steps that the finding does not need. `reshardings` leave out some of them.
fn remove_needless_steps(
    search: &mut Shrinker<'_>,
    case: &RunSpec,
    reshardings: &[ScenarioOverride],
) -> Result<(), ShrinkInterruption> {
    let mut removals = step_edits(&search.goal, &search.best);
    removals.truncate(1);
    let kept = search.first_within(&removals, search.size_limit())?;

    // A resharding would dominate every later trial. The recorded choices may need it although the
    // seed does not, so the seed draws others.
    if kept.is_none()
        && !reshardings.is_empty()
        && let Ok(Counterfactual(run)) = Counterfactual::with(case, reshardings)
        && let Some((_, recorded)) = unless_refused(run.record(&mut NoTrace))?
    {
        let edit = ShrinkEdit::run(strip_scenario(&run), &Arc::new(recorded.choices));
        search.first_within(&[edit], search.loose_size_limit())?;
    }
    Ok(())
}

/// Tries the largest reductions of the load: a single client, or all clients with few choices.
fn reduce_coarsely(search: &mut Shrinker<'_>, case: &RunSpec) -> Result<(), ShrinkInterruption> {
    // As timeline steps, random faults can be removed and retimed one by one. Only a run without a
    // schedule has the faults that its seed draws.
    let scenario = search.best.scenario.clone();
    let mut fixed = None;
    if case.given_choices().is_none() {
        fixed = coarse::fix_random_faults(&scenario, &case.plan, case.seed);
    }
    let scenarios: Vec<&Value> = fixed.iter().chain([&scenario]).collect();

    let most = search.loose_size_limit();
    let edits = coarse::only_client(search, &scenarios);
    if search.first_within(&edits, most)?.is_none() {
        search.first_within(&coarse::with_few_choices(search, &scenarios), most)?;
    }
    Ok(())
}

/// Removes steps, the time after the finding, and the time before the first step.
fn shorten_timeline(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    let goal = search.goal.clone();
    let kept = search.pass(|best| step_edits(&goal, best))?
        | search.pass(edits::add_limit_edits)?
        | search.pass(edits::earlier_start_edits)?;
    Ok(kept)
}

/// Tries to reduce the number of commands, or to keep a single one without random choices.
fn fewer_commands(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    // These edits keep a command's key, so they would only undo what other passes have simplified.
    let mut names = search.best.choices.choices.keys();
    let has_only_keys = names.all(|name| name.what == "key");
    let ShrinkSizeLimit { events, commands } = search.size_limit();
    if commands <= 1 && has_only_keys {
        return Ok(false);
    }

    let fewer = ShrinkSizeLimit {
        events,
        commands: commands.saturating_sub(1).max(1),
    };
    let mut edits = coarse::only_client(search, &[&search.best.scenario]);
    if commands > 1 {
        edits.extend(coarse::slower_pace(&search.best));
    }
    edits.extend(coarse::at_state_change(search));
    if commands > 1 {
        edits.extend(coarse::delay_arrivals(search));
    }
    Ok(search.first_within(&edits, fewer)?.is_some())
}

/// Resets choices to their defaults, in ever smaller sets.
fn reset_choices(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    if search.best.choices.choices.is_empty() {
        return Ok(false);
    }
    let edits = coarse::with_few_choices(search, &[&search.best.scenario]);
    let kept = search
        .first_within(&edits, search.loose_size_limit())?
        .is_some()
        | search.pass(coarse::one_kind_workload)?
        | search.pass(choices::reset_by_kind_edits)?
        | reset_blocks(search, FEW_BLOCKS)?;
    Ok(kept)
}

/// Resets ever smaller blocks of choices, as long as there are at most `most_blocks`.
fn reset_blocks(search: &mut Shrinker<'_>, most_blocks: usize) -> Result<bool, ShrinkInterruption> {
    let mut kept = false;
    let mut length = search.best.choices.choices.len() / 2;
    while length > 0 && search.best.choices.choices.len() / length <= most_blocks {
        kept |= search.pass(|best| choices::reset_block_edits(best, length))?;
        length /= 2;
    }
    Ok(kept)
}

/// Resets or rounds single choices, which takes several trials for each.
fn simplify_each_choice(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    Ok(reset_blocks(search, usize::MAX)? || search.pass(choices::simpler_value_edits)?)
}

/// Removes and simplifies the rest of the scenario.
fn simplify_scenario(search: &mut Shrinker<'_>) -> Result<bool, ShrinkInterruption> {
    let kept = search.pass(edits::remove_part_edits)?
        | search.pass(edits::remove_argument_edits)?
        | search.pass(slots::fewer_slot_edits)?
        | search.pass(edits::lower_count_edits)?
        | search.pass(edits::simpler_time_edits)?;
    Ok(kept)
}
