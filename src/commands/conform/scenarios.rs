//! Which scenarios are meant: those that are named, or those of a folder that say they are live.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::check::scenario_files;
use rebound_sim::scenario::Plan;

use crate::arguments::{SCENARIO_DIRECTORY, load};
use crate::exit::Failure;
use crate::library::BuiltIn;

/// The plans of the scenarios that are named; if none is, of all in the folder. The built-in
/// library stands in for the default folder if that does not exist.
///
/// # Errors
/// If one cannot be read.
pub fn load_all(named: &[PathBuf], folder: &Path) -> Result<Vec<Arc<Plan>>, Failure> {
    let files = if !named.is_empty() {
        named.to_vec()
    } else if folder == Path::new(SCENARIO_DIRECTORY) && !folder.exists() {
        BuiltIn::names().into_iter().map(PathBuf::from).collect()
    } else {
        scenario_files(folder)?
    };
    files.iter().map(|file| Ok(load(file, None)?.0)).collect()
}

/// The plans of the scenarios that are named; if none is, of those in the folder that say they
/// are live.
///
/// # Errors
/// As [`named_or_all`].
pub fn load_live(named: &[PathBuf], folder: &Path) -> Result<Vec<Arc<Plan>>, Failure> {
    let mut plans = load_all(named, folder)?;
    if named.is_empty() {
        plans.retain(|plan| plan.live);
    }
    Ok(plans)
}
