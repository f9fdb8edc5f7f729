//! The report of a root-cause analysis.

use rebound_engine::ChoiceValue;
use rebound_sim::results::FindingSignature;
use rebound_view::{StoryKind, StoryLine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The root cause of a finding: `rebound cause --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(rename = "CauseReport")]
pub struct RootCauseReport {
    /// Always `rebound.cause/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The behaviour that nodes follow.
    pub behaviour: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The signature of the finding.
    pub same: FindingSignature,
    /// The time of the finding, in nanoseconds of virtual time.
    pub found_ns: u64,
    /// The number of random continuations tried from each instant. Zero if a schedule fixes every
    /// choice of the run.
    pub futures: u64,
    /// The number of continuations that reproduce the finding, in order of time. The first point is
    /// for other seeds.
    pub curve: Vec<ReproductionRatePoint>,
    /// The intervals in which the curve jumps, because a decisive choice was made.
    pub turns: Vec<RootCauseInterval>,
    /// For a run that follows a schedule: the effect of resetting each choice to its default.
    pub choices: Vec<RandomChoiceAblation>,
    /// The effect of removing each timeline step and each randomly scheduled fault.
    pub steps: Vec<TimelineStepAblation>,
}

/// A point of the reproduction curve.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Point", deny_unknown_fields)]
pub struct ReproductionRatePoint {
    /// The instant from which choices were drawn afresh, in nanoseconds of virtual time. Null for
    /// other seeds, which also differ in the choices made before the run starts.
    pub from_ns: Option<u64>,
    /// The number of continuations that reproduce the finding.
    pub alike: u64,
}

/// An interval of the run that contains a decisive choice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Turn", deny_unknown_fields)]
pub struct RootCauseInterval {
    /// The start, in nanoseconds of virtual time.
    pub from_ns: u64,
    /// The exclusive end, in nanoseconds of virtual time.
    pub until_ns: u64,
    /// The number of continuations from the start that reproduce the finding.
    pub before: u64,
    /// The number of continuations from the end that reproduce the finding.
    pub after: u64,
    /// The choices in the interval that were tested.
    pub choices: Vec<RandomChoiceAblation>,
    /// The last story lines before the end.
    pub story: Vec<StoryLine>,
}

/// The effect of resetting one random choice to its default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "ChoiceTried", deny_unknown_fields)]
pub struct RandomChoiceAblation {
    /// The choice's name.
    pub choice: String,
    /// The value that was chosen.
    pub answer: ChoiceValue,
    /// A description of the choice.
    pub words: String,
    /// True if the finding remains when only this choice is reset.
    pub survives: bool,
}

/// The effect of removing one timeline step or fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "StepTried", deny_unknown_fields)]
pub struct TimelineStepAblation {
    /// A description of the step.
    pub words: String,
    /// True if the finding remains without the step.
    pub survives: bool,
}

/// Returns whether two counts out of `futures` continuations differ by at least a third. With so
/// few samples, a smaller difference is noise.
pub fn differ_significantly(one: u64, other: u64, futures: u64) -> bool {
    one.abs_diff(other) * 3 >= futures
}

impl RootCauseReport {
    /// The value of [`RootCauseReport::schema`].
    pub const SCHEMA: &str = "rebound.cause/1";

    /// Returns a story line for each decisive interval.
    pub fn marks(&self) -> Vec<StoryLine> {
        let mark = |turn: &RootCauseInterval| {
            let decisive = turn.choices.iter().filter(|choice| !choice.survives);
            let decisive: Vec<&str> = decisive.map(|choice| choice.words.as_str()).collect();
            let what = if decisive.is_empty() {
                String::new()
            } else {
                format!(": {}", decisive.join("; "))
            };
            StoryLine {
                at_ns: turn.from_ns,
                kind: StoryKind::Cause,
                who: "chance".to_owned(),
                other: None,
                command: None,
                bounce: false,
                words: format!(
                    "DECIDES: of {} random continuations, {} reproduce {} before this point and \
                     {} after it{what}",
                    self.futures,
                    turn.before,
                    self.same.check.name(),
                    turn.after
                ),
            }
        };
        self.turns.iter().map(mark).collect()
    }
}
