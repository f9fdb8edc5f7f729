//! Records the events and the client states from which outages are explained.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::events::FailureKind;
use crate::events::{Annotation, ClientOutage, Event, Record, Sink, TraceLevel};
use rebound_client::{ClientEvent, ClientId, CommandOutcome, PendingCommandInfo, WaitReason};
use rebound_engine::{CompactSort, Time};
use rebound_net::{HostId, OutgoingMessage, TcpEvent};
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::sockets::is_handshake_message;
use rebound_server::valkey::{
    Addr, ErrorKind, Gate, HashSlot, Message, NodeId, RedirectKind, Reply, ServerEvent,
};

use super::node::closed_gate;
use super::refusals::Refusals;
use super::retransmissions::HandOverHistory;
use super::service::{Demand, ServiceHistory};
use super::traffic::{IssuedCommand, TrafficDecoder, TrafficEvent, observing_host};
use super::{ClientKnowledge, DeploymentState};

/// The most open commands of a client that are examined after one input.
const MAX_EXAMINED_COMMANDS: usize = 256;

/// The entries of a client that are kept from before its first outage.
const LEAD_ENTRIES: usize = 2_048;

/// The most entries of all clients together, which take about 250 MB.
const MAX_ENTRIES: usize = 3_000_000;

/// The records between two counts of those entries.
const COUNT_INTERVAL: u64 = 4_096;

/// The oldest open command of one kind for one shard.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct OpenCommand {
    pub(crate) kind: ReadOrWrite,
    pub(crate) shard: NodeId,
    pub(crate) wait_reason: WaitReason,
    /// The time since which it has had this `wait_reason`.
    pub(crate) waiting_since: Time,
    pub(crate) number: u32,
}

impl OpenCommand {
    /// Returns the address at which it waits.
    pub(crate) fn address(&self) -> Option<Addr> {
        match self.wait_reason {
            WaitReason::Reply(to)
            | WaitReason::Element(to)
            | WaitReason::Connection(to)
            | WaitReason::Turn(to)
            | WaitReason::Retry { to, .. }
            | WaitReason::Redial { to, .. } => Some(to),
            WaitReason::Redirect { .. } | WaitReason::Primary | WaitReason::Topology => None,
        }
    }
}

/// A change in the state of a watched client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientChange {
    /// Only modelled clients report their open commands.
    Open(Vec<OpenCommand>),
    Traffic(TrafficEvent),
    /// It has looked up a name.
    Lookup(Addr),
}

/// The history of a watched client.
#[derive(Default)]
pub(crate) struct ClientHistory {
    pub(crate) changes: Vec<(Time, ClientChange)>,
    /// The start of its first outage, and the end of its last one.
    period: (Time, Time),
    traffic: TrafficDecoder,
    /// The kind of its last error that the model does not have.
    pub(crate) other_errors: Option<FailureKind>,
    open: Vec<OpenCommand>,
}

impl ClientHistory {
    fn push(&mut self, at: Time, change: ClientChange) {
        // A busy client's send time lies ahead of the trace.
        let at = self.changes.last().map_or(at, |(last, _)| at.max(*last));

        // Before the watched period, only the latest changes are kept.
        if at < self.period.0 && self.changes.len() == 2 * LEAD_ENTRIES {
            // A client may rely on its last lookup for any length of time.
            let is_lookup = |(_, change): &(Time, _)| matches!(change, ClientChange::Lookup(_));
            let lookup = self.changes.drain(..LEAD_ENTRIES).rfind(is_lookup);
            if let Some((_, lookup)) = lookup {
                let oldest = self.changes[0].0;
                self.changes.insert(0, (oldest, lookup));
            }
        }

        if at <= self.period.1 {
            self.changes.push((at, change));
        }
    }
}

/// A sink for the second run.
pub struct OutageRecorder<'a> {
    pub(crate) plan: &'a Arc<Plan>,
    /// The events of servers, Sentinels and faults, and the news that reaches the watched clients.
    pub(crate) events: Vec<Record>,
    pub(crate) clients: BTreeMap<ClientId, ClientHistory>,
    pub(crate) refusals: Refusals,
    pub(crate) service: ServiceHistory,
    pub(crate) hand_overs: HandOverHistory,
    pub(crate) annotations: Vec<(Time, HostId, Annotation)>,
    /// By node: the gate that has stopped the last write of any client.
    write_gates: Vec<Option<Gate>>,
    /// By host and number: the last redirect of each open command.
    redirects: BTreeMap<(HostId, u32), RedirectKind>,
    /// The commands that have failed with a redirect, by its error code.
    pub redirect_errors: BTreeMap<String, u64>,
    records: u64,
    /// The time at which the clients' histories were full, if they were. They lack all later changes.
    pub(crate) full_at: Option<Time>,
}

/// A position in a recording.
pub(crate) struct RecordingCursor<'a> {
    pub(crate) state: DeploymentState,
    events: &'a [Record],
    annotations: &'a [(Time, HostId, Annotation)],
}

impl RecordingCursor<'_> {
    /// Applies the events and the annotations up to `now` in order. Returns whether there were any.
    pub(crate) fn advance(&mut self, now: Time) -> bool {
        let before = self.events.len() + self.annotations.len();
        loop {
            let event = self.events.first().filter(|record| record.at <= now);
            if let [(at, host, annotation), later @ ..] = self.annotations
                && *at <= event.map_or(now, |record| record.at)
            {
                self.state.annotate(*at, *host, annotation);
                self.annotations = later;
            } else if let Some(record) = event {
                self.state.observe(record);
                self.events = &self.events[1..];
            } else {
                return self.events.len() + self.annotations.len() < before;
            }
        }
    }
}

impl<'a> OutageRecorder<'a> {
    pub fn new<'o>(
        plan: &'a Arc<Plan>,
        outages: impl Iterator<Item = &'o ClientOutage>,
    ) -> OutageRecorder<'a> {
        let mut clients = BTreeMap::new();
        for outage in outages.map(ClientOutage::including_silence) {
            let history = clients.entry(outage.client).or_insert(ClientHistory {
                period: (outage.since, outage.until),
                ..ClientHistory::default()
            });
            let (since, until) = history.period;
            history.period = (since.min(outage.since), until.max(outage.until));
        }
        OutageRecorder {
            plan,
            events: Vec::new(),
            clients,
            refusals: Refusals::default(),
            service: ServiceHistory::new(plan),
            hand_overs: HandOverHistory::default(),
            annotations: Vec::new(),
            write_gates: vec![None; plan.nodes.len()],
            redirects: BTreeMap::new(),
            redirect_errors: BTreeMap::new(),
            records: 0,
            full_at: None,
        }
    }

    /// Watches every client for the whole run, so that its outages need no second run.
    pub fn of_all_clients(plan: &'a Arc<Plan>) -> OutageRecorder<'a> {
        let mut recorder = OutageRecorder::new(plan, std::iter::empty());
        for client in (0..plan.clients()).map(ClientId) {
            recorder.clients.entry(client).or_default().period = (Time::ZERO, Time::NEVER);
        }
        recorder
    }

    pub(crate) fn cursor(&self) -> RecordingCursor<'_> {
        RecordingCursor {
            state: DeploymentState::new(self.plan, self.plan.version),
            events: &self.events,
            annotations: &self.annotations,
        }
    }

    /// Records `event` as traffic of a watched client. Returns whether the state needs it too.
    fn record_net(&mut self, at: Time, event: TcpEvent<Message>) -> bool {
        let clients = self.plan.visit.as_ref();
        if let Some(history) = self.history_at(observing_host(&event))
            && let Some(mut event) = history.traffic.decode(at, &event)
        {
            // The trace does not show an error inside the reply to `EXEC`. A `Module` reply goes to
            // a real client, whose recording has the text.
            if let TrafficEvent::Replied {
                reply,
                command: Some(_),
                ..
            } = &mut event
                && let Reply::Module(call) = *reply
                && clients
                    .and_then(|clients| clients.reply(call))
                    .is_some_and(|text| text.starts_with("-NOSCRIPT"))
            {
                *reply = Reply::Error(ErrorKind::Other);
            }
            history.push(at, ClientChange::Traffic(event));
        }

        match event {
            TcpEvent::Delivered {
                from,
                to,
                message: Message::Reply { tag, reply },
                ..
            } => {
                if let (Some(number), Reply::Redirect(redirect)) = (tag.number(), reply) {
                    self.redirects.insert((to, number), redirect.kind);
                }
                // News is a reply that can name the primary: a Sentinel's, or a slot map.
                ClientKnowledge::is_news(self.plan.names().role(from), reply)
                    && self.history_at(to).is_some()
            }
            // A start script's dials of Sentinels can explain the role in which its node starts.
            TcpEvent::Dialled { from, to, .. } | TcpEvent::Connected { from, to, .. } => {
                self.plan.node_at(from).is_some() && self.plan.node_at(to).is_none()
            }
            TcpEvent::Delivered { .. }
            | TcpEvent::ConnectFailed { .. }
            | TcpEvent::Closed { .. } => false,
        }
    }

    /// Ends the clients' histories if they have grown too large, as they do in a busy loop.
    fn limit_histories(&mut self, now: Time) {
        let histories = self.clients.values();
        let entries: usize = histories.map(|history| history.changes.len()).sum();
        if entries < MAX_ENTRIES || self.full_at.is_some() {
            return;
        }

        self.full_at = Some(now);
        for history in self.clients.values_mut() {
            history.period.1 = history.period.1.min(now);
        }
    }

    fn history_at(&mut self, host: HostId) -> Option<&mut ClientHistory> {
        self.clients.get_mut(&self.plan.client_at(host)?)
    }

    /// Counts the redirects that reach any application as errors, and records the start and the end
    /// of a watched client's commands.
    fn record_client(&mut self, at: Time, client: ClientId, event: ClientEvent) {
        if let ClientEvent::Ended {
            command, outcome, ..
        } = event
            && let Some(kind) = self
                .redirects
                .remove(&(self.plan.client_host(client), command))
            && outcome == CommandOutcome::Redirect
        {
            *self
                .redirect_errors
                .entry(kind.code().to_owned())
                .or_default() += 1;
        }

        let Some(history) = self.clients.get_mut(&client) else {
            return;
        };
        if let ClientEvent::Issued {
            command,
            kind,
            keys,
            ..
        } = event
        {
            let cluster = self.plan.cluster.as_ref();
            let slot = cluster.and_then(|cluster| {
                if self.plan.is_external(client) {
                    self.plan.visit.as_ref()?.command_slot(client, command)
                } else {
                    Some(HashSlot::of_key(keys.key(0), cluster.keys_per_tag))
                }
            });
            let owner = slot.and_then(|slot| cluster?.initial_owner(slot));

            let issued = IssuedCommand {
                number: command,
                kind: ReadOrWrite::of(kind),
                shard: owner.unwrap_or(NodeId(0)),
                current_shard: slot.and_then(|slot| self.service.state.shard_of_slot(slot)),
                is_blocking: kind.is_blocking_pop(),
                demand: Demand::new(client, kind, owner),
                issued_at: at,
            };
            history.traffic.commands.insert(command, issued);
        } else if let ClientEvent::Ended {
            command, outcome, ..
        } = event
            && let Some(command) = history.traffic.commands.remove(&command)
        {
            // The trace lacks the text of an error that the model does not have.
            if outcome == CommandOutcome::Error(ErrorKind::Other)
                && let Some(clients) = &self.plan.visit
            {
                history.other_errors =
                    FailureKind::of(outcome, clients.command_error(client, command.number));
            }
            let ended = TrafficEvent::Ended(command, outcome);
            history.push(at, ClientChange::Traffic(ended));
        }
    }
}

impl Sink for OutageRecorder<'_> {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn sent(&mut self, sent: &OutgoingMessage<Message>) {
        if let Message::Request(request) = sent.message
            && let Some(history) = self.history_at(sent.from)
        {
            let event = history.traffic.decode_request(sent.conn, sent.to, request);
            history.push(sent.at, ClientChange::Traffic(event));
        } else if is_handshake_message(sent.message)
            && let Some(history) = self.history_at(sent.from)
        {
            let event = history.traffic.decode_handshake(sent.conn, sent.to);
            history.push(sent.at, ClientChange::Traffic(event));
        }
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        if let Annotation::PacketLost(loss) = *annotation {
            return self.hand_overs.on_loss(&self.service.state, loss);
        }

        self.service.annotate(at, host, annotation);
        if let Annotation::MigrateBlocks { since, .. } = *annotation {
            // An outage is explained in hindsight, so the wait counts from its start.
            let is_blocked = |id| self.service.state.node(id).migrate_target.is_some();
            if self.plan.node_at(host).is_some_and(is_blocked) {
                let index = self.annotations.partition_point(|(at, ..)| *at <= since);
                self.annotations
                    .insert(index, (since, host, annotation.clone()));
            }
        } else if host.0 < self.plan.servers() {
            self.refusals.annotate(at, host, annotation);
            if !matches!(
                annotation,
                Annotation::Complaint { .. }
                    | Annotation::RefusedConnection(_)
                    | Annotation::ErrorText(..)
            ) {
                self.annotations.push((at, host, annotation.clone()));
            }
        } else if let Some(history) = self.history_at(host)
            && let Annotation::Lookup(name, _) = annotation
        {
            history.push(at, ClientChange::Lookup(*name));
            self.annotations.push((at, host, annotation.clone()));
        }
    }

    fn record(&mut self, record: &Record) {
        self.records += 1;
        if self.records.is_multiple_of(COUNT_INTERVAL) {
            self.limit_histories(record.at);
        }

        self.refusals.observe(self.plan, record);
        self.service.observe(record);
        self.hand_overs.observe(&self.service.state, record);

        let is_kept = match record.event {
            Event::Net(event) => self.record_net(record.at, event),
            Event::Client(client, event) => {
                self.record_client(record.at, client, event);
                false
            }
            Event::Node(
                node,
                ServerEvent::Gate {
                    command, verdict, ..
                },
            ) => {
                // Some states of a node show only in its answers, so a record is kept if it changes
                // the gate, or test in `processCommand`, that stops writes.
                let last = &mut self.write_gates[usize::from(node.0)];
                let gate = closed_gate(verdict);
                ReadOrWrite::of(command) == ReadOrWrite::Write
                    && std::mem::replace(last, gate) != gate
            }
            Event::Node(node, ServerEvent::Released { .. } | ServerEvent::Role { .. }) => {
                self.write_gates[usize::from(node.0)] = None;
                true
            }
            Event::Node(_, ServerEvent::Repeated { .. } | ServerEvent::Published { .. }) => false,
            // The faults of unwatched clients are left out.
            Event::Fault { from, to, .. } => [from, to].iter().all(|host| {
                let client = self.plan.client_at(*host);
                client.is_none_or(|client| self.clients.contains_key(&client))
            }),
            Event::Node(..) | Event::Sentinel { .. } => true,
        };

        if is_kept {
            self.events.push(*record);
        }
    }

    fn open_commands(
        &mut self,
        at: Time,
        client: ClientId,
        commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
        let Some(history) = self.clients.get_mut(&client) else {
            return;
        };
        let mut commands: Vec<_> = commands.take(MAX_EXAMINED_COMMANDS).collect();
        commands.compact_sort_by_key(|pending| pending.command);

        // Only the oldest command of each kind and shard is kept.
        let mut open: Vec<OpenCommand> = Vec::new();
        for pending in commands {
            let kind = ReadOrWrite::of(pending.kind);
            let number = pending.command;
            let shard = history
                .traffic
                .commands
                .get(&number)
                .map_or(NodeId(0), |command| command.shard);
            if open
                .iter()
                .any(|older| older.kind == kind && older.shard == shard)
            {
                continue;
            }

            let waiting_since = match history.open.iter().find(|before| before.number == number) {
                Some(before) if before.wait_reason == pending.waits => before.waiting_since,
                Some(_) => at,
                // Older commands have hidden this one until now.
                None => pending.issued_at,
            };

            open.push(OpenCommand {
                kind,
                shard,
                wait_reason: pending.waits,
                waiting_since,
                number,
            });
        }

        if open != history.open {
            history.push(at, ClientChange::Open(open.clone()));
            history.open = open;
        }
    }
}
