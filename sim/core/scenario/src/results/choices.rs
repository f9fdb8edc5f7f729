//! The file of random choices that `rebound run --record` writes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RunReport;
use rebound_engine::Schedule;

/// The random choices of a run, and the identity of that run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "recorded choices, which are an object"
)]
#[serde(rename = "RecordedChoices")]
pub struct RecordedRandomChoices {
    /// Always `rebound.choices/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The behaviour that nodes followed.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The random choices that differ from their defaults.
    pub choices: Schedule,
}

impl RecordedRandomChoices {
    /// The value of [`RecordedRandomChoices::schema`].
    pub const SCHEMA: &str = "rebound.choices/1";

    /// Combines `choices` with the identity of the run in `report`.
    pub fn of(report: &RunReport, choices: Schedule) -> RecordedRandomChoices {
        RecordedRandomChoices {
            schema: RecordedRandomChoices::SCHEMA.to_owned(),
            scenario: report.scenario.clone(),
            version: report.version.clone(),
            seed: report.seed.clone(),
            choices,
        }
    }

    /// Returns `true` if there are choices and the run in `report` used none of them.
    pub fn all_unused(&self, report: &RunReport) -> bool {
        // The unmet choices also include those that an override names.
        let given = &self.choices.choices;
        let unmet = report.unmet_choices.iter();
        let unused = unmet.filter(|name| name.parse().is_ok_and(|name| given.contains_key(&name)));
        !given.is_empty() && unused.count() == given.len()
    }
}
