//! The state of a run at any record, reconstructed from its trace: nodes, clients, open commands
//! and messages in flight.
//!
//! [`RunState`] adds the commands and messages, which only views need, to a [`DeploymentState`].

mod client;
mod cluster;
mod command;
mod network;
mod state;
#[cfg(test)]
mod tests;

pub use client::TrackedClientState;
pub use cluster::ClusterStateReport;
pub use command::{Hop, TrackedCommand};
use rebound_diagnosis::events::ErrorTexts;
use rebound_diagnosis::state::DeploymentState;
pub use rebound_diagnosis::state::{ReplicationRoleState, TrackedNodeState};
pub use state::{
    ActiveFaultReport, ClientStateReport, NodeStateReport, OpenCommandReport, RunStateReport,
};

pub(crate) use command::{CommandAttemptKind, MessageDelivery};
pub(crate) use network::{ConnectAttemptId, SentMessage, SentMessageId};

use std::sync::{Arc, OnceLock};

use crate::large_cluster::{is_routine_bus_event, is_routine_gossip};
use network::TrackedNetworkState;
use rebound_engine::{Duration, Time};
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::scenario::wire_evidence::HopRoute;
use rebound_sim::scenario::{DisplayNames, HostRole, Plan};
use rebound_sim::trace::{Event, FaultKind, OutgoingMessage, Record};
use rebound_sim::valkey::{
    Behaviour, CommandKind, GateVerdict, Message, NodeId, Reply, ServerEvent,
};

/// A command counts as stalled after this long without progress.
const STALLED: Duration = Duration::millis(100);

/// The state of a run after some prefix of its trace.
///
/// Pass every record to [`observe`](Self::observe), in order. Messages in flight are tracked only
/// by the builders in this crate, which also report each sending.
#[derive(Clone, Debug)]
pub struct RunState {
    plan: Arc<Plan>,
    /// Indexed by host, built on first use and shared between clones.
    host_names: Arc<OnceLock<Vec<[String; 2]>>>,
    version: &'static Behaviour,
    at: Time,
    records: u64,
    deployment: DeploymentState,
    clients: Vec<TrackedClientState>,
    pub(crate) network: TrackedNetworkState,
    pub(crate) error_texts: ErrorTexts,
    changed: Vec<ChangedHost>,
    pub(crate) links: LinksToEarlierRecords,
}

/// A host whose state the latest record changed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ChangedHost {
    /// A node.
    Node(NodeId),
    /// A client.
    Client(ClientId),
}

/// An application's command at a server's gates.
#[derive(Copy, Clone, Debug)]
pub(crate) struct CommandInAdmission {
    pub number: u32,
    pub hops: u32,
    pub ask: CommandAttemptKind,
}

/// Links from the latest record to earlier records. Reset for every record.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct LinksToEarlierRecords {
    /// For a gate decision about an application's command: that command.
    pub attempt: Option<CommandInAdmission>,
    /// For a delivery: the message, if its sending was observed.
    pub arrived_message: Option<SentMessageId>,
    /// For the start or end of a connection attempt: the attempt.
    pub dial: Option<ConnectAttemptId>,
    /// For a delivery or an established connection: `true` if its first packet was lost.
    pub is_retransmission: bool,
    /// For a closed connection or a dead process: the number of messages lost.
    lost_messages: usize,
    /// For a reply: the record number of the gate decision that produced it.
    pub decided_by: Option<u64>,
    /// For a hop: the delivery of its redirect.
    pub redirect: Option<MessageDelivery>,
    /// For the end of a command: its client and number, so that the next record can remove it.
    ended_command: Option<(ClientId, u32)>,
}

impl RunState {
    /// Returns the initial state of a run of `plan` under `version`.
    pub fn new(plan: &Arc<Plan>, version: &'static Behaviour) -> RunState {
        RunState {
            plan: plan.clone(),
            host_names: Arc::default(),
            version,
            at: Time::ZERO,
            records: 0,
            deployment: DeploymentState::new(plan, version),
            clients: (0..plan.clients())
                .map(|_| TrackedClientState::default())
                .collect(),

            network: TrackedNetworkState::default(),
            error_texts: ErrorTexts::default(),
            changed: Vec::new(),
            links: LinksToEarlierRecords::default(),
        }
    }

    /// Returns the time of the latest record.
    pub fn at(&self) -> Time {
        self.at
    }

    /// Returns the number of records observed.
    pub fn records(&self) -> u64 {
        self.records
    }

    /// Returns the hosts whose state the latest record changed, each at most once.
    pub fn changed(&self) -> &[ChangedHost] {
        &self.changed
    }

    /// Returns the names of the plan's hosts.
    pub fn names(&self) -> DisplayNames<'_> {
        self.plan.names()
    }

    /// Returns [`DisplayNames::host`] from a cache, without allocating.
    pub(crate) fn host_name(&self, host: HostId) -> &str {
        self.host_spellings(host)[0]
    }

    /// Like [`host_name`](Self::host_name), for a sentence.
    pub(crate) fn quoted_host(&self, host: HostId) -> &str {
        self.host_spellings(host)[1]
    }

    fn host_spellings(&self, host: HostId) -> [&str; 2] {
        let name =
            |host| [self.names(), self.names().quoted()].map(|names| names.host(HostId(host)));
        let all = || (0..self.plan.hosts()).map(name).collect();
        let name = self.host_names.get_or_init(all).get(host.0 as usize);
        name.map_or([DisplayNames::OPERATOR; 2], |[plain, quoted]| {
            [plain, quoted]
        })
    }

    /// Returns the plan being run.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// Returns a node's state. Panics if the plan has no such node.
    pub fn node(&self, node: NodeId) -> &TrackedNodeState {
        self.deployment.node(node)
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = (NodeId, &TrackedNodeState)> {
        self.deployment.nodes()
    }

    /// Returns a client's state. Panics if the plan has no such client.
    pub fn client(&self, client: ClientId) -> &TrackedClientState {
        &self.clients[client.0 as usize]
    }

    /// Returns all clients, in ID order.
    pub fn clients(&self) -> impl Iterator<Item = (ClientId, &TrackedClientState)> {
        (0..).map(ClientId).zip(&self.clients)
    }

    pub(crate) fn client_at(&self, host: HostId) -> Option<ClientId> {
        self.plan.client_at(host)
    }

    /// Returns the client's oldest command that has made no progress for [`STALLED`].
    pub(crate) fn oldest_stalled_command(&self, client: ClientId) -> Option<&TrackedCommand> {
        let since = self.at.0.checked_sub(STALLED.0)?;
        self.client(client).oldest_stalled_command(Time(since))
    }

    /// Returns the messages that are lost because of the latest record.
    pub(crate) fn lost(&self) -> &[SentMessage] {
        self.network.recently_lost(self.links.lost_messages)
    }

    /// Tracks a sent message. Returns its ID, and `false` if it is already known to be lost. The
    /// routine gossip of a large cluster is not tracked.
    pub(crate) fn on_sent(&mut self, sending: &OutgoingMessage) -> Option<(SentMessageId, bool)> {
        let is_tracked = !is_routine_gossip(&self.plan, &sending.message);
        is_tracked.then(|| self.network.send(sending))
    }

    /// Applies the run's next record.
    pub fn observe(&mut self, record: &Record) {
        self.at = record.at;
        self.records += 1;
        self.changed.clear();

        // A command is kept for the record that ends it, and forgotten with the next one.
        let before = std::mem::take(&mut self.links);
        if let Some((client, number)) = before.ended_command {
            self.clients[client.0 as usize].forget(number);
        }
        if is_routine_bus_event(&self.plan, &record.event) {
            return;
        }

        self.deployment.observe(record);
        match record.event {
            Event::Net(ref event) => self.on_net_event(event),
            Event::Node(
                node,
                ServerEvent::Gate {
                    peer,
                    number,
                    command,
                    verdict,
                    ..
                },
            ) => self.on_gate(peer, number, node, command, verdict),
            Event::Client(client, event) => self.on_client(client, event),
            Event::Fault { kind, from, to, .. } => self.on_fault(kind, (from, to)),
            Event::Node(..) | Event::Sentinel { .. } => {}
        }

        for index in 0..self.deployment.changed.len() {
            self.mark_changed(ChangedHost::Node(self.deployment.changed[index]));
        }
    }

    fn on_net_event(&mut self, event: &TcpEvent<Message>) {
        match *event {
            TcpEvent::Dialled { conn, from, to } => {
                self.links.dial = Some(self.network.dial(conn, from, to));
                if let Some(client) = self.client_mut_at(from) {
                    client.on_dial(to);
                    self.mark_client_changed(from);
                }
            }
            TcpEvent::Connected { conn, from, .. } => {
                self.links.is_retransmission = self.network.take_lost_handshake(conn);
                if let Some(connection) = self.network.connect(conn, from) {
                    self.links.dial = Some(connection.dial);
                    if let Some(client) = self.client_mut_at(from) {
                        client.on_connect(connection.to);
                    }
                }
                self.mark_client_changed(from);
            }
            TcpEvent::ConnectFailed { from, to, .. } => {
                if let Some(connection) = self.network.fail(from, to) {
                    self.links.dial = Some(connection.dial);
                    if let Some(client) = self.client_mut_at(from) {
                        client.on_disconnect(connection);
                    }
                }
                self.mark_client_changed(from);
            }
            TcpEvent::Closed { conn, from, to, .. } => self.on_closed(conn, from, to),
            TcpEvent::Delivered {
                conn,
                from,
                to,
                message,
                sent_at,
            } => {
                self.links.is_retransmission = self.network.take_lost_segment(conn, from, sent_at);
                self.on_delivered(conn, (from, to), message);
            }
        }
    }

    fn on_closed(&mut self, conn: ConnId, from: HostId, to: HostId) {
        let (connection, lost) = self.network.close(conn, (from, to));
        self.links.lost_messages = lost;
        // The connection counts as closed at both ends as soon as one end notices.
        for (end, other) in [(from, to), (to, from)] {
            let other_node = self.plan.node_at(other);
            if let Some(client) = self.client_mut_at(end) {
                if let Some(connection) = connection {
                    client.on_disconnect(connection);
                }
                if let Some(node) = other_node {
                    client.cut_off(node);
                }
                self.mark_client_changed(end);
            }
        }
    }

    /// Takes a message out of flight, and links a reply to the command that it answers.
    fn on_delivered(&mut self, conn: ConnId, (from, to): (HostId, HostId), message: Message) {
        let flight = self.network.take_oldest_in_flight(conn, from);
        debug_assert!(
            flight.is_none_or(|flight| flight.sending.message == message),
            "messages of one sender arrive in the order of sending"
        );
        self.links.arrived_message = flight.map(|flight| flight.id);

        let Message::Reply { reply, .. } = message else {
            return;
        };
        let arrival = MessageDelivery {
            record: self.records,
            flight: self.links.arrived_message,
        };

        if let Some(node) = self.plan.node_at(from)
            && let Some(number) = message.number()
            && let Some(client) = self.client_mut_at(to)
            && let Some(command) = client.command_mut(number)
        {
            let decided_by = command.on_reply(node);
            if let Reply::Redirect(_) = reply {
                command.redirect = Some(arrival);
            }
            self.links.decided_by = decided_by;
        }
    }

    fn on_gate(
        &mut self,
        peer: HostId,
        number: Option<u32>,
        node: NodeId,
        kind: CommandKind,
        verdict: GateVerdict,
    ) {
        let now = (self.at, self.records);
        if let Some(client) = self.client_mut_at(peer)
            && let Some(number) = number
            && let Some(command) = client.command_mut(number)
        {
            let ask = command.on_gate(now, node, kind, verdict);
            self.links.attempt = Some(CommandInAdmission {
                number,
                hops: command.hops,
                ask,
            });
        }
        self.mark_client_changed(peer);
    }

    fn on_client(&mut self, client: ClientId, event: ClientEvent) {
        let at = self.at;
        let tracked = &mut self.clients[client.0 as usize];
        match event {
            ClientEvent::Issued { command, kind, .. } => tracked.on_issue(command, kind, at),
            ClientEvent::Hop {
                command,
                from,
                to,
                hops,
                bounce,
                ..
            } => {
                tracked.on_hop(bounce);
                let is_diverted = is_diverted(&self.plan, client, command, hops);
                self.links.redirect = tracked.command_mut(command).and_then(|command| {
                    let redirect = command.on_hop(at, (from, to), hops, bounce);
                    if is_diverted {
                        command.on_diverted(from, to);
                    }
                    redirect
                });
            }
            ClientEvent::Ignored { command, from, .. } => {
                if let Some(command) = tracked.command_mut(command) {
                    command.on_ignored_redirect(at, from);
                }
            }
            ClientEvent::Ended {
                command, outcome, ..
            } => {
                tracked.on_end(command, outcome);
                self.links.ended_command = Some((client, command));
            }
            ClientEvent::Element { .. }
            | ClientEvent::Heard { .. }
            | ClientEvent::SubscriptionLost { .. } => return,
        }
        self.mark_changed(ChangedHost::Client(client));
    }

    fn on_fault(&mut self, kind: FaultKind, (from, to): (HostId, HostId)) {
        if from == to {
            if matches!(kind, FaultKind::Crash | FaultKind::HostDown) {
                self.links.lost_messages = self.network.lose_all_to(from);
            }
            return;
        }
        for host in [from, to] {
            match self.names().role(host) {
                HostRole::Client(client) => self.mark_changed(ChangedHost::Client(client)),
                HostRole::Node(node) => self.mark_changed(ChangedHost::Node(node)),
                HostRole::Operator | HostRole::Sentinel(_) => {}
            }
        }
    }

    fn client_mut_at(&mut self, host: HostId) -> Option<&mut TrackedClientState> {
        let client = self.client_at(host)?;
        self.clients.get_mut(client.0 as usize)
    }

    fn mark_client_changed(&mut self, host: HostId) {
        if let Some(client) = self.client_at(host) {
            self.mark_changed(ChangedHost::Client(client));
        }
    }

    fn mark_changed(&mut self, changed: ChangedHost) {
        if !self.changed.contains(&changed) {
            self.changed.push(changed);
        }
    }
}

/// Returns whether a real client did not follow the redirect with this number, counting from one.
pub(crate) fn is_diverted(plan: &Plan, client: ClientId, command: u32, number: u32) -> bool {
    let observed = plan.observed_hops(client, command).get(number as usize - 1);
    observed.is_some_and(|hop| hop.route != HopRoute::Followed)
}
