//! Connects real clients to the simulated network and servers.
//!
//! It turns session steps into simulated dials and requests, and simulated replies into bytes. It
//! does no I/O and reads no clock.

mod evidence;
mod execution;
mod relay;
mod replay;
mod replies;

pub(crate) use replay::{ClientRecordingReplayer, RecordedSteps, ReplayClientIo};

use std::collections::BTreeMap;
use std::sync::LazyLock;

use rebound_engine::{Duration, Time};
use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::client::{ClientId, ConnSlot, Effect, Input};
use rebound_sim::scenario::external_clients::{
    Effects, ExternalClients, RealReply, ReplyingRealServer,
};
use rebound_sim::scenario::programs::{ProgramEvent, ProgramInput};
use rebound_sim::scenario::wire_evidence::PossibleWrite;
use rebound_sim::sentinel::SentinelInfo;
use rebound_sim::trace::Sink;
use rebound_sim::valkey::{
    Addr, Command, CommandKind, ExternalRequestId, Request, RequestTag, WriteId,
};
use rebound_sim::world::ScenarioRunner;
use xxhash_rust::xxh3::Xxh3;

use self::execution::InFlightReplyContent;
use self::relay::RealServerConnectionState;
use crate::classify::kind_at_real_node;
use crate::commands::{ProtocolAndSubscriptions, ServerKind, ServerSideClientState, lookup};
use crate::reconstruct::ReconstructedCommands;
use crate::resp::{Arg, RespFrame};

use crate::config::SessionConfig;
use crate::step::{BridgeStep, ClientAction, ProgramConnection};
use crate::transcript::{
    ClientTrafficTranscript, ConnectionCloseCause, DeclaredIdentity, RequestReplyExchange,
    SubscriptionEvent, TranscriptConnection, TranscriptPosition,
};

/// Returns true if a request looks like HTTP. The server then closes the connection without a reply
/// (8.0.1, server.c:3829, `processCommand`).
fn is_http(args: &[Arg]) -> bool {
    args.first()
        .is_some_and(|name| name.is_keyword("post") || name.is_keyword("host:"))
}

/// The source of steps and the destination of bytes: live sockets, programs or a recording.
pub(crate) trait RealClientIo {
    /// Returns the time of the next step, if it is before `until`.
    fn next_step(&mut self, now: Time, until: Time, status: &SimStateForClientIo) -> Option<Time>;

    /// Takes the step that `next_step` announced.
    fn take_step(&mut self, now: Time) -> BridgeStep;

    /// Sends bytes to a client.
    fn send(&mut self, connection: u32, bytes: &[u8]);

    /// Reports that the server has closed a connection.
    fn hang_up(&mut self, _connection: u32, _how: CloseReason) {}

    /// Reports the outcome of a connection attempt. A live socket was accepted long before, and can
    /// only be reset.
    fn on_connect(&mut self, connection: u32, outcome: Result<(), ConnectFailure>) {
        if outcome.is_err() {
            self.hang_up(connection, CloseReason::Reset);
        }
    }

    /// Hands an input to the program with this index.
    fn control_program(&mut self, _now: Time, _program: usize, _input: ProgramInput) {}

    /// Reports that a request has received its reply.
    fn on_reply(&mut self, _: &TranscriptConnection, _: &RequestReplyExchange) {}
}

/// The state of the simulation that a [`RealClientIo`] needs.
pub(crate) struct SimStateForClientIo<'a> {
    /// For each host of the network, true if it accepts connections.
    pub listening: &'a [bool],
    /// True if a request sent before the end of the load still awaits its reply.
    pub is_busy: bool,
    /// True if the session has reached its memory limit.
    pub is_full: bool,
}

/// The real clients of a run, as the model sees them.
pub(crate) struct RealClientBridge<'a, O> {
    config: &'a SessionConfig,
    reconstruction: &'a ReconstructedCommands,
    pub frontend: O,
    pub transcript: ClientTrafficTranscript,
    /// Replies that are crossing the simulated network.
    prepared_replies: BTreeMap<ExternalRequestId, InFlightReplyContent>,
    /// The connections to real servers.
    relays: BTreeMap<u32, RealServerConnectionState>,
    /// True if the servers are real binaries.
    is_real: bool,
    /// The approximate memory of connections, requests and prepared replies, in bytes.
    size: usize,
    /// The number of requests that make the session [busy](SimStateForClientIo::is_busy).
    awaited_requests: usize,
    digest: Xxh3,
    /// The event of the last step, until the world takes it.
    program_event: Option<(usize, ProgramEvent)>,
}

impl<'a, O: RealClientIo> RealClientBridge<'a, O> {
    pub(crate) fn new(
        config: &'a SessionConfig,
        reconstruction: &'a ReconstructedCommands,
        frontend: O,
    ) -> Self {
        RealClientBridge {
            config,
            reconstruction,
            frontend,
            transcript: ClientTrafficTranscript::default(),
            prepared_replies: BTreeMap::new(),
            relays: BTreeMap::new(),
            is_real: config.behaviour.binaries().is_some(),
            size: 0,
            awaited_requests: 0,
            digest: Xxh3::new(),
            program_event: None,
        }
    }

    /// Runs the first pass, in which nothing is known about the clients' commands.
    pub(crate) fn run(config: &'a SessionConfig, frontend: O, sink: &mut dyn Sink) -> Self {
        static EMPTY: LazyLock<ReconstructedCommands> = LazyLock::new(Default::default);
        let mut bridge = RealClientBridge::new(config, &EMPTY, frontend);
        let mut runner = ScenarioRunner::new(
            ClientRecordingReplayer::empty_plan(config),
            config.behaviour,
        );
        runner.run_with_external(config.seed, &mut bridge, sink);
        bridge
    }

    /// Returns a hash of all bytes sent to clients, with their times.
    pub(crate) fn digest(&self) -> String {
        format!("{:032x}", self.digest.digest128())
    }

    fn is_full(&self) -> bool {
        self.size + self.transcript.store.size() > self.config.memory_limit()
    }

    /// Adds an effect on behalf of the client that owns `conn`.
    fn emit(&self, conn: u32, effect: Effect, effects: &mut Effects) {
        let owner = match self.transcript.connection(conn).program {
            // In the first pass, each program is one client.
            Some(program) if self.reconstruction.digest.is_none() => ClientId(program.index as u32),
            Some(_) | None => self.reconstruction.owner(conn),
        };
        effects.push((owner, effect));
    }

    /// Starts a new moment, and emits the client events reconstructed for it.
    fn advance(&mut self, at: Time, effects: &mut Effects) {
        let number = self.transcript.latest.number + 1;
        self.transcript.latest = TranscriptPosition { number, at };
        let events = self.reconstruction.events_of_moment(number);
        effects.extend(events.map(|(client, event)| (client, Effect::Note(event))));
    }

    fn open(
        &mut self,
        address: Addr,
        port: u16,
        program: Option<ProgramConnection>,
        effects: &mut Effects,
    ) {
        let conn = self.transcript.connections.len() as u32;
        let sentinel = self.config.plan.sentinel_listening(address);
        self.transcript.connections.push(TranscriptConnection {
            client: ServerSideClientState::new(conn + 1, address, port),
            mode: ProtocolAndSubscriptions::default(),
            server_kind: sentinel.map_or(ServerKind::Node, |_| ServerKind::Sentinel),
            identity: DeclaredIdentity::default(),
            process: program
                .map(|it| it.process)
                .or_else(|| *self.config.processes.get(conn as usize)?),
            program,
            node: None,
            is_connected: false,
            is_quitting: false,
            opened_at: self.transcript.latest.at,
            closed: None,
            unanswered: [].into(),
            postponed: Vec::new(),
        });
        self.size += 2 * size_of::<TranscriptConnection>();
        self.emit(conn, Effect::Dial(ConnSlot(conn), address), effects);
    }

    /// Records and forwards a client's request. Returns `None` if the connection is closing.
    fn request(
        &mut self,
        conn: u32,
        args: Vec<Arg>,
        effects: &mut Effects,
    ) -> Option<ExternalRequestId> {
        self.size +=
            2 * size_of::<RequestReplyExchange>() + args.iter().map(Arg::size).sum::<usize>();
        let ClientTrafficTranscript {
            connections,
            exchanges,
            store,
            latest,
            ..
        } = &mut self.transcript;
        let connection = &mut connections[conn as usize];
        if connection.closed.is_some() || connection.is_quitting {
            return None;
        }
        let spec = lookup(&args, connection.server_kind);
        let kind = match spec {
            Some(spec) => store.request_kind(spec, &args),
            None if self.is_real && connection.server_kind == ServerKind::Node => {
                kind_at_real_node(&args)
            }
            None => CommandKind::Unknown,
        };
        let routed = spec.filter(|_| self.config.plan.cluster.is_some());
        let keys = routed.into_iter().flat_map(|spec| spec.keys.of(&args));
        let keys = keys.filter_map(|key| store.key(0, key)).collect();
        let call = ExternalRequestId(exchanges.len() as u32);
        connection.is_quitting = args.is_empty() || kind == CommandKind::Quit || is_http(&args);
        connection.unanswered.push_back(call);
        connection.identity.observe(&args);
        exchanges.push(RequestReplyExchange {
            has_reached_server: false,
            possible_write: None,
            is_wait_satisfied: false,
            connection: conn,
            args,
            spec,
            kind,
            keys,
            sent: *latest,
            writes: 0..0,
            subject: None,
            answer: None,
            reply_summary: String::new(),
        });
        if connection.is_connected {
            self.forward(call, effects);
        }
        self.awaited_requests += usize::from(self.is_awaited(call));
        Some(call)
    }

    fn is_awaited(&self, call: ExternalRequestId) -> bool {
        let exchange = self.transcript.exchange(call);
        exchange.sent.at < self.config.plan.limits.load_until && !exchange.kind.is_blocking_pop()
    }

    /// Sends a request over the simulated network.
    fn forward(&self, call: ExternalRequestId, effects: &mut Effects) {
        let exchange = self.transcript.exchange(call);
        let request = Request {
            tag: self.reconstruction.tag(call),
            command: Command::Module(exchange.kind, call),
        };
        let conn = exchange.connection;
        self.emit(conn, Effect::Send(ConnSlot(conn), request), effects);
    }

    fn close(&mut self, conn: u32, by: ConnectionCloseCause, effects: &mut Effects) {
        let transcript = &mut self.transcript;
        let connection = &mut transcript.connections[conn as usize];
        if connection.closed.is_some() {
            return;
        }
        connection.closed = Some((transcript.latest, by));
        let unanswered = std::mem::take(&mut connection.unanswered);
        self.emit(conn, Effect::Close(ConnSlot(conn)), effects);
        for call in unanswered {
            self.awaited_requests -= usize::from(self.is_awaited(call));
            self.take_prepared(call);
        }
        let gone = match by {
            ConnectionCloseCause::Server => SubscriptionEvent::Lost,
            ConnectionCloseCause::Client | ConnectionCloseCause::End => SubscriptionEvent::Left,
        };
        let before = self.transcript.connection(conn).mode.clone();
        self.record_channel_changes(conn, (&before, &ProtocolAndSubscriptions::default()), gone);
    }

    fn hang_up(&mut self, conn: u32, how: CloseReason, effects: &mut Effects) {
        self.frontend.hang_up(conn, how);
        self.close(conn, ConnectionCloseCause::Server, effects);
    }

    /// Records an event for each channel that `one` subscribes to and `other` does not.
    fn record_channel_changes(
        &mut self,
        conn: u32,
        (one, other): (&ProtocolAndSubscriptions, &ProtocolAndSubscriptions),
        what: impl Fn(u32) -> SubscriptionEvent,
    ) {
        let transcript = &mut self.transcript;
        if transcript.connection(conn).server_kind == ServerKind::Node {
            let channels = one.channels.iter();
            for channel in channels.filter(|it| !other.channels.contains(*it)) {
                let what = what(transcript.store.intern_channel(channel));
                transcript
                    .subscriptions
                    .push((transcript.latest, conn, what));
            }
        }
    }
}

impl<O: RealClientIo> ExternalClients for RealClientBridge<'_, O> {
    fn next_step(&mut self, now: Time, until: Time, listening: &[bool]) -> Option<Time> {
        self.transcript.latest.at = now;
        let status = SimStateForClientIo {
            listening,
            is_busy: self.awaited_requests > 0,
            is_full: self.is_full(),
        };
        self.frontend.next_step(now, until, &status)
    }

    fn step(&mut self, now: Time, effects: &mut Effects) {
        let step = self.frontend.take_step(now);
        if !matches!(step, BridgeStep::Idle) {
            self.advance(now, effects);
        }
        let action = match step {
            BridgeStep::Client(action) => action,
            BridgeStep::Open(to, origin) => {
                return self.open(to, origin.port, Some(origin), effects);
            }
            BridgeStep::Abandon(conn) => {
                return self.close(conn, ConnectionCloseCause::End, effects);
            }
            BridgeStep::Event(program, event) => {
                if matches!(event, ProgramEvent::Exited) {
                    self.transcript.program_exits.push((program, now));
                }
                self.program_event = Some((program, event));
                return;
            }
            BridgeStep::Idle => return,
        };
        match action {
            ClientAction::Open { to, port } => self.open(Addr(to), port, None, effects),
            ClientAction::Send {
                on: conn,
                words: args,
            } => drop(self.request(conn, args, effects)),
            ClientAction::Garble { on: conn, error } => {
                if let Some(call) = self.request(conn, Vec::new(), effects) {
                    let text = format!("ERR Protocol error: {error}");
                    self.prepare(call, RespFrame::Error(text));
                }
            }
            ClientAction::Close { on: conn } => {
                self.close(conn, ConnectionCloseCause::Client, effects)
            }
            ClientAction::End(end) => {
                self.transcript.end = Some(end);
                for conn in 0..self.transcript.connections.len() as u32 {
                    self.close(conn, ConnectionCloseCause::End, effects);
                }
                if let Some(first) = &self.reconstruction.digest {
                    assert_eq!(*first, self.digest(), "the second pass changes no reply");
                }
            }
        }
    }

    fn handle(&mut self, now: Time, input: Input, effects: &mut Effects) {
        self.advance(now, effects);
        match input {
            Input::Connected(ConnSlot(conn)) => {
                self.transcript.connections[conn as usize].is_connected = true;
                self.frontend.on_connect(conn, Ok(()));
                for call in &self.transcript.connection(conn).unanswered {
                    self.forward(*call, effects);
                }
            }
            Input::ConnectFailed(ConnSlot(conn), why) => {
                self.frontend.on_connect(conn, Err(why));
                self.close(conn, ConnectionCloseCause::Server, effects);
            }
            Input::Closed(ConnSlot(conn), how) => self.hang_up(conn, how, effects),
            Input::Reply(ConnSlot(conn), RequestTag::PUSHED, reply) => {
                self.deliver_push(conn, reply)
            }
            Input::Reply(ConnSlot(conn), _, reply) => self.deliver_reply(conn, reply, effects),
            Input::Start | Input::Wake | Input::Drain => {
                unreachable!("only for the model's clients")
            }
        }
    }

    fn call_sentinel(&mut self, call: ExternalRequestId, sentinel: &SentinelInfo<'_>) -> bool {
        self.execute_on_sentinel(call, sentinel)
    }

    fn are_gone(&self) -> bool {
        self.transcript.end.is_some()
    }

    fn control_program(&mut self, now: Time, program: usize, input: ProgramInput) {
        self.frontend.control_program(now, program, input);
    }

    fn take_program_event(&mut self) -> Option<(usize, ProgramEvent)> {
        self.program_event.take()
    }

    fn skip_write_ids(&mut self, next: WriteId) -> WriteId {
        self.transcript.store.skip_write_ids(next)
    }

    fn request_bytes(&mut self, request: Request) -> Vec<u8> {
        self.relay_request(request)
    }

    fn server_wrote(
        &mut self,
        conn: ConnSlot,
        bytes: &[u8],
        server: &ReplyingRealServer<'_>,
    ) -> Vec<RealReply> {
        self.relay_output(conn, bytes, server)
    }

    fn possible_write(&self, call: ExternalRequestId) -> Option<PossibleWrite> {
        self.transcript.exchange(call).possible_write
    }

    fn record_write(&mut self, call: ExternalRequestId, write: WriteId) {
        self.transcript.exchanges[call.0 as usize].writes = write.0..write.0 + 1;
    }

    fn wall_clock(&self) -> Option<Duration> {
        Some(Duration::millis(self.config.unix_ms.unsigned_abs()))
    }
}
