//! The reference from a checkpoint to its scenario.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::scenario::{self, Plan};

use crate::error::Error;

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
