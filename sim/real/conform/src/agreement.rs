//! The result of comparing real servers with the model.

use rebound_sim::scenario::{escape, truncate};
use schemars::JsonSchema;
use serde::Serialize;

/// The result of comparing one recording with the model.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct ModelAgreement {
    /// Short name of the recorded version, such as `8.1.8`.
    pub label: String,
    /// The version line that the recorded server printed.
    #[serde(rename = "version")]
    pub version_line: String,
    /// The behaviour of the model that the recording was compared with.
    #[serde(rename = "behaviour")]
    pub version: &'static str,
    /// The family of the recorded script.
    pub scenario: String,
    /// The name of the script within its family.
    pub variant: String,
    /// The number of this run of the script.
    pub n: u32,
    /// One entry for each aspect that was compared or skipped.
    pub observations: Vec<ComparedAspect>,
}

/// One compared aspect of a run.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct ComparedAspect {
    /// The aspect, such as `c3: redirects and replies of its commands`.
    pub what: String,
    /// The number of individual facts that were compared.
    pub compared: u32,
    /// The result of the comparison.
    pub outcome: ConformanceOutcome,
}

/// The result of comparing one aspect.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ConformanceOutcome {
    /// The model matches the recording.
    Agrees,
    /// The model differs from the recording.
    Differs(Vec<ModelVsRecordingMismatch>),
    /// The aspect could not be compared.
    NotCompared {
        /// The reason.
        why: String,
    },
}

/// One difference between a recording and the model.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct ModelVsRecordingMismatch {
    /// Milliseconds since the start of the recording.
    pub at_ms: f64,
    /// The behaviour of the real servers.
    pub recorded: String,
    /// The behaviour of the model.
    pub model: String,
}

impl ComparedAspect {
    /// Returns whether the model differs from the recording.
    pub fn differs(&self) -> bool {
        matches!(self.outcome, ConformanceOutcome::Differs(_))
    }
}

impl ModelAgreement {
    /// Returns whether at least one fact was compared and none differs.
    pub fn agrees(&self) -> bool {
        self.compared() > 0 && !self.observations.iter().any(ComparedAspect::differs)
    }

    /// Returns the number of individual facts that were compared.
    pub fn compared(&self) -> u32 {
        self.observations.iter().map(|o| o.compared).sum()
    }
}

/// Limit on a text from a recording in the table, in characters.
const MAX_TEXT_LENGTH: usize = 1_000;

/// Escapes and truncates text that may come from an untrusted recording.
pub fn sanitize(text: &str) -> String {
    truncate(&escape(text), MAX_TEXT_LENGTH)
}

/// Returns an observation that agrees if there are no `differences`.
pub fn compared_aspect(
    what: impl Into<String>,
    compared: usize,
    differences: impl IntoIterator<Item = ModelVsRecordingMismatch>,
) -> ComparedAspect {
    let differences: Vec<_> = differences.into_iter().collect();
    ComparedAspect {
        what: what.into(),
        compared: compared as u32,
        outcome: if differences.is_empty() {
            ConformanceOutcome::Agrees
        } else {
            ConformanceOutcome::Differs(differences)
        },
    }
}

pub fn mismatch_at(
    at_ms: f64,
    recorded: impl Into<String>,
    model: impl Into<String>,
) -> ModelVsRecordingMismatch {
    ModelVsRecordingMismatch {
        at_ms,
        recorded: recorded.into(),
        model: model.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agreement(outcomes: Vec<(u32, ConformanceOutcome)>) -> ModelAgreement {
        let observation = |(compared, outcome)| ComparedAspect {
            what: "c3: commands".to_owned(),
            compared,
            outcome,
        };
        ModelAgreement {
            label: "8.0.1".to_owned(),
            version_line: "v=8.0.1".to_owned(),
            version: "8.0.1",
            scenario: "S1".to_owned(),
            variant: "to".to_owned(),
            n: 1,
            observations: outcomes.into_iter().map(observation).collect(),
        }
    }

    #[test]
    fn nothing_compared_is_no_agreement() {
        let why = "unknown".to_owned();
        assert!(!agreement(vec![]).agrees());
        assert!(!agreement(vec![(0, ConformanceOutcome::NotCompared { why })]).agrees());
        assert!(agreement(vec![(1, ConformanceOutcome::Agrees)]).agrees());
        assert!(!agreement(vec![(7, ConformanceOutcome::Differs(Vec::new()))]).agrees());
    }
}
