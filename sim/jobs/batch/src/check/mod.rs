//! `rebound check`: reruns pinned regression seeds and verifies each scenario's expected results.

mod baseline;
mod change;
mod execute;
mod expectation;
mod file;
mod foreign_seeds;
mod keep;
mod kept_tests;
mod location;
mod new_seeds;
mod pinned;
mod renames;
mod report;
mod retest;
mod samples;
mod schedule_files;
mod selection;
mod subject;
mod tasks;
mod versions;

use std::path::{Path, PathBuf};

use rebound_sim::results::{CheckOutcome, ScenarioTestResult};

use crate::error::Error;
use crate::observer::ProgressListener;
use crate::pool::{JobOutcome, Pool, ResultOrder, StopFlag, available_threads};
use crate::{files, memory_limit};
use new_seeds::NewSeedSearch;
use selection::TaskSelection;

pub use execute::{JudgedTask, RegressionTaskResult, excuse};
pub use expectation::{ExpectationTally, relax_for_sample_size};
pub use file::{RegressionEntry, RegressionFile};
pub use kept_tests::{KeptTestFinder, KeptTestResult, NO_RECOVERY, RepeatableTest};
pub use location::FileLocation;
pub use report::CheckReport;
pub use selection::SkippedFile;
pub use subject::{CheckSubject, ProgramAttacher};
pub use tasks::{
    InputFileError, RegressionTask, RegressionTaskKind, is_unrelated_file, regression_file,
    scenario_files,
};

pub use baseline::{BaselineComparison, CONFIRMED, KeptHarmChange, UNCONFIRMED};
pub use change::KeptSeedChange;
pub use retest::{RetestedSeed, retest};
pub use versions::KeptVersionWarning;

/// The options of [`check`].
#[derive(Clone, Debug)]
pub struct RegressionCheckOptions {
    /// The folder with the scenarios and `regressions.json`.
    pub folder: PathBuf,
    /// The number of seeds to run for each expectation.
    pub seeds_per_scenario: u64,
    /// Gives further seeds, up to the default budget of work, to each expectation that needs no
    /// flagged run, and aimed runs to each that rules out a finding.
    pub uses_sample_budget: bool,
    /// The number of worker threads.
    pub threads: usize,
    /// Rewrites `regressions.json` to expect the current results.
    pub keep: bool,
    /// The software under test, and the part of the folder to check.
    pub subject: CheckSubject,
}

impl RegressionCheckOptions {
    /// The fewest seeds that an expectation gets by default.
    pub const SEEDS_PER_SCENARIO: u64 = 20;

    /// Returns the default options, for the model and with all available threads.
    pub fn new(folder: impl Into<PathBuf>) -> RegressionCheckOptions {
        RegressionCheckOptions {
            folder: folder.into(),
            seeds_per_scenario: RegressionCheckOptions::SEEDS_PER_SCENARIO,
            uses_sample_budget: false,
            threads: available_threads(),
            keep: false,
            subject: CheckSubject::default(),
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
    pub report: CheckReport,
    /// Each task with its result, in the order of the report.
    pub items: Vec<(RegressionTask, RegressionTaskResult)>,
    /// The difference between each item and its entry, in the same order.
    pub changes: KeptSeedChanges,
    /// Items whose entries in `regressions.json` were rewritten, as they were judged before.
    pub kept: Vec<ScenarioTestResult>,
}

/// The change of each item of a check. Only a kept seed can have one.
pub type KeptSeedChanges = Vec<Option<KeptSeedChange>>;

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
/// Real servers get a scenario's first expectation that names their release. Without one, they get
/// those that name the modelled version nearest to theirs, and those that name no version. A
/// regression entry runs on the software that it was kept with. Keeping also adds the flagged seeds of
/// real servers and programs. If the observer stops the check, the report has the finished items, and
/// nothing is kept.
///
/// # Errors
/// If a file is invalid, an override does not fit a scenario, a program cannot run, a seed is not
/// deterministic, the model panics, or the observer stops the check before its first item.
pub fn check(
    options: &RegressionCheckOptions,
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<RegressionCheckResults, RegressionCheckError> {
    let subject = &options.subject;
    let file = regression_file(&options.folder);
    // Each regression entry has its own overrides. A check with any overrides therefore leaves the
    // entries out, unless it names runs to keep.
    let has_regressions = subject.overrides.is_empty() || subject.names_runs();
    let keeps = options.keep && has_regressions;
    let stored = if has_regressions {
        RegressionFile::read(&file)?
    } else {
        Vec::new()
    };

    let (pinned, scenarios) = tasks::discover(
        &options.folder,
        options.seeds_per_scenario,
        &stored,
        subject,
    )?;
    let mut selection = TaskSelection::default();
    if !subject.names_runs() {
        selection = TaskSelection::new(pinned, &scenarios, subject)?;
        if subject.has_real_software() && !keeps && selection.tasks().next().is_some() {
            selection.add_seeds_of_model(&options.folder, &stored, subject)?;
        }
        selection.skip_other_entries(&file, &stored, subject);
    }

    let mut entries = stored.clone();
    if keeps && (subject.has_real_software() || !subject.seeds_to_keep.is_empty()) {
        if !options.folder.exists() {
            files::prepare_folder(&options.folder)?;
        }
        let mut search = NewSeedSearch {
            options,
            entries: &mut entries,
            selection: &mut selection,
            observer,
        };
        for scenario in &scenarios {
            search.search(scenario)?;
        }
    }

    selection.skip_scenarios_without_tasks(&scenarios);
    if subject.scenarios.is_empty() {
        selection.skip_unrelated_files(&options.folder)?;
    }
    let warnings = versions::warnings(&options.folder, &entries, &selection.pinned);

    if options.uses_sample_budget {
        samples::enlarge(&mut selection.expectations, options, observer)?;
    }

    let items: Vec<RegressionTask> = selection.tasks().cloned().collect();
    let threads = memory_limit::max_threads(options.threads, items.iter().map(|item| &*item.plan));
    let selected: Vec<_> = selection
        .pinned
        .iter()
        .map(|pinned| &entries[pinned.entry])
        .collect();
    let (judged, stopped) = judge_all(&items, &selected, &file, subject, threads, observer)?;
    if let Some(error) = judged.iter().find_map(|judged| judged.as_ref().err()) {
        return Err(RegressionCheckError {
            error: error.clone(),
            mistakes: Vec::new(),
            items: items
                .into_iter()
                .zip(judged.into_iter().map(|task| Ok(task?.result)))
                .collect(),
        });
    }

    let mut judged: Vec<JudgedTask> = judged.into_iter().flatten().collect();
    let kept = if keeps && !stopped {
        keep::update_entries(
            &mut entries,
            stored.len(),
            &selection.pinned,
            &mut judged,
            threads,
        )?
    } else {
        Vec::new()
    };
    if entries != stored && !stopped {
        RegressionFile::update(&file, &stored, entries)?;
    }

    let (judged, changes): (Vec<_>, KeptSeedChanges) = judged
        .into_iter()
        .map(|task| (task.result, task.change))
        .unzip();
    let harm_changes = changes.iter().flatten().flat_map(|change| &change.harm);
    Ok(RegressionCheckResults {
        report: CheckReport {
            skipped: selection.skipped,
            warnings,
            stopped,
            former_defaults: report::ScenarioFormerDefaults::of(&items),
            harm_changes: harm_changes.cloned().collect(),
            smallest_clean_sample: samples::smallest_clean(&items, &judged),
            ..CheckReport::new(&judged)
        },
        items: items.into_iter().zip(judged).collect(),
        changes,
        kept,
    })
}

/// A thread pool that reports its progress as that of a check.
struct ObservedPool<'a, O> {
    threads: usize,
    observer: &'a mut O,
}

impl<O: ProgressListener<RegressionCheckProgress>> ObservedPool<'_, O> {
    /// Returns the result of `work` for each job, in the order of the jobs.
    fn map<J: Sync, T: Send>(
        &mut self,
        jobs: &[J],
        work: impl Fn(&J) -> Result<T, Error> + Sync,
    ) -> Result<Vec<T>, Error> {
        let results = self.map_until_stopped(jobs, work)?;
        if results.len() < jobs.len() {
            return Err(Error::Stopped);
        }
        Ok(results)
    }

    /// Like [`map`](Self::map), but the last results are missing if the observer stops the check.
    fn map_until_stopped<J: Sync, T: Send>(
        &mut self,
        jobs: &[J],
        work: impl Fn(&J) -> Result<T, Error> + Sync,
    ) -> Result<Vec<T>, Error> {
        let tick = |results: &[T]| {
            self.observer.progress(&RegressionCheckProgress {
                judged: results.len(),
                of: jobs.len(),
                failed: Vec::new(),
            })
        };
        Pool::new(self.threads, ResultOrder::OfJobs).map_observed(jobs, work, tick)
    }
}

/// The results of the first tasks of a check, and whether the observer has stopped it.
type JudgedTasks = (Vec<Result<JudgedTask, Error>>, bool);

/// Judges items in parallel; the results are in the items' order. The first items belong to
/// `entries`, which were read from `file`.
fn judge_all(
    items: &[RegressionTask],
    entries: &[&RegressionEntry],
    file: &Path,
    subject: &CheckSubject,
    threads: usize,
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<JudgedTasks, Error> {
    // Errors count as results, so that one broken task does not stop the others.
    let judge = |(): &mut (), (index, item): (usize, &RegressionTask), stop: &StopFlag| {
        JobOutcome::<_, Error>::Done(match &item.what {
            RegressionTaskKind::Seed(seed, _) => {
                item.judge_entry(*seed, entries[index], file, subject)
            }
            RegressionTaskKind::Expectation(index, seeds) => {
                let fail_on = subject.fail_on.as_deref();
                item.judge_expectation(&item.plan.expect[*index], *seeds, fail_on, stop)
            }
        })
    };

    let mut judged = Vec::new();
    let mut stopped = false;
    let collect = |new: Vec<Result<JudgedTask, Error>>| {
        let results = new.iter().flatten().map(|task| &task.result.item);
        let failed = results.filter(|item| item.outcome == CheckOutcome::Failed);
        let answer = observer.progress(&RegressionCheckProgress {
            judged: judged.len() + new.len(),
            of: items.len(),
            failed: failed.cloned().collect(),
        });
        judged.extend(new);
        stopped |= answer.is_break();
        answer
    };

    Pool::new(threads, ResultOrder::OfJobs).run(items.iter().enumerate(), || (), judge, collect)?;
    Ok((judged, stopped))
}
