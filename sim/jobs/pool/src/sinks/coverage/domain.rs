//! Computes which combinations of event, failover phase and in-flight message a scenario can reach.

use rebound_sim::scenario::Plan;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{Behaviour, DemotionTiming, Gate, HandOverRule, Role};
use strum::VariantArray;

use super::CoveragePoint;
use super::point::{
    CommandReadWriteKind, CommandRefusalKind, CoverageEventKind, CoverageMessage, CoveragePhase,
    InFlightMessageKind, ReceiverRole,
};

/// The properties of a scenario that rule out coverage points.
pub struct CoverageReachabilityFacts {
    /// The run's behaviour and those of individual nodes.
    versions: Vec<&'static Behaviour>,
    primaries: usize,
    /// True if one node can replicate another.
    several_nodes: bool,
    cluster: bool,
    sentinels: bool,
    clients: bool,
    passwords: bool,
}

impl CoverageReachabilityFacts {
    pub fn new(plan: &Plan, version: &'static Behaviour) -> CoverageReachabilityFacts {
        let own = plan.nodes.iter().filter_map(|node| node.version);
        CoverageReachabilityFacts {
            versions: own.chain([version]).collect(),
            primaries: (plan.nodes.iter())
                .filter(|node| node.replica_of.is_none())
                .count(),
            several_nodes: plan.nodes.len() > 1,
            cluster: plan.cluster.is_some(),
            sentinels: plan.sentinel.is_some(),
            clients: plan.clients() > 0,
            passwords: plan.nodes.iter().any(|node| node.config.requirepass),
        }
    }

    /// Returns the possible phases.
    pub fn phases(&self) -> impl Iterator<Item = CoveragePhase> {
        let is_possible = |phase: &&CoveragePhase| match phase {
            CoveragePhase::Usual | CoveragePhase::TooFewPrimaries => true,
            CoveragePhase::TooManyPrimaries => self.several_nodes,
            CoveragePhase::WaitingForSync | CoveragePhase::InProgress => {
                self.several_nodes && !self.cluster
            }
            CoveragePhase::Election => self.cluster || self.sentinels,
        };
        CoveragePhase::VARIANTS.iter().filter(is_possible).copied()
    }

    /// Returns the possible kinds of message in flight.
    pub(crate) fn in_flight(&self) -> impl Iterator<Item = InFlightMessageKind> {
        let is_possible = |in_flight: &&InFlightMessageKind| match in_flight {
            InFlightMessageKind::Nothing => true,
            InFlightMessageKind::Snapshot | InFlightMessageKind::SyncReply => self.several_nodes,
            InFlightMessageKind::HandOver => self.several_nodes && !self.cluster,
            InFlightMessageKind::Vote => self.cluster,
        };
        InFlightMessageKind::VARIANTS
            .iter()
            .filter(is_possible)
            .copied()
    }

    /// Returns the reachable coverage points.
    pub(crate) fn reachable_points(&self) -> impl Iterator<Item = CoveragePoint> {
        let moments = self.phases().flat_map(|phase| {
            let in_flight = self.in_flight();
            in_flight.map(move |in_flight| (phase, in_flight))
        });
        let moments: Vec<_> = moments.collect();
        self.event_kinds().flat_map(move |event_kind| {
            let moments = moments.clone().into_iter();
            let moments = moments.filter(move |(phase, _)| self.is_possible(event_kind, *phase));
            moments.map(move |(phase, in_flight)| event_kind.point(phase, in_flight))
        })
    }

    /// Returns the possible events.
    pub(crate) fn event_kinds(&self) -> impl Iterator<Item = CoverageEventKind> {
        CoverageEventKind::all().filter(|event_kind| match *event_kind {
            CoverageEventKind::Decided(_, None, _) => true,
            CoverageEventKind::Decided(role, Some((gate, outcome)), purpose) => {
                let mut versions = self.versions.iter();
                versions.any(|one| one.gates.contains(&gate))
                    && self.gate_can_decide(gate, outcome, role, purpose)
            }
            CoverageEventKind::Arrived(receiver, message_class) => {
                self.message_can_arrive(receiver, message_class)
            }
            // The trace records a shutdown as a crash.
            CoverageEventKind::Began(kind) => kind != FaultKind::Shutdown,
            CoverageEventKind::Changed => true,
        })
    }

    /// Returns whether `event_kind` can occur in `phase`. Nothing occurs at a primary while there is
    /// none.
    pub(crate) fn is_possible(&self, event_kind: CoverageEventKind, phase: CoveragePhase) -> bool {
        let at_primary = matches!(
            event_kind,
            CoverageEventKind::Decided(Role::Primary, ..)
                | CoverageEventKind::Arrived(ReceiverRole::Primary, _)
        );
        phase != CoveragePhase::TooFewPrimaries || !at_primary || self.primaries > 1
    }

    /// Returns whether `gate` can have this outcome for such a command on a node in this role.
    /// A gate is a test in Valkey's `processCommand` that can redirect, postpone or reject a
    /// command.
    fn gate_can_decide(
        &self,
        gate: Gate,
        outcome: CommandRefusalKind,
        role: Role,
        purpose: CommandReadWriteKind,
    ) -> bool {
        let rejects = outcome == CommandRefusalKind::Rejects;
        let is_replica = role == Role::Replica;
        match gate {
            Gate::NoMulti => rejects && purpose == CommandReadWriteKind::Otherwise,
            Gate::StandaloneRedirect => {
                let mut versions = self.versions.iter();
                let postpones =
                    versions.any(|version| version.while_in_progress == HandOverRule::MERGED);
                let fits = outcome == CommandRefusalKind::Redirects
                    || (outcome == CommandRefusalKind::Postpones && postpones);
                fits && is_replica && !self.cluster
            }
            Gate::MinReplicas => {
                rejects && role == Role::Primary && purpose != CommandReadWriteKind::Reads
            }
            Gate::ReadOnlyReplica => {
                rejects && is_replica && purpose != CommandReadWriteKind::Reads
            }
            Gate::StaleData => rejects && is_replica,
            Gate::StatedRule => is_replica,
            Gate::PubSubContext | Gate::Loading | Gate::UnknownCommand => rejects,
            Gate::ClientPause => outcome == CommandRefusalKind::Postpones,
            Gate::ClusterRedirect => self.cluster && outcome != CommandRefusalKind::Postpones,
            Gate::Authentication => rejects && self.passwords,
        }
    }

    /// Returns whether such a message can reach such a receiver.
    fn message_can_arrive(&self, receiver: ReceiverRole, message_class: CoverageMessage) -> bool {
        let is_node = matches!(receiver, ReceiverRole::Primary | ReceiverRole::Replica);
        match message_class {
            CoverageMessage::Command => is_node && self.clients || self.asks_sentinel(receiver),
            CoverageMessage::Request => is_node || self.asks_sentinel(receiver),
            CoverageMessage::Answer | CoverageMessage::Error => match receiver {
                ReceiverRole::Client => self.clients,
                ReceiverRole::Primary => self.cluster || self.dials_first(),
                ReceiverRole::Replica => true,
                ReceiverRole::Sentinel => self.sentinels,
            },
            CoverageMessage::Redirect => receiver == ReceiverRole::Client && self.clients,
            CoverageMessage::ReplConf | CoverageMessage::Psync => is_node,
            CoverageMessage::HandOver => is_node && self.several_nodes && !self.cluster,
            CoverageMessage::SyncReply | CoverageMessage::Stream | CoverageMessage::Snapshot => {
                receiver == ReceiverRole::Replica && self.several_nodes
            }
            CoverageMessage::Gossip
            | CoverageMessage::Vote
            | CoverageMessage::Failed
            | CoverageMessage::Update => is_node && self.cluster,
        }
    }

    /// Returns whether a primary connects to its target before it demotes itself.
    fn dials_first(&self) -> bool {
        let mut versions = self.versions.iter();
        versions.any(|one| one.demotion == DemotionTiming::WhenConnected)
    }

    fn asks_sentinel(&self, receiver: ReceiverRole) -> bool {
        receiver == ReceiverRole::Sentinel && self.sentinels
    }
}
