//! Reports built from checkpoints, without running a seed.
//!
//! They work for every model version, and without the scenario file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::results::SweepReport;
use rebound_sim::scenario::{self, Plan, quoted};
use rebound_sim::valkey::Behaviour;

use crate::checkpoint::{Header, State};
use crate::compare::{self, CompareReport, SavedComparisons};
use crate::error::Error;
use crate::files;
use crate::seeds::Seeds;
use crate::sweep::{self, SavedSweep};

const EXPECTED: &str = "the result of a sweep or a comparison (--resume)";

/// The report of one or more checkpoints.
#[derive(Debug)]
#[non_exhaustive]
pub enum Stored {
    /// A sweep.
    Sweep(Box<StoredSweep>),
    /// A comparison.
    Comparison(Box<CompareReport>),
}

/// A sweep that was read from checkpoints.
#[derive(Debug)]
#[non_exhaustive]
pub struct StoredSweep {
    /// The report. Its `model` is that of the checkpoints.
    pub report: SweepReport,
    /// The scenario, if it was found.
    pub plan: Option<Arc<Plan>>,
    /// The behaviour of the nodes.
    pub behaviour: &'static Behaviour,
    /// The seeds that the sweep was asked to run.
    pub seeds: Seeds,
    pub(crate) verify: bool,
    pub(crate) detail: bool,
}

/// The scenario that a checkpoint refers to.
#[derive(Copy, Clone, Debug)]
#[non_exhaustive]
pub struct ScenarioRef<'a> {
    /// The scenario's name.
    pub name: &'a str,
    /// The path as the command line gave it. It is empty in format version 1.
    pub path: &'a str,
    /// The hash of the file, 32 hexadecimal digits.
    pub hash: &'a str,
}

impl ScenarioRef<'_> {
    /// Returns whether `plan` is this scenario, byte for byte.
    pub fn matches(&self, plan: &Plan) -> bool {
        format!("{:032x}", plan.hash) == self.hash
    }

    /// Loads the scenario from its path.
    ///
    /// # Errors
    /// If the file cannot be loaded or has changed.
    pub fn load(&self) -> Result<Arc<Plan>, Error> {
        let plan = scenario::load(Path::new(self.path)).map_err(|error| {
            Error::Resume(format!(
                "{error} (paths are relative to the directory in which the seeds were run)"
            ))
        })?;
        if !self.matches(&plan) {
            return Err(Error::Resume(format!(
                "{} has changed: its hash was {} and is {:032x}",
                self.path, self.hash, plan.hash
            )));
        }
        Ok(Arc::new(plan))
    }
}

/// Looks up a checkpoint's scenario. `Ok(None)` gives a report without `not_compared`, the one
/// field that needs the scenario.
pub type FindScenario<'a> = &'a dyn Fn(ScenarioRef<'_>) -> Result<Option<Arc<Plan>>, Error>;

/// Returns whether `path` is a regular file with the schema of a checkpoint.
pub fn is_checkpoint(path: &Path) -> bool {
    path.is_file()
        && files::read_json::<Header>(path, EXPECTED)
            .is_ok_and(|header| [SavedSweep::KIND, SavedComparisons::KIND].contains(&header.kind()))
}

/// Reports the seeds that the checkpoint at `path` has finished, even if they are not all.
///
/// # Errors
/// If the file is not a checkpoint or is damaged, or `find` fails.
pub fn inspect(path: &Path, find: FindScenario<'_>) -> Result<Stored, Error> {
    Ok(if is_sweep(path)? {
        Stored::Sweep(Box::new(sweep::inspect(path, find)?))
    } else {
        Stored::Comparison(Box::new(compare::inspect(path, find)?))
    })
}

/// Merges finished checkpoints, given in any order, and writes their sum to `out`, if given.
///
/// # Errors
/// If a file is not a checkpoint or differs from the first in anything but its seeds, if a seed is
/// in no file or in two, or if `find` fails.
pub fn combine(
    files: &[PathBuf],
    out: Option<&Path>,
    find: FindScenario<'_>,
) -> Result<Stored, Error> {
    let Some(first) = files.first() else {
        return Err(Error::Input("expected results to merge".to_owned()));
    };
    if let Some(out) = out {
        files::probe(out)?;
    }
    Ok(if is_sweep(first)? {
        Stored::Sweep(Box::new(sweep::merge(files, out, find)?))
    } else {
        Stored::Comparison(Box::new(compare::merge(files, out, find)?))
    })
}

/// Tells the checkpoint of a sweep from that of a comparison, and refuses any other file.
fn is_sweep(path: &Path) -> Result<bool, Error> {
    let header: Header = files::read_json(path, EXPECTED)?;
    match header.kind() {
        SavedSweep::KIND => Ok(true),
        SavedComparisons::KIND => Ok(false),
        other => Err(Error::Input(format!(
            "{} is not {EXPECTED}: its schema is {}",
            path.display(),
            quoted(other)
        ))),
    }
}
