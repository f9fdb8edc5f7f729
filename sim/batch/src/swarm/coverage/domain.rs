//! The coverage points that a scenario can reach in principle.

use rebound_sim::scenario::Plan;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{Behaviour, Demotion, Gate, Role, WhileInProgress};
use strum::VariantArray;

use super::Point;
use super::point::{Carried, InFlight, Outcome, Phase, Purpose, Receiver, Seen};

/// The properties of a scenario that rule out coverage points.
pub(crate) struct Domain {
    /// The run's behaviour and those of individual nodes.
    behaviours: Vec<&'static Behaviour>,
    primaries: usize,
    /// True if one node can replicate another.
    several_nodes: bool,
    cluster: bool,
    sentinels: bool,
    clients: bool,
    passwords: bool,
}

impl Domain {
    pub(crate) fn new(plan: &Plan, behaviour: &'static Behaviour) -> Domain {
        let own = plan.nodes.iter().filter_map(|node| node.behaviour);
        Domain {
            behaviours: own.chain([behaviour]).collect(),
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
    pub(crate) fn phases(&self) -> impl Iterator<Item = Phase> {
        let can_be = |phase: &&Phase| match phase {
            Phase::Usual | Phase::TooFewPrimaries => true,
            Phase::TooManyPrimaries => self.several_nodes,
            Phase::WaitingForSync | Phase::InProgress => self.several_nodes && !self.cluster,
            Phase::Election => self.cluster || self.sentinels,
        };
        Phase::VARIANTS.iter().filter(can_be).copied()
    }

    /// Returns the possible kinds of message in flight.
    pub(crate) fn in_flight(&self) -> impl Iterator<Item = InFlight> {
        let can_be = |in_flight: &&InFlight| match in_flight {
            InFlight::Nothing => true,
            InFlight::Snapshot | InFlight::SyncReply => self.several_nodes,
            InFlight::HandOver => self.several_nodes && !self.cluster,
            InFlight::Vote => self.cluster,
        };
        InFlight::VARIANTS.iter().filter(can_be).copied()
    }

    /// Returns the reachable coverage points.
    pub(crate) fn points(&self) -> impl Iterator<Item = Point> {
        let moments = self.phases().flat_map(|phase| {
            let in_flight = self.in_flight();
            in_flight.map(move |in_flight| (phase, in_flight))
        });
        let moments: Vec<_> = moments.collect();
        self.seen().flat_map(move |seen| {
            let moments = moments.clone().into_iter();
            let moments = moments.filter(move |(phase, _)| self.can_be(seen, *phase));
            moments.map(move |(phase, in_flight)| Point::new(seen, phase, in_flight))
        })
    }

    /// Returns the possible events.
    pub(crate) fn seen(&self) -> impl Iterator<Item = Seen> {
        Seen::all().filter(|seen| match *seen {
            Seen::Decided(_, None, _) => true,
            Seen::Decided(role, Some((gate, outcome)), purpose) => {
                let mut behaviours = self.behaviours.iter();
                behaviours.any(|one| one.gates.contains(&gate))
                    && self.stops(gate, outcome, role, purpose)
            }
            Seen::Arrived(receiver, carried) => self.arrives(receiver, carried),
            // The trace records a shutdown as a crash.
            Seen::Began(kind) => kind != FaultKind::Shutdown,
            Seen::Changed => true,
        })
    }

    /// Returns whether `seen` can occur in `phase`. Nothing occurs at a primary while there is
    /// none.
    pub(crate) fn can_be(&self, seen: Seen, phase: Phase) -> bool {
        let at_primary = matches!(
            seen,
            Seen::Decided(Role::Primary, ..) | Seen::Arrived(Receiver::Primary, _)
        );
        phase != Phase::TooFewPrimaries || !at_primary || self.primaries > 1
    }

    /// Returns whether `gate` can have this outcome for such a command on a node in this role.
    fn stops(&self, gate: Gate, outcome: Outcome, role: Role, purpose: Purpose) -> bool {
        let rejects = outcome == Outcome::Rejects;
        let is_replica = role == Role::Replica;
        match gate {
            Gate::NoMulti => rejects && purpose == Purpose::Otherwise,
            Gate::StandaloneRedirect => {
                let mut behaviours = self.behaviours.iter();
                let postpones =
                    behaviours.any(|one| one.while_in_progress == WhileInProgress::Postpone);
                let fits =
                    outcome == Outcome::Redirects || outcome == Outcome::Postpones && postpones;
                fits && is_replica && !self.cluster
            }
            Gate::MinReplicas => rejects && role == Role::Primary && purpose != Purpose::Reads,
            Gate::ReadOnlyReplica => rejects && is_replica && purpose != Purpose::Reads,
            Gate::StaleData => rejects && is_replica,
            Gate::PubSubContext | Gate::Loading | Gate::UnknownCommand => rejects,
            Gate::ClientPause => outcome == Outcome::Postpones,
            Gate::ClusterRedirect => self.cluster && outcome != Outcome::Postpones,
            Gate::Authentication => rejects && self.passwords,
        }
    }

    /// Returns whether such a message can reach such a receiver.
    fn arrives(&self, receiver: Receiver, carried: Carried) -> bool {
        let is_node = matches!(receiver, Receiver::Primary | Receiver::Replica);
        match carried {
            Carried::Command => is_node && self.clients || self.asks_sentinel(receiver),
            Carried::Request => is_node || self.asks_sentinel(receiver),
            Carried::Answer | Carried::Error => match receiver {
                Receiver::Client => self.clients,
                Receiver::Primary => self.cluster || self.dials_first(),
                Receiver::Replica => true,
                Receiver::Sentinel => self.sentinels,
            },
            Carried::Redirect => receiver == Receiver::Client && self.clients,
            Carried::ReplConf | Carried::Psync => is_node,
            Carried::HandOver => is_node && self.several_nodes && !self.cluster,
            Carried::SyncReply | Carried::Stream | Carried::Snapshot => {
                receiver == Receiver::Replica && self.several_nodes
            }
            Carried::Gossip | Carried::Vote | Carried::Failed | Carried::Update => {
                is_node && self.cluster
            }
        }
    }

    /// Returns whether a primary connects to its target before it demotes itself.
    fn dials_first(&self) -> bool {
        let mut behaviours = self.behaviours.iter();
        behaviours.any(|one| one.demotion == Demotion::WhenConnected)
    }

    fn asks_sentinel(&self, receiver: Receiver) -> bool {
        receiver == Receiver::Sentinel && self.sentinels
    }
}
