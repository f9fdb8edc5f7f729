//! The reports of audits and tests, rebuilt from checkpoint files without running any seed.

use std::path::{Path, PathBuf};

use rebound_batch::stored::{RealJob, merge_and_report};
use rebound_pool::Error;
use rebound_pool::checkpoint::{Checkpoint, CheckpointFile};

use crate::audit::{AuditCheckpointState, AuditReport};
use crate::program_test::{TestCheckpointState, TestReport, report_of};

/// The report of a job with real processes.
#[derive(Debug)]
pub enum RealJobReport {
    Audit(Box<AuditReport>),
    Test(Box<TestReport>),
}

/// Reports the seeds that the checkpoint of `job` at `path` has finished, even if they are not all.
///
/// # Errors
/// If the file is damaged.
pub fn inspect(job: RealJob, path: &Path) -> Result<RealJobReport, Error> {
    let file = CheckpointFile::to_report(path);
    Ok(match job {
        RealJob::Audit => report_audit(&file.load()?),
        RealJob::Test => report_test(&file.load()?),
    })
}

/// Merges the finished checkpoints of `job`, and writes their sum to `out`, if given.
///
/// # Errors
/// As [`rebound_batch::stored::combine`].
pub fn combine(
    job: RealJob,
    files: &[PathBuf],
    out: Option<&Path>,
) -> Result<RealJobReport, Error> {
    match job {
        RealJob::Audit => merge_and_report(files, out, |sum| Ok(report_audit(sum))),
        RealJob::Test => merge_and_report(files, out, |sum| Ok(report_test(sum))),
    }
}

fn report_test(saved: &Checkpoint<TestCheckpointState>) -> RealJobReport {
    RealJobReport::Test(Box::new(report_of(&saved.state)))
}

fn report_audit(saved: &Checkpoint<AuditCheckpointState>) -> RealJobReport {
    let complete = saved.state.remaining_seeds().is_empty();
    RealJobReport::Audit(Box::new(saved.state.report(&saved.origin.model, complete)))
}
