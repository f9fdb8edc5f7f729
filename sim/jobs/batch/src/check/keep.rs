//! `check --keep`: rewrites the regression file to expect the current results.

use rebound_engine::Schedule;
use rebound_sim::results::{CheckOutcome, RunReport, ScenarioTestResult, Verdict};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use super::execute::JudgedTask;
use super::file::RegressionEntry;
use super::schedule_files::MAX_INLINE_CHOICES;
use super::tasks::{PinnedTask, RegressionTask, RegressionTaskKind};
use crate::error::Error;
use crate::pool::{Pool, ResultOrder};
use crate::shrink::{ChoicesToReset, by_count};

/// The events to simulate in reducing one schedule. Unlike a time limit, this gives every machine
/// the same file. A schedule that is still large is stored as it is.
const EVENT_BUDGET: u64 = 1_000_000;

/// The trials that a schedule gets beyond that budget while it is too long for its entry. They
/// suffice to bisect for a single choice.
const EXTRA_TRIALS: u64 = 30;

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
        let run = judged.result.run.as_ref();
        let Some(entry) = judged.kept.clone() else {
            return Ok::<_, Error>(None);
        };
        let entry = with_schedule(entry, &pinned.task, run)?;
        Ok(Some(with_further_runs(entry, &pinned.task, run)))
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
        }
    }
    Ok(kept)
}

/// Returns the entry that expects `run`, with the further runs that can confirm a later change.
fn with_further_runs(
    mut entry: RegressionEntry,
    item: &RegressionTask,
    run: Option<&RunReport>,
) -> RegressionEntry {
    // An entry from the other architecture stays as it is.
    let is_measured = entry.harm.is_some() && entry.architecture_mismatch().is_none();
    if is_measured && let (&RegressionTaskKind::Seed(seed, _), Some(run)) = (&item.what, run) {
        entry.further_runs = Some(item.measure_further_runs(seed, &entry, run.events));
    }
    entry
}

/// Returns the entry that expects `run`, with a schedule that reproduces its findings.
fn with_schedule(
    mut entry: RegressionEntry,
    item: &RegressionTask,
    run: Option<&RunReport>,
) -> Result<RegressionEntry, Error> {
    let Some(run) = run else {
        return Ok(entry);
    };
    // A schedule takes hundreds of runs to reduce, and its choices fit only one build.
    if entry.has_real_software() {
        return Ok(entry);
    }

    let stored = entry.schedule.take();
    let (&RegressionTaskKind::Seed(seed, _), Verdict::Flagged) = (&item.what, run.verdict) else {
        return Ok(entry);
    };

    entry.schedule = item.run_spec(seed).with_runner(|runner| {
        let reproduces = |runner: &mut ScenarioRunner, schedule: &Schedule| {
            entry.judge_findings(&runner.follow(seed, schedule, &mut NoTrace))
                != CheckOutcome::Failed
        };
        // The stored schedule and the empty one need no reduction, so they are tried first.
        let mut candidates = stored.into_iter().chain([Schedule::default()]);
        if let Some(schedule) = candidates.find(|schedule| reproduces(runner, schedule)) {
            return Some(schedule);
        }

        let complete = match &item.plan.choices {
            Some(choices) => Schedule::clone(choices),
            None => runner.record(seed, &mut NoTrace).1.into_iter().collect(),
        };
        let trials = (EVENT_BUDGET / run.events.max(1)).min(200);
        if !reproduces(runner, &complete) {
            return None;
        }
        Some(reduce(complete, trials, |schedule| {
            reproduces(runner, schedule)
        }))
    })?;
    Ok(entry)
}

/// Removes choices from `schedule` while `reproduces` holds: first whole kinds of choice, then ever
/// smaller slices. A complete schedule has megabytes, and a finding rarely needs more than a few
/// choices.
fn reduce(
    mut schedule: Schedule,
    max_trials: u64,
    mut reproduces: impl FnMut(&Schedule) -> bool,
) -> Schedule {
    let mut trials = 0;
    let may_try = |trials, schedule: &Schedule| {
        let is_too_long = schedule.choices.len() > MAX_INLINE_CHOICES;
        trials < max_trials || (is_too_long && trials < max_trials + EXTRA_TRIALS)
    };

    // A trial's cost grows with the schedule, so the most frequent kinds go first.
    for kind in by_count(schedule.choices.keys().map(|name| &name.what)) {
        let candidate = ChoicesToReset::Kind(kind).without(&schedule);
        trials += 1;
        if reproduces(&candidate) {
            schedule = candidate;
        }
    }

    let mut width = schedule.choices.len();
    while width > 1 {
        width = width.div_ceil(2);
        let mut start = 0;
        while start < schedule.choices.len() && may_try(trials, &schedule) {
            let candidate = ChoicesToReset::Indices(start..start + width).without(&schedule);
            trials += 1;
            if reproduces(&candidate) {
                schedule = candidate;
            } else {
                start += width;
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
    fn reduction_keeps_exactly_the_choices_that_matter() {
        let name = |text: &str| text.parse::<RandomChoiceName>().expect("a name");
        let all = (1..=500).flat_map(|n| [format!("a think {n}"), format!("b delay {n}")]);
        let all: Schedule = all
            .map(|text| (name(&text), ChoiceValue::Number(1)))
            .collect();
        let needed = [name("b delay 17"), name("b delay 403")];
        let reduced = reduce(all, 200, |schedule| {
            let mut needed = needed.iter();
            needed.all(|name| schedule.choices.contains_key(name))
        });
        assert!(reduced.choices.keys().eq(&needed), "{reduced:?}");
    }
}
