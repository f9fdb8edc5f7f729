//! `rebound check`: reruns pinned regression seeds and verifies each scenario's expected results.

mod bless;
mod execute;
mod expectation;
mod file;
mod location;
mod selection;
mod tasks;

use std::path::{Path, PathBuf};

use rebound_sim::results::{
    CheckOutcome, MODEL, ScenarioTestReport, ScenarioTestResult, ScenarioTestTotals,
};
use rebound_sim::scenario::ScenarioOverride;
use rebound_sim::valkey::Behaviour;

use crate::error::Error;
use crate::memory_limit;
use crate::observer::ProgressListener;
use crate::pool::{Pool, ResultOrder, available_threads};
use file::RegressionEntry;

pub use execute::RegressionTaskResult;
pub(crate) use expectation::{ExpectationTally, relax_for_sample_size};
pub use file::RegressionFile;
pub use location::FileLocation;
pub use selection::SkippedFile;
pub use tasks::{
    InputFileError, RegressionTask, RegressionTaskKind, is_unrelated_file, regression_file,
    scenario_files,
};

#[doc(hidden)]
pub use crate::compat::check::*;

/// The options of [`check`].
#[derive(Clone, Debug)]
pub struct RegressionCheckOptions {
    /// The folder with the scenarios and `regressions.json`.
    pub folder: PathBuf,
    /// The number of seeds to run for each expectation.
    pub seeds_per_scenario: u64,
    /// The number of worker threads.
    pub threads: usize,
    /// Rewrites `regressions.json` to expect the current results.
    pub bless: bool,
}

impl RegressionCheckOptions {
    /// The default number of seeds for each expectation.
    pub const SEEDS_PER_SCENARIO: u64 = 20;

    /// Returns the default options, with all available threads.
    pub fn new(folder: impl Into<PathBuf>) -> RegressionCheckOptions {
        RegressionCheckOptions {
            folder: folder.into(),
            seeds_per_scenario: RegressionCheckOptions::SEEDS_PER_SCENARIO,
            threads: available_threads(),
            bless: false,
        }
    }
}

/// The progress of [`check`].
#[derive(Clone, Debug, PartialEq)]
pub struct RegressionCheckProgress {
    /// The number of finished tasks.
    pub judged: usize,
    /// The total number of tasks.
    pub of: usize,
    /// The failures since the previous progress report.
    pub failed: Vec<ScenarioTestResult>,
}

/// The result of [`check`].
#[derive(Debug)]
pub struct RegressionCheckResults {
    /// The report.
    pub report: ScenarioTestReport,
    /// Each task with its result, in the order of the report.
    pub items: Vec<(RegressionTask, RegressionTaskResult)>,
    /// Items whose entries in `regressions.json` were rewritten, as they were judged before.
    pub blessed: Vec<ScenarioTestResult>,
}

/// An error that prevented a report.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct RegressionCheckError {
    /// The first error.
    pub error: Error,
    /// Every problem in the files, with its location.
    pub mistakes: Vec<InputFileError>,
    /// The result of every task, if one of them could not be run.
    pub items: Vec<(RegressionTask, Result<RegressionTaskResult, Error>)>,
}

impl<E: Into<Error>> From<E> for RegressionCheckError {
    fn from(error: E) -> RegressionCheckError {
        RegressionCheckError {
            error: error.into(),
            mistakes: Vec::new(),
            items: Vec::new(),
        }
    }
}

/// Checks the regression file and all expectations in the folder.
///
/// # Errors
/// If a file is invalid, a seed is not deterministic, the model panics, or the observer stops the
/// check.
pub fn check(
    options: &RegressionCheckOptions,
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<RegressionCheckResults, RegressionCheckError> {
    check_with_overrides(options, None, &[], observer)
}

/// Checks the model, or `servers` if given, with `overrides` applied to every scenario.
///
/// Real servers get a scenario's first expectation that names their release. Without one, they get
/// those that name the modelled version nearest to theirs, and those that name no behaviour. With
/// servers or overrides, regression entries are left out, because they pin runs of the model on
/// unchanged scenarios.
///
/// # Errors
/// As [`check`], and if an override does not fit a scenario.
pub fn check_with_overrides(
    options: &RegressionCheckOptions,
    servers: Option<&'static Behaviour>,
    overrides: &[ScenarioOverride],
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<RegressionCheckResults, RegressionCheckError> {
    check_and_list_skipped(options, servers, overrides, observer).map(|(results, _)| results)
}

/// Like [`check_with_overrides`], and also returns the files of which nothing was checked.
///
/// # Errors
/// As [`check_with_overrides`].
pub fn check_and_list_skipped(
    options: &RegressionCheckOptions,
    servers: Option<&'static Behaviour>,
    overrides: &[ScenarioOverride],
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<(RegressionCheckResults, Vec<SkippedFile>), RegressionCheckError> {
    let file = regression_file(&options.folder);
    let has_regressions = servers.is_none() && overrides.is_empty();
    let entries = if has_regressions {
        RegressionFile::read(&file)?
    } else {
        Vec::new()
    };
    let regressions: Vec<_> = entries.iter().map(RegressionEntry::regression).collect();
    let tasks = tasks::discover(&options.folder, options.seeds_per_scenario, &regressions)?;
    let (mut items, mut skipped) = selection::select(&tasks, servers);
    if !has_regressions && file.exists() {
        skipped.push(SkippedFile::regression_file(&file));
    }
    for item in items.iter_mut().filter(|_| !overrides.is_empty()) {
        item.plan = item.plan.with_overrides(overrides)?.into();
    }
    let threads = memory_limit::max_threads(options.threads, items.iter().map(|item| &*item.plan));
    let judged = judge_all(&items, &entries, &file, threads, observer)?;
    if let Some(error) = judged.iter().find_map(|judged| judged.as_ref().err()) {
        return Err(RegressionCheckError {
            error: error.clone(),
            mistakes: Vec::new(),
            items: items.into_iter().zip(judged).collect(),
        });
    }
    let mut judged: Vec<RegressionTaskResult> = judged.into_iter().flatten().collect();
    let blessed = if options.bless && has_regressions {
        bless::bless(&file, &entries, &items, &mut judged, threads)?
    } else {
        Vec::new()
    };
    let report: Vec<_> = judged.iter().map(|judged| judged.item.clone()).collect();
    let results = RegressionCheckResults {
        report: ScenarioTestReport {
            schema: ScenarioTestReport::SCHEMA.to_owned(),
            model: MODEL.to_owned(),
            totals: ScenarioTestTotals::of(&report),
            items: report,
        },
        items: items.into_iter().zip(judged).collect(),
        blessed,
    };
    Ok((results, skipped))
}

/// Judges items in parallel; the results are in the items' order. The first items belong to
/// `entries`, which were read from `file`.
fn judge_all(
    items: &[RegressionTask],
    entries: &[RegressionEntry],
    file: &Path,
    threads: usize,
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<Vec<Result<RegressionTaskResult, Error>>, Error> {
    // Errors count as results, so that one broken task does not stop the others.
    let judge = |(): &mut (), (index, item): (usize, &RegressionTask)| {
        Ok::<_, Error>(match &item.what {
            RegressionTaskKind::Seed(seed, _) => item.judge_entry(*seed, &entries[index], file),
            RegressionTaskKind::Expectation(index, seeds) => {
                item.judge_expectation(&item.plan.expect[*index], *seeds)
            }
        })
    };
    let mut reported = 0;
    let tick = |judged: &[Result<RegressionTaskResult, Error>]| {
        let new = judged[reported..].iter().flatten().map(|one| &one.item);
        let failed = new.filter(|item| item.outcome == CheckOutcome::Failed);
        reported = judged.len();
        observer.progress(&RegressionCheckProgress {
            judged: judged.len(),
            of: items.len(),
            failed: failed.cloned().collect(),
        })
    };
    let pool = Pool::new(threads, ResultOrder::OfJobs);
    let judged = pool.results_observed(items.iter().enumerate(), || (), judge, tick)?;
    if judged.len() < items.len() {
        return Err(Error::Stopped);
    }
    Ok(judged)
}
