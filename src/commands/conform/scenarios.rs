//! Selection of the scenarios for `rebound conform`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::check::scenario_files;
use rebound_sim::scenario::Plan;

use crate::arguments::{OverrideArguments, SCENARIO_DIRECTORY, check_modelled, load_plan};
use crate::exit::Failure;
use crate::library::BuiltInScenario;

/// Loads the `named` scenarios, or else all in `folder`. The built-in library replaces the default
/// folder if that does not exist.
pub fn load_all(named: &[PathBuf], folder: &Path) -> Result<Vec<Arc<Plan>>, Failure> {
    let files = if !named.is_empty() {
        named.to_vec()
    } else if folder == Path::new(SCENARIO_DIRECTORY) && !folder.exists() {
        BuiltInScenario::names()
            .into_iter()
            .map(PathBuf::from)
            .collect()
    } else {
        scenario_files(folder)?
    };
    files
        .iter()
        .map(|file| load_plan(file, &OverrideArguments::default()))
        .collect()
}

/// Like [`load_all`], but takes only scenarios with `"live": true` from the folder.
pub fn load_live(named: &[PathBuf], folder: &Path) -> Result<Vec<Arc<Plan>>, Failure> {
    let mut plans = load_all(named, folder)?;
    if named.is_empty() {
        plans.retain(|plan| plan.live);
    }
    Ok(plans)
}

/// Applies `--set`, whose settings the model must have, to each plan.
pub fn with_overrides(
    plans: &[Arc<Plan>],
    overrides: &OverrideArguments,
) -> Result<Vec<Arc<Plan>>, Failure> {
    check_modelled(&overrides.parse()?)?;
    let changed = plans.iter().map(|plan| Ok(overrides.apply(plan)?.into()));
    changed.collect()
}
