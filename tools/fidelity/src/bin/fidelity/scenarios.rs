//! Loading of the scenarios that a command line names.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::check::scenario_files;
use rebound_sim::scenario::{Plan, load};

use crate::Error;

/// The folder of the scenario library, relative to the repository's root.
pub const LIBRARY: &str = "scenarios";

/// Loads the files in `paths`. Of a folder, it takes the scenarios that are `wanted`.
pub fn load_all(paths: &[PathBuf], wanted: fn(&Plan) -> bool) -> Result<Vec<Arc<Plan>>, Error> {
    let load = |file: &Path| load(file).map(Arc::new);
    let mut plans = Vec::new();
    for path in paths {
        if !path.is_dir() {
            plans.push(load(path)?);
            continue;
        }
        for file in scenario_files(path)? {
            let plan = load(&file)?;
            if wanted(&plan) {
                plans.push(plan);
            }
        }
    }
    Ok(plans)
}
