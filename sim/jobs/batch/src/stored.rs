//! The reports of sweeps and comparisons, rebuilt from checkpoint files without running any seed.
//!
//! A checkpoint of any model version can be read, even if its scenario file is gone.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::results::SweepReport;
use rebound_sim::scenario::{Plan, quoted};
use rebound_sim::valkey::Behaviour;

pub use crate::checkpoint::CheckpointScenarioRef;
use crate::checkpoint::{Checkpoint, CheckpointFile, CheckpointHeader, CheckpointedJobState};
use crate::compare::{CompareCheckpointState, CompareReport};
use crate::error::Error;
use crate::files;
use crate::seeds::Seeds;
use crate::sweep::SweepCheckpointState;

const EXPECTED: &str = "the result of a sweep, a comparison, an audit or a test (--resume)";

/// The report of one or more checkpoints.
#[derive(Debug)]
pub enum ReportFromCheckpoints {
    /// A sweep.
    Sweep(Box<SweepFromCheckpoints>),
    /// A comparison.
    Comparison(Box<CompareReport>),
    /// A job whose checkpoints only the part for real processes can read.
    Unread(RealJob),
}

/// A job of the part for real processes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RealJob {
    Audit,
    Test,
}

impl RealJob {
    /// Returns the `schema` of the job's checkpoints, without its version.
    pub const fn checkpoint_kind(self) -> &'static str {
        match self {
            RealJob::Audit => "rebound.audit-state",
            RealJob::Test => "rebound.test-state",
        }
    }

    /// Returns the `schema` of the job's report.
    pub const fn report_schema(self) -> &'static str {
        match self {
            RealJob::Audit => "rebound.audit/1",
            RealJob::Test => "rebound.test/1",
        }
    }
}

/// The kind of job that a checkpoint belongs to.
#[derive(Copy, Clone, PartialEq, Eq)]
enum CheckpointedJob {
    Sweep,
    Comparison,
    Real(RealJob),
}

/// A sweep that was read from checkpoints.
#[derive(Debug)]
pub struct SweepFromCheckpoints {
    /// The report. Its `model` is that of the checkpoints.
    pub report: SweepReport,
    /// The scenario, if it was found.
    pub plan: Option<Arc<Plan>>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The seeds that the sweep was asked to run.
    pub seeds: Seeds,
}

/// Looks up a checkpoint's scenario. `Ok(None)` gives a report without `not_compared`, the one
/// field that needs the scenario.
pub type ScenarioLookup<'a> =
    &'a dyn Fn(CheckpointScenarioRef<'_>) -> Result<Option<Arc<Plan>>, Error>;

/// Returns whether `path` is a regular file with the schema of a checkpoint.
pub fn is_checkpoint(path: &Path) -> bool {
    path.is_file() && job_of(path).is_ok()
}

/// Reports the seeds that the checkpoint at `path` has finished, even if they are not all.
///
/// # Errors
/// If the file is not a checkpoint or is damaged, or `find` fails.
pub fn inspect(path: &Path, find: ScenarioLookup<'_>) -> Result<ReportFromCheckpoints, Error> {
    let file = CheckpointFile::to_report(path);
    match job_of(path)? {
        CheckpointedJob::Sweep => return report_sweep(&file.load()?, find),
        CheckpointedJob::Real(job) => return Ok(ReportFromCheckpoints::Unread(job)),
        CheckpointedJob::Comparison => {}
    }
    let mut checkpoint = file.load::<CompareCheckpointState>()?;
    checkpoint.state.drop_unstarted();
    if checkpoint.state.scenarios.is_empty() {
        return Err(checkpoint.file.refusal("it has no finished seed"));
    }
    report_comparison(&checkpoint, find)
}

/// Merges finished checkpoints, given in any order, and writes their sum to `out`, if given.
///
/// # Errors
/// If a file is not a checkpoint or differs from the first in anything but its seeds, if a seed is
/// in no file or in two, or if `find` fails.
pub fn combine(
    files: &[PathBuf],
    out: Option<&Path>,
    find: ScenarioLookup<'_>,
) -> Result<ReportFromCheckpoints, Error> {
    let Some(first) = files.first() else {
        return Err(Error::Input("expected results to merge".to_owned()));
    };

    match job_of(first)? {
        CheckpointedJob::Sweep => merge_and_report(files, out, |sum| report_sweep(sum, find)),
        CheckpointedJob::Comparison => {
            merge_and_report(files, out, |sum| report_comparison(sum, find))
        }
        CheckpointedJob::Real(job) => Ok(ReportFromCheckpoints::Unread(job)),
    }
}

/// Merges the checkpoints of one kind of job, and returns the `report` of their sum.
///
/// # Errors
/// As [`combine`].
pub fn merge_and_report<State: CheckpointedJobState, Report>(
    files: &[PathBuf],
    out: Option<&Path>,
    report: impl FnOnce(&Checkpoint<State>) -> Result<Report, Error>,
) -> Result<Report, Error> {
    out.map(files::probe).transpose()?;
    let _writer_lock = out.map(files::lock_as_only_writer).transpose()?;

    let sum = Checkpoint::merge(files)?;
    // The report can still fail, and then `out` must stay as it was.
    let stored = report(&sum)?;
    out.map(|out| sum.write(out)).transpose()?;
    Ok(stored)
}

fn report_sweep(
    saved: &Checkpoint<SweepCheckpointState>,
    find: ScenarioLookup<'_>,
) -> Result<ReportFromCheckpoints, Error> {
    let file = &saved.file;
    let state = &saved.state;
    let version = Behaviour::of_results(&state.version).map_err(|why| file.refusal(&why))?;
    let plan = find(state.scenario()).map_err(|error| file.refusal(&error.to_string()))?;
    Ok(ReportFromCheckpoints::Sweep(Box::new(
        SweepFromCheckpoints {
            report: state.report(&saved.origin.model, version, plan.as_deref()),
            plan,
            version,
            seeds: state.seeds.clone(),
        },
    )))
}

fn report_comparison(
    saved: &Checkpoint<CompareCheckpointState>,
    find: ScenarioLookup<'_>,
) -> Result<ReportFromCheckpoints, Error> {
    let file = &saved.file;
    let state = &saved.state;
    let versions = state
        .versions
        .iter()
        .map(|name| Behaviour::of_results(name));
    let versions = versions.collect::<Result<Vec<_>, _>>();
    let versions = versions.map_err(|why| file.refusal(&why))?;

    let plans = state
        .scenarios
        .iter()
        .map(|scenario| find(scenario.reference()));
    let plans = plans.collect::<Result<Vec<_>, _>>();
    let plans = plans.map_err(|error| file.refusal(&error.to_string()))?;

    let plans = plans.iter().map(Option::as_deref);
    let report = state.report(&saved.origin.model, &versions, plans);
    Ok(ReportFromCheckpoints::Comparison(Box::new(report)))
}

/// Returns the kind of a checkpoint, and refuses any other file.
fn job_of(path: &Path) -> Result<CheckpointedJob, Error> {
    files::reject_special(path)?;
    let header: CheckpointHeader = files::read_json(path, EXPECTED)?;
    let mut real_jobs = [RealJob::Audit, RealJob::Test].into_iter();
    if let Some(job) = real_jobs.find(|job| job.checkpoint_kind() == header.kind()) {
        return Ok(CheckpointedJob::Real(job));
    }

    match header.kind() {
        SweepCheckpointState::KIND => Ok(CheckpointedJob::Sweep),
        CompareCheckpointState::KIND => Ok(CheckpointedJob::Comparison),
        other => Err(Error::Input(format!(
            "{} is not {EXPECTED}: its schema is {}",
            path.display(),
            quoted(other)
        ))),
    }
}
