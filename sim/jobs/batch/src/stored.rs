//! The reports of sweeps, comparisons and audits, rebuilt from checkpoint files without running any seed.
//!
//! A checkpoint of any model version can be read, even if its scenario file is gone.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::results::SweepReport;
use rebound_sim::scenario::{Plan, quoted};
use rebound_sim::valkey::Behaviour;

use crate::audit::{AuditCheckpointState, AuditReport};
pub use crate::checkpoint::CheckpointScenarioRef;
use crate::checkpoint::{Checkpoint, CheckpointFile, CheckpointHeader, CheckpointedJobState};
use crate::compare::{CompareCheckpointState, CompareReport};
use crate::error::Error;
use crate::files;
use crate::program_test::{TestCheckpointState, TestReport};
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
    /// An audit.
    Audit(Box<AuditReport>),
    /// A test of programs.
    Test(Box<TestReport>),
}

/// The kind of job that a checkpoint belongs to.
#[derive(Copy, Clone, PartialEq, Eq)]
enum CheckpointedJob {
    Sweep,
    Comparison,
    Audit,
    Test,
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
        CheckpointedJob::Audit => return Ok(report_audit(&file.load()?)),
        CheckpointedJob::Test => return Ok(report_test(&file.load()?)),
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
    out.map(files::probe).transpose()?;
    let _writer_lock = out.map(files::lock_as_only_writer).transpose()?;

    match job_of(first)? {
        CheckpointedJob::Sweep => merge_and_report(files, out, |sum| report_sweep(sum, find)),
        CheckpointedJob::Comparison => {
            merge_and_report(files, out, |sum| report_comparison(sum, find))
        }
        CheckpointedJob::Test => merge_and_report(files, out, |sum| Ok(report_test(sum))),
        CheckpointedJob::Audit => merge_and_report(files, out, |sum| Ok(report_audit(sum))),
    }
}

fn merge_and_report<T: CheckpointedJobState>(
    files: &[PathBuf],
    out: Option<&Path>,
    report: impl FnOnce(&Checkpoint<T>) -> Result<ReportFromCheckpoints, Error>,
) -> Result<ReportFromCheckpoints, Error> {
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

fn report_test(saved: &Checkpoint<TestCheckpointState>) -> ReportFromCheckpoints {
    ReportFromCheckpoints::Test(Box::new(saved.state.report()))
}

fn report_audit(saved: &Checkpoint<AuditCheckpointState>) -> ReportFromCheckpoints {
    let complete = saved.state.remaining_seeds().is_empty();
    ReportFromCheckpoints::Audit(Box::new(saved.state.report(&saved.origin.model, complete)))
}

/// Returns the kind of a checkpoint, and refuses any other file.
fn job_of(path: &Path) -> Result<CheckpointedJob, Error> {
    files::reject_special(path)?;
    let header: CheckpointHeader = files::read_json(path, EXPECTED)?;
    match header.kind() {
        SweepCheckpointState::KIND => Ok(CheckpointedJob::Sweep),
        CompareCheckpointState::KIND => Ok(CheckpointedJob::Comparison),
        TestCheckpointState::KIND => Ok(CheckpointedJob::Test),
        AuditCheckpointState::KIND => Ok(CheckpointedJob::Audit),
        other => Err(Error::Input(format!(
            "{} is not {EXPECTED}: its schema is {}",
            path.display(),
            quoted(other)
        ))),
    }
}
