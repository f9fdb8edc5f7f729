//! The state of a client at one instant, replayed from its recorded changes.

use std::collections::BTreeMap;

use crate::events::ClientOutage;
use rebound_client::{CommandOutcome, Policy};
use rebound_engine::{Duration, Time};
use rebound_net::{ConnectFailure, HostId};
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::programs::wire_state::SlotMapAnswer;
use rebound_server::valkey::{Addr, NodeId, Reply};

use super::attempts::Attempts;
use super::knowledge::{KnowledgeSource, queries_of, slot_maps_of};
use super::servers::Requests;
use crate::state::DeploymentState;
use crate::state::recording::{ClientChange, OpenCommand, OutageRecorder};
use crate::state::traffic::{PeerConnection, TrafficEvent};

/// The outcome of a step that precedes an attempt: a dial, a request of the library, or a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum ContactOutcome {
    /// It awaits an answer, unless this connection has ended.
    Pending(PeerConnection),
    Refused,
    Answered(Time, Reply),
}

/// A client at one instant.
pub(super) struct ClientView<'a> {
    pub(super) now: Time,
    /// An external client has none.
    pub(super) policy: Option<&'a Policy>,
    pub(super) attempts: &'a Attempts,
    pub(super) requests: Requests,
    /// The longest time that a healthy system takes to answer it.
    pub(super) latency: Duration,
    /// The outcome of its last command for the shard.
    pub(super) last_outcome: Option<CommandOutcome>,
    pub(super) open: &'a [OpenCommand],
    /// The host to which each open command for the shard was last sent, by number.
    pub(super) peers: BTreeMap<u32, HostId>,
    /// The host that has last served it.
    pub(super) last_server: Option<HostId>,
    /// The address at which a command for the shard has last waited.
    pub(super) last_address: Option<Addr>,
    /// The time at which it dialled the connection of its last attempt.
    pub(super) dialled_at: Time,
    /// Its last step towards an attempt, unless an attempt has followed.
    pub(super) last_contact: Option<(HostId, ContactOutcome)>,
    /// Its next event is further from its last one than a healthy system takes to answer.
    pub(super) is_stalled: bool,
    /// The name that it has last looked up.
    pub(super) last_lookup: Option<Addr>,
    /// The addresses that a real client can reach without a lookup, as through `localhost`.
    pub(super) given_addresses: Vec<Addr>,
    /// It has sent no command for the shard since that lookup.
    pub(super) is_lookup_unused: bool,
    /// See [`queries_of`].
    pub(super) queries: Vec<(KnowledgeSource, Time)>,
    /// See [`slot_maps_of`].
    pub(super) slot_maps: Vec<SlotMapAnswer>,
    /// The host that has last served it a command of any kind for the shard, and the time.
    pub(super) last_success: Option<(HostId, Time)>,
}

/// The nodes that can serve the client.
pub(super) struct AvailableServers<'a> {
    /// The newest primary is first.
    pub(super) nodes: &'a [NodeId],
    /// The time since which the newest primary has been available.
    pub(super) since: Time,
}

impl<'a> ClientView<'a> {
    pub(super) fn new(
        recorder: &OutageRecorder<'a>,
        outage: &ClientOutage,
        shard: usize,
        attempts: &'a Attempts,
        latency: Duration,
    ) -> ClientView<'a> {
        let plan = recorder.plan;
        let group = &plan.groups[plan.group_of(outage.client.0).0];
        let is_external = plan.is_external(outage.client);
        let given_addresses = if is_external {
            let mapped = plan.address_map().iter().map(|mapping| mapping.target);
            mapped.chain(group.start.iter().copied()).collect()
        } else {
            Vec::new()
        };

        ClientView {
            now: Time::ZERO,
            policy: (!is_external).then_some(&group.policy),
            attempts,
            requests: Requests {
                from: plan.client_host(outage.client),
                kind: outage.kind,
                shard,
            },
            latency,
            last_outcome: None,
            open: &[],
            peers: BTreeMap::new(),
            last_server: None,
            last_address: None,
            dialled_at: Time::ZERO,
            last_contact: None,
            is_stalled: false,
            last_lookup: None,
            given_addresses,
            is_lookup_unused: false,
            queries: queries_of(recorder, outage),
            slot_maps: slot_maps_of(recorder, outage),
            last_success: None,
        }
    }

    /// Returns whether the node that has last served the client would serve or redirect it now.
    pub(super) fn could_be_served(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> bool {
        let needs_primary =
            self.requests.kind == ReadOrWrite::Write && state.plan.cluster.is_none();
        self.last_server
            .and_then(|host| state.plan.node_at(host))
            .is_none_or(|node| {
                available.nodes.contains(&node)
                    || (!needs_primary && state.obstacle_at(node, self.requests).is_none())
            })
    }

    /// Returns whether an available node has served it since the last failure of the outage.
    pub(super) fn has_found(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> bool {
        self.last_success.is_some_and(|(host, at)| {
            at > self.attempts.last_failure_at.max(available.since)
                && host == state.plan.node_host(available.nodes[0])
        })
    }

    /// Applies a change. Commands for other shards than `shard` are ignored.
    pub(super) fn apply(
        &mut self,
        state: &DeploymentState,
        shard: NodeId,
        at: Time,
        change: &'a ClientChange,
    ) {
        match change {
            ClientChange::Open(commands) => {
                self.open = commands;
                let mut for_shard = commands.iter().filter(|command| command.shard == shard);
                self.last_address = for_shard
                    .find_map(OpenCommand::address)
                    .or(self.last_address);
            }
            ClientChange::Lookup(name) => {
                if state
                    .resolve(*name)
                    .is_some_and(|node| state.node(node).shard == self.requests.shard)
                {
                    self.last_lookup = Some(*name);
                    self.is_lookup_unused = true;
                }
            }
            ClientChange::Traffic(event) => self.apply_traffic(state, shard, at, *event),
        }
    }

    /// Updates the client's last contact, peers and outcomes with one event of its traffic.
    fn apply_traffic(
        &mut self,
        state: &DeploymentState,
        shard: NodeId,
        at: Time,
        event: TrafficEvent,
    ) {
        match event {
            // A request without a command is the library's own, such as a handshake.
            TrafficEvent::Dialled(over) | TrafficEvent::Sent(over, None) => {
                self.last_contact = Some((over.peer, ContactOutcome::Pending(over)));
                if state.plan.node_at(over.peer).is_some() {
                    self.dialled_at = over.dialled_at;
                }
            }
            TrafficEvent::Connected(over) => {
                self.last_contact = Some((over.peer, ContactOutcome::Answered(at, Reply::Ok)))
            }
            TrafficEvent::ConnectFailed(peer, ConnectFailure::Refused) => {
                // A refusal within the shard is a failed attempt.
                let is_attempt = state
                    .plan
                    .node_at(peer)
                    .is_some_and(|node| state.node(node).shard == self.requests.shard);
                self.last_contact = (!is_attempt).then_some((peer, ContactOutcome::Refused));
            }
            TrafficEvent::Sent(over, Some(command)) if command.shard == shard => {
                self.is_lookup_unused = false;
                self.peers.insert(command.number, over.peer);
                self.dialled_at = over.dialled_at;
                self.last_contact = None;
            }
            TrafficEvent::Replied {
                over,
                command,
                reply,
                ..
            } => {
                if command.is_none_or(|command| {
                    command.shard == shard && matches!(reply, Reply::Redirect(_))
                }) {
                    self.last_contact = Some((over.peer, ContactOutcome::Answered(at, reply)));
                }
            }
            TrafficEvent::Ended(command, outcome) if command.shard == shard => {
                let peer = self.peers.remove(&command.number);
                self.last_outcome = Some(outcome);
                self.last_contact = None;
                if outcome == CommandOutcome::Served {
                    self.last_success = peer.map(|peer| (peer, at));
                    if command.kind == self.requests.kind {
                        self.last_server = peer;
                    }
                }
            }
            TrafficEvent::Sent(..) => self.last_contact = None,
            TrafficEvent::ConnectFailed(..) | TrafficEvent::Closed(_) | TrafficEvent::Ended(..) => {
            }
        }
    }
}
