//! `check --keep`: rewrites the regression file to expect the current results.

use itertools::Itertools;
use rebound_engine::Schedule;
use rebound_sim::results::{CheckOutcome, RunReport, ScenarioTestResult, Verdict};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use super::execute::JudgedTask;
use super::file::RegressionEntry;
use super::tasks::{PinnedTask, RegressionTask, RegressionTaskKind};
use crate::error::Error;
use crate::pool::{Pool, ResultOrder};
use crate::shrink::{ChoicesToReset, likely_parts, replay_cost};

/// The events to simulate in reducing one schedule. Unlike a time limit, this gives every machine
/// the same file.
const EVENT_BUDGET: u64 = 1_000_000;

/// The most choices of a stored schedule. A finding that needs more depends on the timing of the
/// whole run, which another model version would not repeat.
const MAX_CHOICES: usize = 2_000;

/// Updates the entries that were judged, and marks their items as passed. Returns the items that
/// are new or had not passed, as they were judged before. A run that has tested nothing is not kept.
///
/// `judged` begins with one element for each of `pinned`. The entries from `first_new` on are new.
///
/// # Errors
/// If the model panics.
pub(super) fn update_entries(
    entries: &mut Vec<RegressionEntry>,
    first_new: usize,
    pinned: &[PinnedTask],
    judged: &mut [JudgedTask],
    threads: usize,
) -> Result<Vec<ScenarioTestResult>, Error> {
    let pool = Pool::new(threads, ResultOrder::OfJobs);
    let updated = pool.map(pinned.iter().zip(&*judged), |(pinned, judged)| {
        let kept = judged.kept.clone();
        let run = judged.result.run.as_ref();
        kept.map(|entry| complete_entry(entry, &pinned.task, run))
            .transpose()
    })?;

    // New entries come back only if their runs have tested something.
    entries.truncate(first_new);
    let mut kept = Vec::new();
    for ((pinned, entry), judged) in pinned.iter().zip(updated).zip(judged) {
        let item = &mut judged.result.item;
        let is_new = pinned.entry >= first_new;
        if is_new {
            "not kept".clone_into(&mut item.expected);
        }
        let Some(mut entry) = entry else {
            item.outcome = CheckOutcome::NotJudged;
            continue;
        };

        if is_new {
            entry.note_first_result(&item.version);
            item.note = Some(entry.note.clone());
            entries.push(entry);
        } else {
            entries[pinned.entry] = entry;
        }

        if is_new || item.outcome != CheckOutcome::Passed {
            kept.push(item.clone());
            item.outcome = CheckOutcome::Passed;
            item.expected.clone_from(&item.found);
            item.replay = None;
            item.untested.clear();
        }
    }
    Ok(kept)
}

/// Adds a schedule and the further runs to the entry that expects `run`.
fn complete_entry(
    mut entry: RegressionEntry,
    item: &RegressionTask,
    run: Option<&RunReport>,
) -> Result<RegressionEntry, Error> {
    let (&RegressionTaskKind::Seed(seed, _), Some(run)) = (&item.what, run) else {
        return Ok(entry);
    };

    // A schedule takes hundreds of runs to reduce, and its choices fit only one build.
    if !entry.has_real_software() {
        entry.schedule = find_schedule(&entry, item, seed, run)?;
        if let Some(schedule) = &entry.schedule
            && !schedule.choices.is_empty()
        {
            let nodes = item.plan.nodes.iter();
            entry.nodes = nodes.map(|node| node.name.clone()).collect();
        }
    }
    // An entry from the other architecture stays as it is.
    if entry.harm.is_some() && entry.architecture_mismatch().is_none() {
        let further = item.measure_further_runs(seed, &entry, run.effective_events());
        entry.covering_runs = Some(item.count_covering_runs(seed, further.seeds));
        entry.further_runs = Some(further);
    }
    Ok(entry)
}

/// Returns a schedule that reproduces the findings of `run`, if the budget finds a small one.
fn find_schedule(
    entry: &RegressionEntry,
    item: &RegressionTask,
    seed: u64,
    run: &RunReport,
) -> Result<Option<Schedule>, Error> {
    if run.verdict != Verdict::Flagged {
        return Ok(None);
    }

    item.run_spec(seed).with_runner(|runner| {
        let reproduces = |runner: &mut ScenarioRunner, schedule: &Schedule| {
            entry.judge_findings(&runner.follow(seed, schedule, &mut NoTrace))
                != CheckOutcome::Failed
        };
        // The stored schedule and the empty one need no reduction, so they are tried first.
        let mut candidates = entry.schedule.iter().cloned().chain([Schedule::default()]);
        if let Some(schedule) = candidates.find(|schedule| reproduces(runner, schedule)) {
            return Some(schedule);
        }

        // The budget would not pay for recording the run and for one trial.
        if 2 * run.effective_events() > EVENT_BUDGET {
            return None;
        }
        let complete = match &item.plan.choices {
            Some(choices) => Schedule::clone(choices),
            None => runner.record(seed, &mut NoTrace).1.into_iter().collect(),
        };

        let mut spent = 0;
        let mut trial = |schedule: &Schedule| {
            spent += item.plan.work_of(run.effective_events()) + replay_cost(schedule);
            (spent <= EVENT_BUDGET).then(|| reproduces(runner, schedule))
        };
        let mut starts = likely_parts(&complete, run).collect_vec();
        starts.push(complete);
        let start = starts
            .into_iter()
            .find(|start| trial(start) == Some(true))?;
        let reduced = reduce(start, trial);
        (reduced.choices.len() <= MAX_CHOICES).then_some(reduced)
    })
}

/// Removes ever smaller slices from `schedule`. `trial` tells whether a schedule reproduces the
/// findings, or returns `None` to end the search.
fn reduce(mut schedule: Schedule, mut trial: impl FnMut(&Schedule) -> Option<bool>) -> Schedule {
    let mut width = schedule.choices.len();
    while width > 1 {
        width = width.div_ceil(2);
        // A long schedule that needs this many slices will stay long.
        if schedule.choices.len() > MAX_CHOICES.max(8 * width) {
            break;
        }
        let mut start = 0;
        // The empty schedule is known to fail.
        while start < schedule.choices.len() && width < schedule.choices.len() {
            let candidate = ChoicesToReset::Indices(start..start + width).without(&schedule);
            match trial(&candidate) {
                Some(true) => schedule = candidate,
                Some(false) => start += width,
                None => return schedule,
            }
        }
    }
    schedule
}

#[cfg(test)]
mod tests {
    use rebound_engine::{ChoiceValue, RandomChoiceName};

    use super::*;

    #[test]
    fn a_long_schedule_that_needs_every_slice_gets_few_trials() {
        let name = |n| format!("a think {n}").parse().expect("a name");
        let choice = |n| (name(n), ChoiceValue::Number(1));
        let mut trials = 0;
        reduce((1..=3_000).map(choice).collect(), |_| {
            trials += 1;
            Some(false)
        });
        assert_eq!(trials, 2 + 4 + 8);
    }

    #[test]
    fn reduction_keeps_exactly_the_choices_that_matter() {
        let name = |text: &str| text.parse::<RandomChoiceName>().expect("a name");
        let all = (1..=500).flat_map(|n| [format!("a think {n}"), format!("b delay {n}")]);
        let all: Schedule = all
            .map(|text| (name(&text), ChoiceValue::Number(1)))
            .collect();
        let needed = [name("b delay 17"), name("b delay 403")];
        let reduced = reduce(all, |schedule| {
            let mut needed = needed.iter();
            Some(needed.all(|name| schedule.choices.contains_key(name)))
        });
        assert!(reduced.choices.keys().eq(&needed), "{reduced:?}");
    }
}
