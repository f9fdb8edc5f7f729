//! What chance decided in a run, as a file: `rebound run --record`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RunReport;
use rebound_engine::Schedule;

/// What chance decided in a run, and which run that was.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "recorded choices, which are an object"
)]
pub struct RecordedChoices {
    /// Always `rebound.choices/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The behaviour that nodes followed.
    pub behaviour: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// What chance decided, where it is not the calmest answer.
    pub choices: Schedule,
}

impl RecordedChoices {
    /// The value of [`RecordedChoices::schema`].
    pub const SCHEMA: &str = "rebound.choices/1";

    /// The choices of the run that gave `report`.
    pub fn of(report: &RunReport, choices: Schedule) -> RecordedChoices {
        RecordedChoices {
            schema: RecordedChoices::SCHEMA.to_owned(),
            scenario: report.scenario.clone(),
            behaviour: report.behaviour.clone(),
            seed: report.seed.clone(),
            choices,
        }
    }

    /// Whether a run that followed them asked for none of them.
    pub fn fits_nothing(&self, report: &RunReport) -> bool {
        let given = self.choices.choices.len();
        given > 0 && report.unmet_choices.len() == given
    }
}
