//! Merging of shards into the result that one job over all their seeds would give.

use std::path::{Path, PathBuf};

use rebound_sim::results::SweepReport;

use crate::compare::CompareReport;
use crate::error::Error;

use crate::stored::{ReportFromCheckpoints, combine};
use crate::sweep::SweepOptions;

/// The result of [`merge`].
#[derive(Debug)]
pub enum MergedCheckpoints {
    /// A sweep: the options that would give its report, and the report.
    Sweep(Box<SweepOptions>, Box<SweepReport>),
    /// A comparison.
    Comparison(Box<CompareReport>),
}

/// Merges finished checkpoints, given in any order, and writes their sum to `out`, if given.
/// [`combine`] does the same without needing the scenario files.
///
/// # Errors
/// As [`combine`], and if a scenario file is missing or has changed.
pub fn merge(files: &[PathBuf], out: Option<&Path>) -> Result<MergedCheckpoints, Error> {
    match combine(files, out, &|scenario| scenario.load().map(Some))? {
        ReportFromCheckpoints::Comparison(report) => Ok(MergedCheckpoints::Comparison(report)),
        ReportFromCheckpoints::TabulatedComparison(comparison) => {
            Ok(MergedCheckpoints::Comparison(Box::new(comparison.report)))
        }
        ReportFromCheckpoints::Audit(_) | ReportFromCheckpoints::Test(_) => Err(Error::Input(
            "the shards are of an audit or a test, which `stored::combine` merges".to_owned(),
        )),
        ReportFromCheckpoints::Sweep(sweep) => {
            let plan = sweep.plan.expect("the lookup gives a plan or fails");
            let options = SweepOptions {
                version: sweep.version,
                verify: sweep.verify,
                detail: sweep.detail,
                ..SweepOptions::new(plan, sweep.seeds)
            };
            Ok(MergedCheckpoints::Sweep(
                Box::new(options),
                Box::new(sweep.report),
            ))
        }
    }
}
