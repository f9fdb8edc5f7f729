//! The sink that collects the traffic of a modelled client, from one of its commands on.

use std::collections::BTreeMap;

use rebound_diagnosis::events::ErrorTexts;
use rebound_engine::Time;
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, DialOutcome, WireLog, WireRequest,
};
use rebound_sim::trace::{Annotation, Event, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_sim::valkey::{CommandKind, Message, RequestTag, ServerEvent};

use crate::format::Describe;
use crate::operator_log::OperatorCommandTracker;

/// The log ends after this many entries, which bounds the memory of a long run.
const MAX_ENTRIES: usize = 200_000;

/// A sink for the [`WireLog`] whose subject is one command.
pub struct ModelledWireRecorder<'a> {
    pub log: WireLog,
    plan: &'a Plan,
    client: ClientId,
    command: u32,
    /// The kind of the command, once it has been issued.
    issued: Option<CommandKind>,
    operator: OperatorCommandTracker,
    errors: ErrorTexts,
    dials: u32,
    connections: BTreeMap<ConnId, RecordedConnection>,
}

#[derive(Default)]
struct RecordedConnection {
    number: u32,
    /// Each request without a reply, with its entry in the log and its place in that.
    unanswered: Vec<(RequestTag, usize, usize)>,
}

impl<'a> ModelledWireRecorder<'a> {
    pub fn new(plan: &'a Plan, client: ClientId, command: u32) -> ModelledWireRecorder<'a> {
        ModelledWireRecorder {
            log: WireLog::default(),
            plan,
            client,
            command,
            issued: None,
            operator: OperatorCommandTracker::default(),
            errors: ErrorTexts::default(),
            dials: 0,
            connections: BTreeMap::new(),
        }
    }

    fn is_recording(&self) -> bool {
        self.issued.is_some() && self.log.entries.len() < MAX_ENTRIES
    }

    fn push(&mut self, at: Time, server: HostId, conn: Option<ConnId>, event: ConnectionEvent) {
        // The trace does not say which dial has failed.
        let known = conn.and_then(|conn| self.connections.get(&conn));
        let number = known.map_or(self.dials.saturating_sub(1), |known| known.number);
        if self.is_recording() {
            let server = self.plan.names().host(server);
            self.log.push(at, server, number, event);
        }
    }

    fn on_delivery(&mut self, at: Time, conn: ConnId, message: Message) -> Option<()> {
        let Message::Reply { tag, reply } = message else {
            return None;
        };
        let unanswered = &mut self.connections.get_mut(&conn)?.unanswered;
        let oldest = unanswered.iter().position(|(own, ..)| *own == tag)?;
        let (_, index, place) = unanswered.remove(oldest);

        let entry = &mut self.log.entries[index];
        if let ConnectionEvent::Requests { quoted, .. } = &mut entry.event {
            quoted[place].reply = Some(reply.quote(self.plan.names(), &self.errors));
            quoted[place].waited_ns = at.0.saturating_sub(entry.at_ns);
        }
        Some(())
    }
}

impl Sink for ModelledWireRecorder<'_> {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn annotate(&mut self, _: Time, _: HostId, annotation: &Annotation) {
        self.errors.observe(annotation);
    }

    fn step(&mut self, _: Time, index: usize) {
        self.operator.on_step(self.plan, index);
    }

    fn sent(&mut self, sent: &OutgoingMessage) {
        let Message::Request(request) = sent.message else {
            return;
        };
        if !self.is_recording() || sent.from != self.plan.client_host(self.client) {
            return;
        }

        let names = self.plan.names();
        let kind = request.command.kind();
        let is_subject = request.tag.number() == Some(self.command);

        // Findings and stories know the command by its number, and its key is only another number.
        let words = if is_subject && self.issued == Some(kind) {
            format!("{} #{}", kind.name(), self.command)
        } else {
            request.command.describe(names)
        };
        let logged = WireRequest {
            request: words,
            has_key: request.command.key().is_some(),
            may_block: kind.is_blocking_pop(),
            is_subject,
            ..WireRequest::default()
        };
        let connection = self.connections.entry(sent.conn).or_default();
        let server = names.host(sent.to);
        let log = &mut self.log;
        let index = log.push_request(sent.at, server, connection.number, logged);
        let place = log.entries[index].requests().len() - 1;
        connection.unanswered.push((request.tag, index, place));
    }

    fn record(&mut self, &Record { at, event }: &Record) {
        if self.is_recording() {
            self.log.ends_at = at;
        }
        if let Event::Client(client, ClientEvent::Issued { command, kind, .. }) = event
            && client == self.client
            && command == self.command
        {
            self.issued = Some(kind);
        }
        if let Event::Node(node, ServerEvent::Operator { command, reply, .. }) = event {
            let request = self
                .operator
                .on_reply(self.plan, &self.errors, at, node, command, reply);
            self.log.operator_requests.push(request);
        }
        let Event::Net(event) = event else { return };

        let own = self.plan.client_host(self.client);
        match event {
            TcpEvent::Dialled { conn, from, .. } if from == own => {
                self.connections.entry(conn).or_default().number = self.dials;
                self.dials += 1;
            }
            TcpEvent::Connected { conn, from, to } if from == own => {
                let dial = ConnectionEvent::Dial(DialOutcome::Connected);
                self.push(at, to, Some(conn), dial);
            }
            TcpEvent::ConnectFailed { from, to, why } if from == own => {
                self.push(at, to, None, ConnectionEvent::Dial(why.into()));
            }
            TcpEvent::Closed { conn, from, to, .. } if to == own => {
                let close = ConnectionEvent::Close(ClosingEnd::Server);
                self.push(at, from, Some(conn), close);
            }
            TcpEvent::Delivered {
                conn, to, message, ..
            } if to == own => {
                self.on_delivery(at, conn, message);
            }
            TcpEvent::Dialled { .. }
            | TcpEvent::Connected { .. }
            | TcpEvent::ConnectFailed { .. }
            | TcpEvent::Closed { .. }
            | TcpEvent::Delivered { .. } => {}
        }
    }
}
