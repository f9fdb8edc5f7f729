//! Plays the trace of an [`ObservedRun`] to the checks and to a sink.
//!
//! The trace was written when each program was one client. Playback attributes each connection and
//! request to the client and the command that the observer has found, and merges their records in.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::ops::Range;
use std::sync::Arc;

use rebound_client::{ClientId, ConnSlot, PendingCommandInfo};
use rebound_engine::Time;
use rebound_net::{ConnId, HostId, LostPacket, PacketLoss, TcpEvent};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    ErrorKind, ExternalRequestId, Message, NodeId, Reply, Request, RequestTag, ServerEvent,
};

use super::recorder::TraceRecorder;
use crate::check::observed::{ObservedCommands, ObservedRun};
use crate::trace::{
    Annotation, Event, OutgoingMessage, Record, ServerCoverage, Sink, SinkWithTraceLevel,
};

/// Resets `recorder`, and passes the whole run to it and to `sink`.
pub(super) fn play<'a>(
    plan: &'a Arc<Plan>,
    observed: &'a ObservedRun,
    recorder: &'a mut TraceRecorder,
    sink: &'a mut dyn Sink,
) {
    recorder.reset(plan);
    recorder.counters.repeated_writes = observed.unrecorded_duplicates;
    let checks = &mut recorder.checks;
    checks.findings = observed.run.findings.clone();
    checks.set_kept_findings(sink.findings());
    for (id, node) in (0..).map(NodeId).zip(&observed.run.nodes) {
        checks.inspected_state_mut(id).clone_from(&node.inspection);
    }
    let mut playback = TracePlayback {
        plan,
        first_machine: plan.client_host(ClientId(plan.modelled_clients())),
        commands: &*observed.commands,
        command_records: observed.commands.records().peekable(),
        announced_owner: None,
        owners: BTreeMap::new(),
        recorder,
        sink: SinkWithTraceLevel::new(sink),
    };
    observed.run.play(&mut playback);
    playback.merge_while(|_| true);
}

struct TracePlayback<'a> {
    plan: &'a Plan,
    /// The host of the first program, or of all clients of `serve`.
    first_machine: HostId,
    commands: &'a dyn ObservedCommands,
    command_records: Peekable<Box<dyn Iterator<Item = Record> + 'a>>,
    /// The owner of the connection that the next record is about.
    announced_owner: Option<HostId>,
    owners: BTreeMap<ConnId, HostId>,
    recorder: &'a mut TraceRecorder,
    sink: SinkWithTraceLevel<'a>,
}

impl TracePlayback<'_> {
    fn merge_while(&mut self, is_due: impl Fn(Time) -> bool) {
        while let Some(record) = self.command_records.next_if(|record| is_due(record.at)) {
            self.recorder
                .record(&mut self.sink, record.at, &record.event);
        }
    }

    /// Merges the records that precede an action of `actor`. Within one instant, a client's commands
    /// follow its input and precede its output.
    fn advance(&mut self, now: Time, actor: Option<HostId>) {
        let is_output = actor >= Some(self.first_machine);
        self.merge_while(|at| at < now || (at == now && is_output));
    }

    /// Returns the hosts that a host of the execution has become.
    fn hosts_of(&self, host: HostId) -> Range<u32> {
        let Some(machine) = host.0.checked_sub(self.first_machine.0) else {
            return host.0..host.0 + 1;
        };
        if self.plan.programs().is_none() {
            return host.0..self.plan.hosts();
        }
        let first = |program: u32| self.plan.first_client_of_program(program as usize);
        self.plan.client_host(first(machine)).0..self.plan.client_host(first(machine + 1)).0
    }

    fn first_host_of(&self, host: HostId) -> HostId {
        HostId(self.hosts_of(host).start)
    }

    /// Replaces a machine at either end of a connection with the connection's owner. Returns true
    /// if there was one.
    fn attribute(&self, owner: impl Fn() -> Option<HostId>, ends: [&mut HostId; 2]) -> bool {
        let mut is_external = false;
        for end in ends.into_iter().filter(|end| **end >= self.first_machine) {
            *end = owner().unwrap_or_else(|| self.first_host_of(*end));
            is_external = true;
        }
        is_external
    }

    fn attribute_message(&self, conn: ConnId, ends: [&mut HostId; 2], message: &mut Message) {
        if self.attribute(|| self.owners.get(&conn).copied(), ends)
            && let Message::Request(Request { tag, .. }) | Message::Reply { tag, .. } = message
            && let Some(request) = tag.part_of()
        {
            let (_, number) = self.commands.origin(ExternalRequestId(request));
            *tag = number.map_or(RequestTag::own(0), RequestTag::command);
        }
    }

    /// Tells the sink the text that a real client got, if `message` is an error for one.
    fn announce_error(&mut self, at: Time, [from, to]: [HostId; 2], message: Message) {
        if let Message::Reply { tag, reply } = message
            && to >= self.first_machine
            && let Some((clients, request)) = self.plan.visit.as_ref().zip(tag.part_of())
            && let Some(text) = clients.reply(ExternalRequestId(request))
            && text.starts_with('-')
        {
            let is_translated = matches!(reply, Reply::Error(_) | Reply::Redirect(_));
            let reply = if is_translated {
                reply
            } else {
                Reply::Error(ErrorKind::Other)
            };
            let annotation = Annotation::ErrorText(reply, text.to_owned());
            self.sink.inner.annotate(at, from, &annotation);
        }
    }

    fn attribute_tcp(&mut self, event: &mut TcpEvent<Message>) {
        let announced = self.announced_owner.take();
        match event {
            TcpEvent::Dialled { conn, from, to } => {
                self.owners.extend(announced.map(|owner| (*conn, owner)));
                self.attribute(|| announced, [from, to]);
            }
            TcpEvent::ConnectFailed { from, to, .. } => {
                self.attribute(|| announced, [from, to]);
            }
            TcpEvent::Connected { conn, from, to } | TcpEvent::Closed { conn, from, to, .. } => {
                self.attribute(|| self.owners.get(conn).copied(), [from, to]);
            }
            TcpEvent::Delivered {
                conn,
                from,
                to,
                message,
                ..
            } => {
                self.attribute_message(*conn, [from, to], message);
            }
        }
    }

    fn play_loss(&mut self, mut loss: PacketLoss<Message>) {
        // A loss must not change the order of the records, so it counts as no client's output.
        self.advance(loss.logged_at, None);
        let ends = [&mut loss.from, &mut loss.to];
        if let LostPacket::Message(message) = &mut loss.packet {
            self.attribute_message(loss.conn, ends, message);
        } else {
            self.attribute(|| self.owners.get(&loss.conn).copied(), ends);
        }
        self.sink
            .inner
            .annotate(loss.logged_at, loss.from, &Annotation::PacketLost(loss));
    }

    fn pass_annotation(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.sink.inner.annotate(at, host, annotation);
        self.recorder.checks.annotate(at, host, annotation);
    }

    fn attribute_server_event(&self, event: &mut ServerEvent) {
        if let ServerEvent::Gate { peer, number, .. } = event
            && *peer >= self.first_machine
            && let Some(request) = *number
        {
            let (client, command) = self.commands.origin(ExternalRequestId(request));
            (*peer, *number) = (self.plan.client_host(client), command);
        } else if let ServerEvent::Gate { peer, .. } | ServerEvent::Published { peer, .. } = event {
            *peer = self.first_host_of(*peer);
        }
    }
}

impl Sink for TracePlayback<'_> {
    fn record(&mut self, record: &Record) {
        let Record { at, mut event } = *record;
        if let Event::Net(TcpEvent::Dialled { from, .. }) = event {
            self.advance(at, Some(from));
        } else {
            self.advance(at, None);
        }
        if let Event::Net(TcpEvent::Delivered {
            from, to, message, ..
        }) = event
        {
            self.announce_error(at, [from, to], message);
        }
        match &mut event {
            Event::Net(event) => self.attribute_tcp(event),
            Event::Node(_, event) => self.attribute_server_event(event),
            &mut Event::Fault { kind, of, from, to } => {
                let to = self.first_host_of(to);
                for from in self.hosts_of(from).map(HostId) {
                    self.recorder
                        .record(&mut self.sink, at, &Event::Fault { kind, of, from, to });
                }
                return;
            }
            Event::Client(..) | Event::Sentinel { .. } => {}
        }
        self.recorder.record(&mut self.sink, at, &event);
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        // A server's message may leave later than the records that follow it.
        if sending.from >= self.first_machine {
            self.advance(sending.at, Some(sending.from));
        }
        if self.sink.wants_sendings() {
            self.announce_error(sending.at, [sending.from, sending.to], sending.message);
            let mut sending = *sending;
            let ends = [&mut sending.from, &mut sending.to];
            self.attribute_message(sending.conn, ends, &mut sending.message);
            self.sink.inner.sent(&sending);
        }
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.advance(at, Some(host));
        self.sink.log(at, self.first_host_of(host), line);
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        if let Annotation::PacketLost(loss) = *annotation {
            return self.play_loss(loss);
        }

        self.advance(at, Some(host));
        if let Annotation::RefusedConnection(machine) = *annotation {
            // The node would have refused any client of the machine.
            for peer in self.hosts_of(machine).map(HostId) {
                self.pass_annotation(at, host, &Annotation::RefusedConnection(peer));
            }
        } else {
            // A machine's resolver serves all of its clients.
            for host in self.hosts_of(host).map(HostId) {
                self.pass_annotation(at, host, annotation);
            }
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.advance(at, None);
        self.sink.inner.step(at, index);
    }

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.sink.inner.server_coverage(coverage);
    }

    fn open_commands(
        &mut self,
        at: Time,
        client: ClientId,
        commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
        if self.sink.wants_records() {
            self.sink.inner.open_commands(at, client, commands);
        }
    }

    fn external_connection(&mut self, slot: ConnSlot) {
        self.announced_owner = Some(self.plan.client_host(self.commands.owner(slot)));
    }
}
