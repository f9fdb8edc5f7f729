//! The report of a root-cause analysis.

use rebound_diagnosis::words::count;
use rebound_engine::{ChoiceValue, CompactSort};
use rebound_sim::results::{Finding, FindingSignature, Recurrence, RunReport};
use rebound_sim::scenario::FormerDefaults;
use rebound_view::StoryLine;
use schemars::JsonSchema;
use serde::Serialize;

use crate::delay_search::DelayAblation;
use crate::summary::mark_at;

/// The root cause of a finding: `rebound cause --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename = "CauseReport", deny_unknown_fields)]
pub struct RootCauseReport {
    /// Always `rebound.cause/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The behaviour that nodes follow.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The signature of the finding.
    pub same: FindingSignature,
    /// The time of the finding, in nanoseconds of virtual time.
    pub found_ns: u64,
    /// The number of random continuations tried from each instant. Zero if a schedule fixes every
    /// choice of the run, or if it has no scenario.
    /// It is at most 16, so a count cannot show that a finding is certain.
    pub futures: u64,
    /// The number of continuations that reproduce the finding, in order of time. The first point is
    /// for other seeds.
    pub curve: Vec<ReproductionRatePoint>,
    /// The intervals in which that number changes by at least a third of `futures`. In so small a
    /// sample, chance alone can cause that.
    pub turns: Vec<RootCauseInterval>,
    /// For a run that follows a schedule: the effect of resetting each choice to its default.
    pub choices: Vec<RandomChoiceAblation>,
    /// The effect of removing each timeline step and each randomly scheduled fault.
    pub steps: Vec<TimelineStepAblation>,
    /// The effect of the run's lost packets. Missing if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub losses: Option<PacketLossAblation>,
    /// The steps and random faults without any one of which the run lacks the finding. Missing if
    /// there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needed_steps: Vec<NeededEvent>,
    /// The stated rule, if the run without it lacks the finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed_rule: Option<NeededEvent>,
    /// The first step or random fault that the finding does not need. Omitted if it needs them all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needless_step: Option<NeededEvent>,
    /// Some other random choices without any one of which the finding disappears. Missing if the
    /// search found none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needed_choices: Vec<NeededEvent>,
    /// The effect of the seed's delays. Missing unless the program starts its own servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delays: Option<DelayAblation>,
    /// True if the analysis was stopped, so that its later parts are missing. Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// A step or a random choice, and the run without it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NeededEvent {
    /// The time in nanoseconds of virtual time. Null for a random fault, and for a choice of a
    /// schedule.
    pub at_ns: Option<u64>,
    /// A description of the step or choice.
    pub words: String,
    /// The fate of the finding without it.
    pub without: Recurrence,
    /// The command that executes the run without it.
    pub command: String,
}

/// The effect of removing lost packets from a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PacketLossAblation {
    /// The number of packets that the run loses.
    pub lost_packets: u64,
    /// The extent of the finding in the run itself.
    pub with_all: FindingExtent,
    /// Its extent if no packet is lost.
    pub without_any: FindingExtent,
    /// The command that executes that run.
    pub without_any_command: String,
    /// A few losses without which the extent is at most half. Empty if the search found none.
    pub decisive: Vec<DecisiveLoss>,
    /// Its extent without the decisive losses. Missing if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_decisive: Option<FindingExtent>,
    /// The command that executes that run. Missing if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_decisive_command: Option<String>,
}

/// The size of the harm that has one check and one cause.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FindingExtent {
    /// The number of findings.
    pub findings: u64,
    /// The number of clients that they affect. It is zero for checks of nodes.
    pub clients: u64,
}

/// A lost packet that decides the extent of a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DecisiveLoss {
    /// The name of the random choice.
    pub choice: String,
    /// The send time, in nanoseconds of virtual time. Null if the run follows a schedule.
    pub at_ns: Option<u64>,
    /// A description of the packet.
    pub words: String,
}

impl FindingExtent {
    /// Describes the extent as a noun phrase.
    pub fn describe(self) -> String {
        let findings = count(self.findings, "finding");
        match (self.findings, self.clients) {
            (0, _) => "no such finding".to_owned(),
            (_, 0) => findings,
            (_, clients) => format!("{findings} of {}", count(clients, "client")),
        }
    }
}

impl PacketLossAblation {
    /// Says what remains of the finding without the decisive losses, if there are any.
    pub(crate) fn describe_effect(&self) -> Option<String> {
        let remaining = self.without_decisive?;
        let pronoun = if self.decisive.len() == 1 {
            "it"
        } else {
            "them"
        };
        Some(format!(
            "without {pronoun}, the run has {} instead of {}",
            remaining.describe(),
            self.with_all.describe()
        ))
    }
}

impl RootCauseReport {
    /// Adds the effect of removing each of the `steps`.
    pub(super) fn add_steps(&mut self, steps: Vec<NeededEvent>) {
        for step in steps {
            let survives = step.without == Recurrence::Same;
            let words = step.words.clone();
            self.steps.push(TimelineStepAblation { words, survives });
            if survives {
                self.needless_step.get_or_insert(step);
            } else {
                self.needed_steps.push(step);
            }
        }
    }

    /// Returns the report about a `finding` of `run`, with no results yet.
    pub(super) fn new(run: &RunReport, finding: &Finding) -> RootCauseReport {
        RootCauseReport {
            schema: "rebound.cause/1".to_owned(),
            scenario: run.scenario.clone(),
            former_defaults: run.former_defaults.clone(),
            version: run.version.clone(),
            seed: run.seed.clone(),
            same: FindingSignature::of(finding),
            found_ns: finding.at_ns,
            futures: 0,
            curve: Vec::new(),
            turns: Vec::new(),
            choices: Vec::new(),
            steps: Vec::new(),
            losses: None,
            needed_steps: Vec::new(),
            needed_rule: None,
            needless_step: None,
            needed_choices: Vec::new(),
            delays: None,
            stopped: false,
        }
    }

    /// Returns a story line for each decisive step, loss and choice, in order of time.
    pub fn marks(&self) -> Vec<StoryLine> {
        let mark = |event: &NeededEvent| {
            let effect = match event.without {
                Recurrence::Same => "remains",
                Recurrence::Altered => "changes",
                Recurrence::Gone => "disappears",
            };
            let words = format!("DECIDES: {}; without it, the finding {effect}", event.words);
            mark_at(event.at_ns.unwrap_or(0), words)
        };
        let steps = self.needed_steps.iter().map(|step| StoryLine {
            who: "step".to_owned(),
            ..mark(step)
        });
        let mut marks: Vec<StoryLine> = steps.chain(self.needed_choices.iter().map(mark)).collect();

        marks.extend(self.delays.iter().flat_map(DelayAblation::marks));

        if let Some(losses) = &self.losses
            && let Some(effect) = losses.describe_effect()
        {
            marks.extend(losses.decisive.iter().map(|loss| {
                let words = format!("DECIDES: {}; {effect}", loss.words);
                mark_at(loss.at_ns.unwrap_or(0), words)
            }));
        }
        marks.compact_sort_by_key(|mark| mark.at_ns);
        marks
    }
}

/// A point of the reproduction curve.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReproductionRatePoint {
    /// The instant from which choices were drawn afresh, in nanoseconds of virtual time. Null for
    /// other seeds, which also differ in the choices made before the run starts.
    pub from_ns: Option<u64>,
    /// The number of continuations that reproduce the finding.
    pub alike: u64,
}

/// An interval of the run in which the number of continuations that reproduce the finding changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimelineStepAblation {
    /// A description of the step.
    pub words: String,
    /// True if the finding remains without the step. Of over 24 steps, several are removed at once.
    pub survives: bool,
}

/// Returns whether two counts out of `futures` continuations differ by at least a third. With so
/// few samples, a smaller difference is noise.
pub(crate) fn differ_significantly(one: u64, other: u64, futures: u64) -> bool {
    one.abs_diff(other) * 3 >= futures
}
