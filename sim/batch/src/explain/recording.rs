//! Records the events and the client states from which outages are explained.

use std::collections::BTreeMap;

use rebound_engine::{CompactSort, Time};
use rebound_net::{HostId, OutgoingMessage};
use rebound_sim::client::{ClientEvent, ClientId, PendingCommandInfo, WaitReason};
use rebound_sim::dns::DnsAnswer;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Annotation, ClientOutage, Event, Record, Sink, TraceLevel};
use rebound_sim::valkey::{Addr, Gate, GateVerdict, HashSlot, Message, NodeId, ServerEvent};

use super::refusals::Refusals;
use super::traffic::{IssuedCommand, TrafficDecoder, TrafficEvent, observing_host};

/// The most open commands of a client that are examined after one input.
const MAX_EXAMINED_COMMANDS: usize = 256;

/// The entries of a client that are kept from before its first outage.
const LEAD_ENTRIES: usize = 2_048;

/// The oldest open command of one kind for one shard.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct OpenCommand {
    pub(super) kind: ReadOrWrite,
    pub(super) shard: NodeId,
    pub(super) wait_reason: WaitReason,
    /// The time since which it has had this `wait_reason`.
    pub(super) waiting_since: Time,
    pub(super) number: u32,
}

impl OpenCommand {
    /// Returns the address at which it waits.
    pub(super) fn address(&self) -> Option<Addr> {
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
pub(super) enum ClientChange {
    /// Only modelled clients report their open commands.
    Open(Vec<OpenCommand>),
    Traffic(TrafficEvent),
    /// It has looked up a name, and has had this answer or none.
    Lookup(Addr, Option<DnsAnswer>),
}

/// The history of a watched client.
#[derive(Default)]
pub(super) struct ClientHistory {
    pub(super) changes: Vec<(Time, ClientChange)>,
    /// The start of its first outage, and the end of its last one.
    period: (Time, Time),
    traffic: TrafficDecoder,
    open: Vec<OpenCommand>,
}

impl ClientHistory {
    fn push(&mut self, at: Time, change: ClientChange) {
        // A busy client's send time lies ahead of the trace.
        let at = self.changes.last().map_or(at, |(last, _)| at.max(*last));
        if at < self.period.0 && self.changes.len() == 2 * LEAD_ENTRIES {
            self.changes.drain(..LEAD_ENTRIES);
        }
        if at <= self.period.1 {
            self.changes.push((at, change));
        }
    }
}

/// A sink for the second run.
pub(super) struct OutageRecorder<'a> {
    plan: &'a Plan,
    /// The events of servers, Sentinels and faults.
    pub(super) events: Vec<Record>,
    pub(super) clients: BTreeMap<ClientId, ClientHistory>,
    pub(super) refusals: Refusals,
    pub(super) annotations: Vec<(Time, HostId, Annotation)>,
    /// By node: the gate that has stopped the last write of any client.
    write_gates: Vec<Option<Gate>>,
}

impl<'a> OutageRecorder<'a> {
    pub(super) fn new<'o>(
        plan: &'a Plan,
        outages: impl Iterator<Item = &'o ClientOutage>,
    ) -> OutageRecorder<'a> {
        let mut clients = BTreeMap::new();
        for outage in outages {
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
            annotations: Vec::new(),
            write_gates: vec![None; plan.nodes.len()],
        }
    }

    fn history_at(&mut self, host: HostId) -> Option<&mut ClientHistory> {
        self.clients.get_mut(&self.plan.client_at(host)?)
    }

    fn record_client(&mut self, at: Time, client: ClientId, event: ClientEvent) {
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
            let owner = cluster.and_then(|cluster| {
                let slot = if self.plan.is_external(client) {
                    self.plan.visit.as_ref()?.command_slot(client, command)?
                } else {
                    HashSlot::of_key(keys.key(0), cluster.keys_per_tag)
                };
                cluster.initial_owner(slot)
            });
            let issued = IssuedCommand {
                number: command,
                kind: ReadOrWrite::of(kind),
                shard: owner.unwrap_or(NodeId(0)),
                is_blocking: kind.is_blocking_pop(),
                issued_at: at,
            };
            history.traffic.commands.insert(command, issued);
        } else if let ClientEvent::Ended {
            command, outcome, ..
        } = event
            && let Some(command) = history.traffic.commands.remove(&command)
        {
            history.push(
                at,
                ClientChange::Traffic(TrafficEvent::Ended(command, outcome)),
            );
        }
    }
}

/// Returns the gate that has postponed or rejected a command.
pub(super) fn closed_gate(verdict: GateVerdict) -> Option<Gate> {
    match verdict {
        GateVerdict::Postponed(gate) | GateVerdict::Rejected(gate, _) => Some(gate),
        GateVerdict::Passed | GateVerdict::Redirected(..) => None,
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
        }
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        if host.0 < self.plan.servers() {
            self.refusals.annotate(at, host, annotation);
            if !matches!(annotation, Annotation::Complaint { .. }) {
                self.annotations.push((at, host, annotation.clone()));
            }
        } else if let (Some(history), Annotation::Lookup(name, answer)) =
            (self.history_at(host), annotation)
        {
            history.push(at, ClientChange::Lookup(*name, answer.clone()));
        }
    }

    fn record(&mut self, record: &Record) {
        self.refusals.observe(self.plan, record);
        let is_kept = match record.event {
            Event::Net(event) => {
                if let Some(history) = self.history_at(observing_host(&event))
                    && let Some(event) = history.traffic.decode(record.at, &event)
                {
                    history.push(record.at, ClientChange::Traffic(event));
                }
                false
            }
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
                // Some states of a node show only in its answers.
                let (last, gate) = (
                    &mut self.write_gates[usize::from(node.0)],
                    closed_gate(verdict),
                );
                ReadOrWrite::of(command) == ReadOrWrite::Write
                    && std::mem::replace(last, gate) != gate
            }
            Event::Node(node, ServerEvent::Released { .. } | ServerEvent::Role { .. }) => {
                self.write_gates[usize::from(node.0)] = None;
                true
            }
            Event::Node(_, ServerEvent::Repeated { .. } | ServerEvent::Published { .. }) => false,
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
        let mut open: Vec<OpenCommand> = Vec::new();
        for pending in commands {
            let (kind, number) = (ReadOrWrite::of(pending.kind), pending.command);
            let shard = history
                .traffic
                .commands
                .get(&number)
                .map_or(NodeId(0), |command| command.shard);
            if open.iter().any(|it| (it.kind, it.shard) == (kind, shard)) {
                continue;
            }
            let mut before = history.open.iter();
            let waiting_since = match before.find(|it| it.number == number) {
                Some(it) if it.wait_reason == pending.waits => it.waiting_since,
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
