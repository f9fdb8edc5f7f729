//! The coverage report: totals, and the events that never occurred.

use std::collections::BTreeMap;

use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::Role;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::point::{Carried, Outcome, Phase, Receiver, Seen};
use super::{Coverage, Domain, Point};

/// The coverage of a fault search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CoverageReport {
    /// The number of coverage points reached. A point is a triple: kind of event, failover phase,
    /// and kind of message in flight.
    pub visited: u64,
    /// An upper bound on the number of points that this scenario can reach.
    pub known: u64,
    /// The number of seeds since the last one that reached a new point or a new kind of finding.
    pub seeds_without_new: u64,
    /// The events that never occurred, by phase. Those that occurred in no phase come first and are
    /// not repeated.
    pub never: Vec<Unvisited>,
}

/// The events that never occurred in one phase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Unvisited {
    /// The phase, such as `while waiting-for-sync`.
    pub phase: String,
    /// The events, such as `StandaloneRedirect redirects at a replica`.
    pub what: Vec<String>,
}

impl Coverage {
    /// Returns the report for a scenario with this domain.
    pub(crate) fn report(&self, domain: &Domain, seeds_without_new: u64) -> CoverageReport {
        let in_flight: Vec<_> = domain.in_flight().collect();
        // For each event's description, and each phase in which it is possible: did it occur?
        let mut rows: BTreeMap<String, BTreeMap<Phase, bool>> = BTreeMap::new();
        for seen in domain.seen() {
            let row = rows.entry(in_words(seen)).or_default();
            for phase in domain.phases().filter(|phase| domain.can_be(seen, *phase)) {
                let visits = |in_flight| self.contains(Point::new(seen, phase, in_flight));
                *row.entry(phase).or_default() |= in_flight.iter().copied().any(visits);
            }
        }
        let never = |what: &dyn Fn(&BTreeMap<Phase, bool>) -> bool| -> Vec<String> {
            let unseen = rows.iter().filter(|(_, phases)| what(phases));
            unseen.map(|(words, _)| words.clone()).collect()
        };
        let is_seen = |phases: &BTreeMap<Phase, bool>| phases.values().any(|seen| *seen);
        let at_all = Unvisited {
            phase: "at any time".to_owned(),
            what: never(&|phases| !is_seen(phases)),
        };
        let by_phase = domain.phases().map(|phase| Unvisited {
            phase: phase_in_words(phase).to_owned(),
            what: never(&|phases| is_seen(phases) && phases.get(&phase) == Some(&false)),
        });
        let never = std::iter::once(at_all).chain(by_phase);
        CoverageReport {
            visited: self.visited(),
            known: domain.points().count() as u64,
            seeds_without_new,
            never: never
                .filter(|unvisited| !unvisited.what.is_empty())
                .collect(),
        }
    }
}

fn phase_in_words(phase: Phase) -> &'static str {
    match phase {
        Phase::Usual => "outside failovers",
        Phase::WaitingForSync => "while waiting-for-sync",
        Phase::InProgress => "while failover-in-progress",
        Phase::Election => "during an election",
        Phase::TooFewPrimaries => "without a primary",
        Phase::TooManyPrimaries => "with an extra primary",
    }
}

/// Describes an event, ignoring the command's access class.
fn in_words(seen: Seen) -> String {
    match seen {
        Seen::Decided(role, None, _) => format!("a command passes at a {}", role.name()),
        Seen::Decided(role, Some((gate, outcome)), _) => {
            let does = match outcome {
                Outcome::Redirects => "redirects",
                Outcome::Postpones => "postpones",
                Outcome::Rejects => "rejects",
            };
            format!("{} {does} at a {}", gate.name(), role.name())
        }
        Seen::Arrived(receiver, carried) => {
            let at = match receiver {
                Receiver::Client => "client",
                Receiver::Primary => Role::Primary.name(),
                Receiver::Replica => Role::Replica.name(),
                Receiver::Sentinel => "Sentinel",
            };
            format!("{} reaches a {at}", carried_in_words(carried))
        }
        Seen::Began(kind) => fault_in_words(kind).to_owned(),
        Seen::Changed => "anything".to_owned(),
    }
}

fn carried_in_words(carried: Carried) -> &'static str {
    match carried {
        Carried::Command => "a client's command",
        Carried::Request => "another request",
        Carried::ReplConf => "REPLCONF",
        Carried::Psync => "PSYNC",
        Carried::HandOver => "PSYNC … FAILOVER",
        Carried::Answer => "an answer",
        Carried::Redirect => "a redirect",
        Carried::Error => "an error",
        Carried::SyncReply => "+CONTINUE or +FULLRESYNC",
        Carried::Stream => "the replication stream",
        Carried::Snapshot => "a snapshot",
        Carried::Gossip => "gossip",
        Carried::Vote => "a vote or a request for one",
        Carried::Failed => "FAIL",
        Carried::Update => "UPDATE",
    }
}

fn fault_in_words(kind: FaultKind) -> &'static str {
    match kind {
        FaultKind::Cut => "a cut",
        FaultKind::Clog => "a clog",
        FaultKind::Spike => "a spike",
        FaultKind::Loss => "a loss",
        FaultKind::Reset => "a reset",
        FaultKind::Refuse => "refused connections",
        FaultKind::Pause => "a pause",
        FaultKind::Slow => "a slow process",
        FaultKind::Crash => "a crash",
        FaultKind::Restart => "a restart",
        FaultKind::HostDown => "a host going down",
        FaultKind::HostUp => "a host coming back",
        FaultKind::Healed => "the end of a fault",
        FaultKind::Shutdown => "a shutdown",
    }
}
