//! The effects of a failover that a program's traffic cannot show.
//!
//! They change no result. A report names those that apply, so that "ok" does not claim too much.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::observed::ObservedRun;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::key_patterns::{MAX_DEPTH, key_pattern};
use rebound_sim::scenario::programs::requests::{ProgramRequest, RequestRisk};
use rebound_sim::valkey::ExternalRequestId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A program that claims fewer keys may just have a few locks.
const MIN_CLAIMED_JOBS: usize = 3;

/// An effect that only an assertion in the program can show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlindSpot {
    /// The effect.
    pub kind: BlindSpotKind,
    /// The first kind of request to which it applies.
    pub request: String,
}

/// A kind of effect that the traffic does not show.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum BlindSpotKind {
    /// The program may drop an element that it has taken from a queue.
    PoppedElement,
    /// It may repeat an executed transaction with values that it has read again.
    RecomputedTransaction,
    /// Several connections send one kind of request, which goes on if some of their workers die.
    /// Only earlier releases stored it.
    DeadWorker,
    /// No client publishes keyspace notifications, so no missing one can be counted.
    KeyspaceNotification,
    /// A setting that the program changes is not replicated.
    ChangedSetting,
    /// A resend of a write looks like the next call.
    IdenticalRequests,
    /// A worker that dies with a job leaves its claim, and no other takes the job until that expires.
    ClaimedJob,
}

impl BlindSpot {
    /// Returns one line that names all `spots`, unless there are none.
    pub fn describe_all(spots: &[BlindSpot]) -> Option<String> {
        if spots.is_empty() {
            return None;
        }

        let effects: Vec<String> = spots
            .iter()
            .map(|spot| format!("{} (as at {})", spot.kind.effect(), spot.request))
            .collect();
        Some(format!(
            "Not judged: {}. Only an assertion in the program can show that.",
            effects.join("; ")
        ))
    }
}

impl BlindSpotKind {
    fn effect(self) -> &'static str {
        match self {
            Self::PoppedElement => "a job that is lost after it was popped",
            Self::RecomputedTransaction => "a transaction that is recomputed and applied twice",
            Self::DeadWorker => "a dead worker among several",
            Self::KeyspaceNotification => "a missed keyspace notification",
            Self::ChangedSetting => "a setting that the new primary lacks",
            Self::ClaimedJob => "a claimed job that is left waiting until its claim expires",
            Self::IdenticalRequests => "a resend that looks like the next identical request",
        }
    }
}

/// Returns the blind spots that the requests of a recorded run give rise to.
pub(super) fn find(plan: &Plan) -> Vec<BlindSpot> {
    // `visit` is the recording of the programs' requests.
    let (Some(clients), Some(observed)) = (&plan.visit, ObservedRun::of(plan)) else {
        return Vec::new();
    };

    let mut finder = BlindSpotFinder::default();
    let mut seen_commands = BTreeSet::new();
    for id in (0..u32::MAX).map(ExternalRequestId) {
        let Some(words) = clients.request(id) else {
            break;
        };
        finder.add_words(words);
        finder.add_claim(words);

        // A resend is no further call.
        if let (client, Some(command)) = observed.commands.origin(id)
            && seen_commands.insert((client, command))
            && let Some(request) = clients.command_request(client, command)
        {
            finder.add_command(&request, words);
        }
    }

    // The log of a program's calls tells a resend from the next call.
    if seen_commands
        .iter()
        .all(|(client, _)| observed.commands.reports_calls(*client))
    {
        finder.found.remove(&BlindSpotKind::IdenticalRequests);
    }

    let found = finder.found.into_iter();
    found
        .map(|(kind, request)| BlindSpot { kind, request })
        .collect()
}

#[derive(Default)]
struct BlindSpotFinder<'a> {
    found: BTreeMap<BlindSpotKind, String>,
    /// The writes whose repetition changes the data.
    accumulating_writes: BTreeSet<&'a str>,
    watched_keys: BTreeSet<&'a str>,
    /// The keys that were set only if they were free.
    claims: BTreeSet<&'a str>,
    /// Those of them that were deleted again.
    released_claims: BTreeSet<&'a str>,
}

impl<'a> BlindSpotFinder<'a> {
    fn note(&mut self, kind: BlindSpotKind, request: &str) {
        self.found.entry(kind).or_insert_with(|| request.to_owned());
    }

    /// Examines the first words of any request, including one that touches no data.
    fn add_words(&mut self, words: &str) {
        let mut words = words.split(' ');
        let command = words.next().unwrap_or_default().to_ascii_uppercase();
        match command.as_str() {
            "WATCH" => self.note(BlindSpotKind::RecomputedTransaction, "WATCH"),
            "CONFIG"
                if words
                    .next()
                    .is_some_and(|word| word.eq_ignore_ascii_case("SET")) =>
            {
                self.note(BlindSpotKind::ChangedSetting, "CONFIG SET");
            }
            "SUBSCRIBE" | "PSUBSCRIBE" => {
                if let Some(channel) = words.find(|channel| channel.starts_with("__key")) {
                    self.note(
                        BlindSpotKind::KeyspaceNotification,
                        &format!("{command} {channel}"),
                    );
                }
            }
            _ => {}
        }
    }

    /// Follows the keys that a program claims and releases. A lock has one key, and each job its own.
    fn add_claim(&mut self, words: &'a str) {
        let words: Vec<&'a str> = words.split(' ').collect();
        let [command, key, ref options @ ..] = words[..] else {
            return;
        };

        let is_exclusive = self.watched_keys.contains(key)
            || options.iter().any(|word| word.eq_ignore_ascii_case("NX"));
        match command.to_ascii_uppercase().as_str() {
            "WATCH" => {
                self.watched_keys.insert(key);
            }
            "SET" | "SETEX" | "PSETEX" if is_exclusive => {
                self.claims.insert(key);
            }
            "DEL" | "UNLINK" if self.claims.contains(key) => {
                self.released_claims.insert(key);
                if self.released_claims.len() >= MIN_CLAIMED_JOBS {
                    self.note(BlindSpotKind::ClaimedJob, &key_pattern(key, MAX_DEPTH));
                }
            }
            _ => {}
        }
    }

    /// Examines a data command, whose first request had these `words`.
    fn add_command(&mut self, request: &ProgramRequest, words: &'a str) {
        let pattern = request.pattern();
        if request.risk == RequestRisk::Consumes {
            self.note(BlindSpotKind::PoppedElement, &pattern);
        }

        // A transaction or a shortened request may differ in the words that were not recorded.
        let is_whole = !words.eq_ignore_ascii_case("MULTI") && !words.contains('…');
        if request.risk == RequestRisk::Accumulates
            && is_whole
            && !self.accumulating_writes.insert(words)
        {
            self.note(BlindSpotKind::IdenticalRequests, &pattern);
        }
    }
}
