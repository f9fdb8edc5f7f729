//! The coverage report of a fault search: totals, and the kinds of event that never occurred.

use std::collections::BTreeMap;

use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::Role;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::point::{
    CommandRefusalKind, CoverageEventKind, CoverageMessage, CoveragePhase, ReceiverRole,
};
use super::{CoveragePointSet, CoverageReachabilityFacts};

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
    pub never: Vec<UncoveredEvents>,
}

/// The events that never occurred in one phase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UncoveredEvents {
    /// The phase, such as `while waiting-for-sync`.
    pub phase: String,
    /// The events, such as `StandaloneRedirect redirects at a replica`.
    pub what: Vec<String>,
}

impl CoveragePointSet {
    /// Returns the report for a scenario with this domain.
    pub fn report(
        &self,
        domain: &CoverageReachabilityFacts,
        seeds_without_new: u64,
    ) -> CoverageReport {
        let in_flight: Vec<_> = domain.in_flight().collect();
        // For each event's description, and each phase in which it is possible: did it occur?
        let mut rows: BTreeMap<String, BTreeMap<CoveragePhase, bool>> = BTreeMap::new();
        for event_kind in domain.event_kinds() {
            let row = rows.entry(describe_event(event_kind)).or_default();
            for phase in domain
                .phases()
                .filter(|phase| domain.is_possible(event_kind, *phase))
            {
                let visits = |in_flight| self.contains(event_kind.point(phase, in_flight));
                *row.entry(phase).or_default() |= in_flight.iter().copied().any(visits);
            }
        }

        // An event that never occurred is listed once, not under each phase.
        let never = |is_missing: &dyn Fn(&BTreeMap<CoveragePhase, bool>) -> bool| -> Vec<String> {
            let unseen = rows.iter().filter(|(_, phases)| is_missing(phases));
            unseen.map(|(words, _)| words.clone()).collect()
        };
        let is_seen =
            |phases: &BTreeMap<CoveragePhase, bool>| phases.values().any(|occurred| *occurred);
        let at_all = UncoveredEvents {
            phase: "at any time".to_owned(),
            what: never(&|phases| !is_seen(phases)),
        };
        let by_phase = domain.phases().map(|phase| UncoveredEvents {
            phase: describe_phase(phase).to_owned(),
            what: never(&|phases| is_seen(phases) && phases.get(&phase) == Some(&false)),
        });
        let never = std::iter::once(at_all).chain(by_phase);

        CoverageReport {
            visited: self.point_count(),
            known: domain.reachable_points().count() as u64,
            seeds_without_new,
            never: never
                .filter(|unvisited| !unvisited.what.is_empty())
                .collect(),
        }
    }
}

fn describe_phase(phase: CoveragePhase) -> &'static str {
    match phase {
        CoveragePhase::Usual => "outside failovers",
        CoveragePhase::WaitingForSync => "while waiting-for-sync",
        CoveragePhase::InProgress => "while failover-in-progress",
        CoveragePhase::Election => "during an election",
        CoveragePhase::TooFewPrimaries => "without a primary",
        CoveragePhase::TooManyPrimaries => "with an extra primary",
    }
}

/// Describes an event, ignoring the command's access class.
fn describe_event(event_kind: CoverageEventKind) -> String {
    match event_kind {
        CoverageEventKind::Decided(role, None, _) => {
            format!("a command passes at a {}", role.name())
        }
        CoverageEventKind::Decided(role, Some((gate, outcome)), _) => {
            let does = match outcome {
                CommandRefusalKind::Redirects => "redirects",
                CommandRefusalKind::Postpones => "postpones",
                CommandRefusalKind::Rejects => "rejects",
            };
            format!("{} {does} at a {}", gate.name(), role.name())
        }
        CoverageEventKind::Arrived(receiver, message_class) => {
            let at = match receiver {
                ReceiverRole::Client => "client",
                ReceiverRole::Primary => Role::Primary.name(),
                ReceiverRole::Replica => Role::Replica.name(),
                ReceiverRole::Sentinel => "Sentinel",
            };
            format!("{} reaches a {at}", describe_message(message_class))
        }
        CoverageEventKind::Began(kind) => describe_fault(kind).to_owned(),
        CoverageEventKind::Changed => "anything".to_owned(),
    }
}

fn describe_message(message_class: CoverageMessage) -> &'static str {
    match message_class {
        CoverageMessage::Command => "a client's command",
        CoverageMessage::Request => "another request",
        CoverageMessage::ReplConf => "REPLCONF",
        CoverageMessage::Psync => "PSYNC",
        CoverageMessage::HandOver => "PSYNC … FAILOVER",
        CoverageMessage::Answer => "an answer",
        CoverageMessage::Redirect => "a redirect",
        CoverageMessage::Error => "an error",
        CoverageMessage::SyncReply => "+CONTINUE or +FULLRESYNC",
        CoverageMessage::Stream => "the replication stream",
        CoverageMessage::Snapshot => "a snapshot",
        CoverageMessage::Gossip => "gossip",
        CoverageMessage::Vote => "a vote or a request for one",
        CoverageMessage::Failed => "FAIL",
        CoverageMessage::Update => "UPDATE",
    }
}

fn describe_fault(kind: FaultKind) -> &'static str {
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
