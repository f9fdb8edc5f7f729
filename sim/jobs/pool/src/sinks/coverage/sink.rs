//! Computes the fault-search coverage of one run from its trace events.

use std::sync::Arc;

use rebound_engine::Time;
use rebound_net::{ConnId, TcpEvent};
use rebound_sim::results::Cause;
use rebound_sim::scenario::{HostRole, Plan, Trigger, TriggerMessage};
use rebound_sim::trace::{Event, OutgoingMessage, Record, ServerCoverage, Sink, TraceLevel};
use rebound_sim::valkey::{
    BusKind, Command, CommandKind, Flags, Gate, GateVerdict, Message, Reply, Request, Role,
    ServerEvent,
};

use super::abstract_state::AbstractStateTracker;
use super::point::{
    CommandReadWriteKind, CommandRefusalKind, CoverageEventKind, CoverageMessage,
    InFlightMessageKind, ReceiverRole,
};
use super::{CoveragePointSet, RunCoverage};

pub struct CoverageSink<'p> {
    plan: &'p Plan,
    servers: AbstractStateTracker<'p>,
    in_flight: Vec<(ConnId, InFlightMessageKind)>,
    points: CoveragePointSet,
    real_servers: ServerCoverage,
    /// The time of the latest record. A message counts as in flight from the turn that sends it,
    /// although it leaves slightly later.
    now: Time,
}

impl<'p> CoverageSink<'p> {
    pub fn new(plan: &'p Arc<Plan>) -> CoverageSink<'p> {
        CoverageSink {
            plan,
            servers: AbstractStateTracker::new(plan),
            in_flight: Vec::new(),
            points: CoveragePointSet::default(),
            real_servers: ServerCoverage::default(),
            now: Time::ZERO,
        }
    }

    pub fn run_coverage(self) -> RunCoverage {
        RunCoverage {
            points: self.points,
            route: self.servers.route,
            servers: self.real_servers,
        }
    }

    #[inline]
    fn visit(&mut self, event_kind: CoverageEventKind) {
        let point = event_kind.point(self.servers.phase, self.servers.in_flight);
        self.points.insert(point);
    }

    /// Updates the abstract state after the set of messages in flight has changed.
    fn on_in_flight_changed(&mut self, at: Time, trigger: Option<Trigger>) {
        let most = self.in_flight.iter().map(|(_, what)| *what).max();
        self.servers.in_flight = most.unwrap_or_default();
        self.servers.start_scene_if_changed(at, trigger);
        self.visit(CoverageEventKind::Changed);
    }

    fn on_net_event(&mut self, at: Time, event: &TcpEvent<Message>) {
        match event {
            TcpEvent::Delivered {
                conn, to, message, ..
            } => {
                let receiver = match self.plan.names().role(*to) {
                    HostRole::Node(node) => match self.servers.role(node) {
                        Role::Primary => ReceiverRole::Primary,
                        Role::Replica => ReceiverRole::Replica,
                    },
                    HostRole::Client(_) | HostRole::Operator => ReceiverRole::Client,
                    HostRole::Sentinel(_) => ReceiverRole::Sentinel,
                };
                // The message still counts as in flight, because a fault at this instant would hit
                // it.
                self.visit(CoverageEventKind::Arrived(receiver, classify(message)));

                // `in_flight` holds only messages that are critical to a failover, such as votes.
                let mut in_transit = self.in_flight.iter();
                let is_delivered = |(carrier, what): &(_, _)| {
                    carrier == conn && Some(*what) == critical_class(message)
                };
                if let Some(index) = in_transit.position(is_delivered) {
                    self.in_flight.remove(index);
                    self.on_in_flight_changed(at, None);
                }
            }
            TcpEvent::Closed { conn, .. } => {
                if self.in_flight.iter().any(|(carrier, _)| carrier == conn) {
                    self.in_flight.retain(|(carrier, _)| carrier != conn);
                    self.on_in_flight_changed(at, None);
                }
            }
            TcpEvent::Dialled { .. }
            | TcpEvent::Connected { .. }
            | TcpEvent::ConnectFailed { .. } => {}
        }
    }
}

impl Sink for CoverageSink<'_> {
    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.real_servers.clone_from(coverage);
    }

    fn judged_causes(&mut self, causes: &[Cause]) {
        self.real_servers.judged_causes.extend(causes);
    }

    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn record(&mut self, record: &Record) {
        let at = record.at;
        self.now = at;
        match &record.event {
            Event::Client(..) => return,
            Event::Net(event) => return self.on_net_event(at, event),
            Event::Node(
                _,
                ServerEvent::Gate {
                    command,
                    verdict,
                    belief: status,
                    ..
                },
            ) => {
                let refusal = match verdict {
                    GateVerdict::Passed => None,
                    GateVerdict::Redirected(gate, _) => {
                        Some((*gate, CommandRefusalKind::Redirects))
                    }
                    GateVerdict::Forwarded { .. } => {
                        Some((Gate::StatedRule, CommandRefusalKind::Redirects))
                    }
                    GateVerdict::Postponed(gate) => Some((*gate, CommandRefusalKind::Postpones)),
                    GateVerdict::Rejected(gate, _) => Some((*gate, CommandRefusalKind::Rejects)),
                };
                return self.visit(CoverageEventKind::Decided(
                    status.role,
                    refusal,
                    read_write_kind(*command),
                ));
            }
            Event::Node(..) | Event::Sentinel { .. } => {}
            Event::Fault { kind, .. } => self.visit(CoverageEventKind::Began(*kind)),
        }

        self.servers.observe(record);
        self.visit(CoverageEventKind::Changed);
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        if let Some(what) = critical_class(&sending.message) {
            self.in_flight.push((sending.conn, what));
            let trigger = match self.plan.node_at(sending.from) {
                Some(node) if what == InFlightMessageKind::HandOver => {
                    Some(Trigger::Sends(node, TriggerMessage::PsyncFailover))
                }
                Some(_) | None => None,
            };
            self.on_in_flight_changed(self.now, trigger);
        }
    }
}

fn read_write_kind(command: CommandKind) -> CommandReadWriteKind {
    if command.flags().any(Flags::WRITE) {
        CommandReadWriteKind::Writes
    } else if command.flags().any(Flags::READ) {
        CommandReadWriteKind::Reads
    } else {
        CommandReadWriteKind::Otherwise
    }
}

/// Classifies a message that is critical to a failover while it is in flight.
fn critical_class(message: &Message) -> Option<InFlightMessageKind> {
    match classify(message) {
        CoverageMessage::HandOver => Some(InFlightMessageKind::HandOver),
        CoverageMessage::SyncReply => Some(InFlightMessageKind::SyncReply),
        CoverageMessage::Vote => Some(InFlightMessageKind::Vote),
        CoverageMessage::Snapshot => Some(InFlightMessageKind::Snapshot),
        CoverageMessage::Command
        | CoverageMessage::Request
        | CoverageMessage::ReplConf
        | CoverageMessage::Psync
        | CoverageMessage::Answer
        | CoverageMessage::Redirect
        | CoverageMessage::Error
        | CoverageMessage::Stream
        | CoverageMessage::Gossip
        | CoverageMessage::Failed
        | CoverageMessage::Update => None,
    }
}

fn classify(message: &Message) -> CoverageMessage {
    match message {
        Message::Request(request) => classify_request(request),
        Message::Reply { reply, .. } => classify_reply(reply),
        Message::Stream(_) | Message::Bytes { .. } => CoverageMessage::Stream,
        Message::Snapshot(_) => CoverageMessage::Snapshot,
        Message::Bus(message) => match message.kind {
            BusKind::Ping
            | BusKind::Pong
            | BusKind::Meet
            | BusKind::Publish
            | BusKind::PublishShard => CoverageMessage::Gossip,
            BusKind::FailoverAuthRequest
            | BusKind::FailoverAuthAck
            | BusKind::FailoverAuthNack
            | BusKind::MfStart => CoverageMessage::Vote,
            BusKind::Fail => CoverageMessage::Failed,
            BusKind::Update => CoverageMessage::Update,
        },
    }
}

fn classify_request(request: &Request) -> CoverageMessage {
    if let Command::Psync { failover, .. } = request.command {
        if failover {
            CoverageMessage::HandOver
        } else {
            CoverageMessage::Psync
        }
    } else if request.tag.number().is_some() {
        CoverageMessage::Command
    } else if request.command.kind() == CommandKind::ReplConf {
        CoverageMessage::ReplConf
    } else {
        CoverageMessage::Request
    }
}

fn classify_reply(reply: &Reply) -> CoverageMessage {
    if matches!(reply, Reply::Continue { .. } | Reply::FullResync { .. }) {
        CoverageMessage::SyncReply
    } else if reply.is_redirect() {
        CoverageMessage::Redirect
    } else if matches!(reply, Reply::Error(_)) {
        CoverageMessage::Error
    } else {
        CoverageMessage::Answer
    }
}
