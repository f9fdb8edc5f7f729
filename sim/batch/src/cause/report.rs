//! What is said of a run's cause.

use rebound_engine::Answer;
use rebound_sim::results::Same;
use rebound_view::{StoryKind, StoryLine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why a run shows something: `rebound cause --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CauseReport {
    /// Always `rebound.cause/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The behaviour that nodes follow.
    pub behaviour: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// What is explained.
    pub same: Same,
    /// When the run shows it, in nanoseconds of virtual time.
    pub found_ns: u64,
    /// How many other futures were tried at each instant; none if the run leaves nothing to chance.
    pub futures: u64,
    /// How many of them show the same, in order of time. The first point is that of other seeds.
    pub curve: Vec<Point>,
    /// Where that changes most: what chance decided then mattered.
    pub turns: Vec<Turn>,
    /// The choices of a run that leaves nothing to chance, each tried.
    pub choices: Vec<ChoiceTried>,
    /// The steps of the timeline and the faults that the seed has drawn, each left out once.
    pub steps: Vec<StepTried>,
}

/// A point of the curve.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Point {
    /// From when on chance decided anew, in nanoseconds of virtual time; none for other seeds, in
    /// which it did so from before the beginning.
    pub from_ns: Option<u64>,
    /// How many futures show the same.
    pub alike: u64,
}

/// A part of the run in which it was decided.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Turn {
    /// Its beginning, in nanoseconds of virtual time.
    pub from_ns: u64,
    /// Its end, which does not belong to it.
    pub until_ns: u64,
    /// How many futures showed the same before.
    pub before: u64,
    /// How many do afterwards.
    pub after: u64,
    /// What chance decided in it, as far as it was tried.
    pub choices: Vec<ChoiceTried>,
    /// What happened last before its end.
    pub story: Vec<StoryLine>,
}

/// A choice, and whether it matters by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChoiceTried {
    /// Its name.
    pub choice: String,
    /// What was chosen.
    pub answer: Answer,
    /// The same in words.
    pub words: String,
    /// Whether the run shows the same when this alone is calm.
    pub survives: bool,
}

/// Something that happens, and whether it matters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StepTried {
    /// What.
    pub words: String,
    /// Whether the run shows the same without it.
    pub survives: bool,
}

/// Whether two shares of so many futures differ by a third or more: with a few futures, less means
/// nothing.
pub fn differ(one: u64, other: u64, futures: u64) -> bool {
    one.abs_diff(other) * 3 >= futures
}

impl CauseReport {
    /// The value of [`CauseReport::schema`].
    pub const SCHEMA: &str = "rebound.cause/1";

    /// The instants at which it was decided, as lines of the run's story.
    pub fn marks(&self) -> Vec<StoryLine> {
        let mark = |turn: &Turn| {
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
