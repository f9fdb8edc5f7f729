//! The default samples of expectations.

use rebound_sim::results::{CheckId, CheckOutcome};
use rebound_sim::scenario::ExpectedVerdict;

use super::execute::RegressionTaskResult;
use super::expectation::rules_out;
use super::tasks::{RegressionTask, RegressionTaskKind};
use super::{ObservedPool, RegressionCheckOptions, RegressionCheckProgress};
use crate::error::Error;
use crate::memory_limit;
use crate::observer::ProgressListener;
use crate::sample::{AimedSample, SampleBudget};
use crate::seeds::Seeds;

/// Returns the seeds of a task that searches for a finding. One that needs flagged runs only
/// reproduces a known finding, for which a few seeds suffice.
fn searched_seeds(task: &RegressionTask) -> Option<u64> {
    let RegressionTaskKind::Expectation(index, seeds) = task.what else {
        return None;
    };
    let verdict = task.plan.expect[index].verdict;
    let may_be_clean = matches!(
        verdict,
        ExpectedVerdict::Clean | ExpectedVerdict::Share { least: 0, .. }
    );
    may_be_clean.then_some(seeds)
}

/// Returns whether an aimed run could break the expectation of `task`.
fn rules_out_findings(task: &RegressionTask) -> bool {
    let RegressionTaskKind::Expectation(index, _) = task.what else {
        return false;
    };
    let expectation = &task.plan.expect[index];
    CheckId::ALL
        .into_iter()
        .any(|check| rules_out(expectation, check))
}

/// Divides the default budget among the tasks that search for a finding, and gives a part of each
/// sample to aimed runs.
pub(super) fn enlarge(
    tasks: &mut [RegressionTask],
    options: &RegressionCheckOptions,
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<(), Error> {
    let searches: Vec<&mut RegressionTask> = tasks
        .iter_mut()
        .filter(|task| searched_seeds(task).is_some())
        .collect();
    let budget = SampleBudget::new(searches.len(), options.seeds_per_scenario);

    let plans = searches.iter().map(|task| &*task.plan);
    let threads = memory_limit::max_threads(options.threads, plans);
    let samples = ObservedPool { threads, observer }.map(&searches, |task| {
        Ok(budget.seeds([(&task.plan, task.version)]))
    })?;

    for (task, sample) in searches.into_iter().zip(samples) {
        if let RegressionTaskKind::Expectation(_, seeds) = &mut task.what {
            *seeds = sample.count();
        }
    }

    for task in tasks.iter_mut().filter(|task| rules_out_findings(task)) {
        if let RegressionTaskKind::Expectation(_, seeds) = &mut task.what {
            let whole = Seeds(0..*seeds);
            let sample = AimedSample::divide(whole, &task.plan, options.seeds_per_scenario);
            *seeds = sample.seeds.count();
            task.aimed_budget = sample.aimed_budget;
        }
    }
    Ok(())
}

/// Returns the fewest seeds of a search that has passed.
pub(super) fn smallest_clean(
    tasks: &[RegressionTask],
    results: &[RegressionTaskResult],
) -> Option<u64> {
    let judged = tasks.iter().zip(results);
    let passed = judged.filter(|(_, result)| result.item.outcome == CheckOutcome::Passed);
    passed.filter_map(|(task, _)| searched_seeds(task)).min()
}
