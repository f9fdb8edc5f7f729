//! `check --bless`: rewrites the regression file to expect the current results.

use std::collections::BTreeSet;
use std::path::Path;

use rebound_engine::Schedule;
use rebound_sim::results::{CheckOutcome, RunReport, ScenarioTestResult, Verdict};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use super::execute::RegressionTaskResult;
use super::file::{RegressionEntry, RegressionFile};
use super::tasks::{RegressionTask, RegressionTaskKind};
use crate::error::Error;
use crate::pool::{Pool, ResultOrder};
use crate::shrink::ChoicesToReset;

/// The most runs spent on reducing one schedule. A schedule that is still large is stored as it is.
const MAX_TRIALS: usize = 200;

/// Rewrites the regression file and marks its items as passed. Returns the items that had not
/// passed, as they were judged before.
///
/// `items` and `judged` begin with one element for each entry of `old`.
///
/// # Errors
/// If the model panics or the file cannot be written.
pub(super) fn bless(
    file: &Path,
    old: &[RegressionEntry],
    items: &[RegressionTask],
    judged: &mut [RegressionTaskResult],
    threads: usize,
) -> Result<Vec<ScenarioTestResult>, Error> {
    let runs = judged.iter().filter_map(|judged| judged.run.as_ref());
    let jobs = old.iter().zip(items).zip(runs);
    let pool = Pool::new(threads, ResultOrder::OfJobs);
    let new = pool.map(jobs, |((entry, item), run)| bless_entry(entry, item, run))?;
    if new == old {
        return Ok(Vec::new());
    }
    RegressionFile::write(file, new)?;
    let mut blessed = Vec::new();
    for RegressionTaskResult { item, .. } in judged.iter_mut().take(old.len()) {
        if item.outcome != CheckOutcome::Passed {
            blessed.push(item.clone());
            item.outcome = CheckOutcome::Passed;
            item.expected.clone_from(&item.found);
            item.replay = None;
        }
    }
    Ok(blessed)
}

/// Returns the entry that expects `run`, with a schedule that reproduces its findings.
fn bless_entry(
    old: &RegressionEntry,
    item: &RegressionTask,
    run: &RunReport,
) -> Result<RegressionEntry, Error> {
    let mut entry = old.blessed(run);
    let stored = entry.schedule.take();
    let (&RegressionTaskKind::Seed(seed, _), Verdict::Flagged) = (&item.what, run.verdict) else {
        return Ok(entry);
    };
    let expected = entry.regression();
    entry.schedule = item.run_spec(seed).with_runner(|runner| {
        let reproduces = |runner: &mut ScenarioRunner, schedule: &Schedule| {
            expected.judge(&runner.follow(seed, schedule, &mut NoTrace)) != CheckOutcome::Failed
        };
        let mut candidates = stored.into_iter().chain([Schedule::default()]);
        if let Some(schedule) = candidates.find(|schedule| reproduces(runner, schedule)) {
            return Some(schedule);
        }
        let complete = match &item.plan.choices {
            Some(choices) => Schedule::clone(choices),
            None => runner.record(seed, &mut NoTrace).1.into_iter().collect(),
        };
        reproduces(runner, &complete)
            .then(|| reduce(complete, |schedule| reproduces(runner, schedule)))
    })?;
    Ok(entry)
}

/// Removes choices from `schedule` while `reproduces` holds: first whole kinds of choice, then ever
/// smaller slices. A complete schedule has megabytes, and a finding rarely needs more than a few
/// choices.
fn reduce(mut schedule: Schedule, mut reproduces: impl FnMut(&Schedule) -> bool) -> Schedule {
    let mut trials = 0;
    let names = schedule.choices.keys();
    let kinds: BTreeSet<String> = names.map(|name| name.what.clone()).collect();
    for kind in kinds {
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
        while start < schedule.choices.len() && trials < MAX_TRIALS {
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
        let reduced = reduce(all, |schedule| {
            let mut needed = needed.iter();
            needed.all(|name| schedule.choices.contains_key(name))
        });
        assert!(reduced.choices.keys().eq(&needed), "{reduced:?}");
    }
}
