//! Identifies a checkpoint's scenario by name, path, overrides and hash.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::scenario::programs::split_program_option;
use rebound_sim::scenario::{self, Plan, ScenarioOverride, hash_with};

use crate::error::Error;
use crate::files;

/// The scenario that a checkpoint refers to.
#[derive(Copy, Clone, Debug)]
pub struct CheckpointScenarioRef<'a> {
    /// The scenario's name.
    pub name: &'a str,
    /// The path as the command line gave it. It is empty in format version 1.
    pub path: &'a str,
    /// The overrides of `--set`, and the options that identify programs.
    pub overrides: &'a [String],
    /// The hash of the file and the overrides, 32 hexadecimal digits.
    pub hash: &'a str,
}

impl CheckpointScenarioRef<'_> {
    /// Returns whether `plan` is this scenario, byte for byte.
    pub fn matches(&self, plan: &Plan) -> bool {
        format!("{:032x}", plan.hash) == self.hash
    }

    /// Returns the overrides and the hash that today's command line gives this scenario, if its file
    /// has `file_hash`. They differ from the stored ones if a library's name was removed since.
    pub fn respelled(&self, file_hash: u128) -> (Vec<String>, String) {
        let hash_of = |overrides: &[String]| {
            let settings = overrides.iter();
            let settings = settings.filter(|text| split_program_option(text).is_none());
            let settings: Vec<&String> = settings.collect();
            format!("{:032x}", hash_with(file_hash, &settings))
        };
        let respell = |text: &String| ScenarioOverride::respell(text).unwrap_or(text.clone());
        let overrides: Vec<String> = self.overrides.iter().map(respell).collect();

        let hash = if hash_of(self.overrides) == self.hash {
            hash_of(&overrides)
        } else {
            self.hash.to_owned()
        };
        (overrides, hash)
    }

    /// Returns whether programs took part. A stored file never starts one, so its runs cannot be
    /// repeated from the checkpoint.
    pub fn has_programs(&self) -> bool {
        self.overrides
            .iter()
            .any(|option| split_program_option(option).is_some())
    }

    /// Returns the overridden settings as text for a message.
    pub fn describe_overrides(&self) -> String {
        self.describe(|text| split_program_option(text).is_none())
    }

    /// Returns the programs as text for a message.
    pub fn describe_programs(&self) -> String {
        self.describe(|text| split_program_option(text).is_some())
    }

    fn describe(&self, is_selected: fn(&&str) -> bool) -> String {
        let selected: Vec<&str> = self
            .overrides
            .iter()
            .map(String::as_str)
            .filter(is_selected)
            .collect();
        if selected.is_empty() {
            "none".to_owned()
        } else {
            selected.join(" ")
        }
    }

    /// Applies the checkpoint's overrides to `plan`.
    ///
    /// # Errors
    /// If one is invalid for this scenario.
    pub fn apply_overrides(&self, plan: &Plan) -> Result<Plan, Error> {
        let overrides = self
            .overrides
            .iter()
            .map(|text| ScenarioOverride::from_stored(text));
        let overrides: Vec<_> = overrides.collect::<Result<_, _>>().map_err(Error::Resume)?;
        Ok(plan.with_overrides(&overrides)?)
    }

    /// Loads the scenario from its path, and applies the overrides.
    ///
    /// # Errors
    /// If the file cannot be loaded or has changed.
    pub fn load(&self) -> Result<Arc<Plan>, Error> {
        if self.path == "-" {
            return Err(Error::Resume(
                "the scenario came from standard input".to_owned(),
            ));
        }
        files::reject_special(Path::new(self.path))?;
        let plan = scenario::load(Path::new(self.path)).map_err(|error| {
            Error::Resume(format!(
                "{error} (paths are relative to the directory in which the seeds were run)"
            ))
        })?;
        let plan = self.apply_overrides(&plan)?;
        if !self.matches(&plan) {
            return Err(Error::Resume(format!(
                "{} has changed: its hash was {} and is {:032x}",
                self.path, self.hash, plan.hash
            )));
        }
        Ok(Arc::new(plan))
    }
}
