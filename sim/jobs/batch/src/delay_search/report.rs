//! The result of a search for delays, and its sentences.

use itertools::Itertools;
use rebound_diagnosis::words::count;
use rebound_view::StoryLine;
use schemars::JsonSchema;
use serde::Serialize;

use super::race::{ConfirmedHold, RequestRace};
use crate::summary::mark_at;

/// The race of a failing test, and the effect of turning off its seed's delays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DelayAblation {
    /// The end of the search.
    pub conclusion: DelayConclusion,
    /// The reply that sets the failing run apart from passing ones. Null if none was found.
    pub race: Option<RequestRace>,
    /// True if the test races against a timer. Any delay can shift that race, so none is named.
    pub races_timer: bool,
    /// The delays that the failure needs, in order of time. Empty unless they were `isolated`.
    pub needed: Vec<NeededDelay>,
    /// True if a run without any delay has passed.
    pub passes_without: bool,
    /// The command that executes the run without any delay. Missing if the search has said nothing
    /// of that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The number of runs that the search took.
    pub runs: u64,
}

/// The end of a search for delays.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DelayConclusion {
    /// The test fails with only the needed delays, and not without any one of them.
    Isolated,
    /// The test also fails without any delay.
    NoneNeeded,
    /// The failure needs some delays, but the search did not find which, or they only shift the test
    /// against a timer.
    NotIsolated,
    /// A time limit or a signal ended the search.
    OutOfTime,
}

/// A time in which a thread was ready, and the seed kept it from running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NeededDelay {
    /// The process, as a replay names it.
    pub process: String,
    /// The start, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// The length, in nanoseconds of virtual time.
    pub length_ns: u64,
    /// A description of the delay.
    pub words: String,
    /// Sentences about the reply that differs, and about what this process had yet to do. Null if
    /// there is nothing to say.
    pub race: Option<String>,
    /// The sentence of `race` about this process.
    #[serde(skip)]
    pub(super) pending: Option<String>,
}

impl NeededDelay {
    pub(super) fn add_race(&mut self, race: &RequestRace) {
        self.race = Some(self.pending.iter().chain([&race.words]).join(" "));
    }
}

impl DelayAblation {
    /// Returns whether the search has named a request or delays, or has shown that none is needed.
    pub fn is_answer(&self) -> bool {
        match self.conclusion {
            DelayConclusion::Isolated | DelayConclusion::NoneNeeded => true,
            DelayConclusion::NotIsolated => self.hold().is_some(),
            DelayConclusion::OutOfTime => false,
        }
    }

    /// Appends an option to each command.
    pub(crate) fn add_option(&mut self, option: &str) {
        let hold = self.race.as_mut().and_then(|race| race.hold.as_mut());
        let commands = hold.map(|hold| &mut hold.command).into_iter();
        for command in commands.chain(&mut self.command) {
            *command += &format!(" {option}");
        }
    }

    /// Returns the hold with which the test passes.
    pub fn hold(&self) -> Option<&ConfirmedHold> {
        self.race.as_ref()?.hold.as_ref()
    }

    /// Returns the whole answer, in sentences.
    pub(crate) fn sentences(&self) -> Vec<String> {
        let race = self.race.iter().map(|race| race.words.clone());
        race.chain(self.delay_sentences()).collect()
    }

    /// Returns the part of the answer that is about delays.
    pub fn delay_sentences(&self) -> Vec<String> {
        let runs = count(self.runs, "run");
        match self.conclusion {
            DelayConclusion::NoneNeeded if self.races_timer => vec![
                "The test races against a server's timer. No delay is needed: it also fails when \
                 every thread runs as soon as it is ready."
                    .to_owned(),
            ],
            DelayConclusion::NotIsolated if self.races_timer && self.hold().is_some() => vec![
                "The test races against a server's timer. Any delay can shift that race, so no \
                 single delay is the cause."
                    .to_owned(),
            ],
            DelayConclusion::NotIsolated if self.races_timer => vec![
                "The test races against a timer. A delay of the same length in an unrelated place \
                 also makes it fail, so no single delay is the cause."
                    .to_owned(),
            ],
            DelayConclusion::NotIsolated if self.hold().is_some() => vec![format!(
                "The failure needs some of the seed's delays, but {runs} did not isolate them."
            )],
            DelayConclusion::NoneNeeded => vec![
                "No delay is needed: the test also fails when every thread runs as soon as it is \
                 ready."
                    .to_owned(),
            ],
            DelayConclusion::Isolated => self.describe_isolated(),
            DelayConclusion::OutOfTime => vec![format!(
                "The search ran out of time after {runs}, so it has named no delay."
            )],
            DelayConclusion::NotIsolated => vec![
                format!(
                    "The failure needs some of the seed's delays, but {runs} did not isolate them."
                ),
                "Try another failed seed, which may need fewer.".to_owned(),
            ],
        }
    }

    fn describe_isolated(&self) -> Vec<String> {
        let needed = &self.needed[..];
        let mut sentences = Vec::new();
        let without = if let [only] = needed {
            sentences.push(format!(
                "The test fails because of one delay: {}.",
                only.words
            ));
            sentences.extend(only.pending.clone());
            "that delay"
        } else {
            let delays = count(needed.len() as u64, "delay");
            sentences.push(format!("The test fails because of {delays} together."));
            for (number, delay) in (1..).zip(needed) {
                sentences.push(format!("Delay {number}: {}.", delay.words));
                sentences.extend(delay.pending.clone());
            }
            "those delays"
        };

        let result = if self.passes_without {
            "passes"
        } else {
            "does not pass either, but ends in another way"
        };
        sentences.push(format!("Without {without}, the test {result}."));
        sentences
    }

    /// Returns a story line for each delay that is known to cause the failure.
    pub(crate) fn marks(&self) -> impl Iterator<Item = StoryLine> {
        let needed = self.needed.iter();
        needed.map(|delay| mark_at(delay.at_ns, format!("DECIDES: {}", delay.words)))
    }
}
