//! The model version and release that a checkpoint records, to keep incompatible results apart.

use std::fmt;

use rebound_sim::results::MODEL;
use serde::{Deserialize, Serialize};

/// Everything outside the scenario, the behaviour and the seed that determines a run.
///
/// Results are added up only if their origins are equal. A field that is added here must be
/// skipped when it is absent, because checksums cover the serialized form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckpointBuildInfo {
    /// The model version.
    pub model: String,
    /// The release, for model version 1 only: two releases with different traces both used it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    release: Option<String>,
}

impl CheckpointBuildInfo {
    /// Returns the origin of the runs that this program executes.
    pub fn current() -> CheckpointBuildInfo {
        CheckpointBuildInfo {
            model: MODEL.to_owned(),
            release: None,
        }
    }
}

impl fmt::Display for CheckpointBuildInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "model version {}", self.model)?;
        match &self.release {
            Some(release) => write!(f, " (release {release})"),
            None => Ok(()),
        }
    }
}
