//! The results of aimed runs. They are not a random sample, so no rate includes them.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, Owner};

/// The runs that were aimed at coincidences which ordinary seeds seldom have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AimedRuns {
    /// Their number.
    pub runs: u64,
    /// One for each check that flags an aimed run and no ordinary seed, the worst harm first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<RareFinding>,
}

impl AimedRuns {
    /// The sentence that follows those about untested parts, if aimed runs were looked for.
    pub const NOT_COVERED: &str =
        "Rebound also found no rare run that the scenario allows and that would test this.";
}

/// A check's findings in one aimed run. No other with such findings is far more likely.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RareFinding {
    /// The check.
    pub check: CheckId,
    /// The owners of its findings.
    pub owners: BTreeSet<Owner>,
    /// The run's seed, as a decimal string.
    pub seed: String,
    /// The values of `--set` that aim the seed.
    pub set: Vec<String>,
    /// A clause for each unlikely event that the run has.
    pub coincidences: Vec<String>,
}

impl RareFinding {
    /// Returns whether it counts under this value of `--fail-on`.
    pub fn counts(&self, fail_on: Option<&[Owner]>) -> bool {
        let Some(deciding) = fail_on else {
            return true;
        };
        self.owners.iter().any(|owner| owner.may_be_among(deciding))
    }

    /// Says that it is rare among `seeds` ordinary ones, and what has coincided.
    pub fn describe(&self, seeds: u64) -> String {
        format!(
            "An aimed run has a rare finding, {}, which none of {seeds} ordinary seeds has. In that run, {}.",
            self.check.name(),
            self.coincidences.join(", and ")
        )
    }
}
