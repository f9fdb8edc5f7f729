//! Connects real clients to the simulated network and servers.
//!
//! It turns session steps into simulated dials and requests, and simulated replies into bytes. It
//! shows both to the observer, does no I/O and reads no clock.

mod evidence;
mod execution;
mod loopback;
mod pushes;
mod relay;
mod replay;
mod replicated;
mod replies;
mod requests;
mod tls;

pub(crate) use execution::ModelledRequestState;
pub(crate) use relay::opaque_message;
pub(crate) use replay::{ReplayClientIo, execution_plan};

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::client::{ClientId, ConnSlot, Effect, Input};
use rebound_sim::observed::UnjudgedRun;
use rebound_sim::real::{ServerError, program_ip};
use rebound_sim::scenario::external_clients::{
    Effects, ExternalClients, RealReply, ReplyingRealServer,
};
use rebound_sim::scenario::intervention::Intervention;
use rebound_sim::scenario::programs::requests::{ProgramRequest, RequestNames};
use rebound_sim::scenario::programs::sockets::{
    DeliveryQuery, EndpointAction, PeerArrival, SynResponse,
};
use rebound_sim::scenario::programs::{ProgramEvent, ProgramInput, RunChoices};
use rebound_sim::scenario::wire_evidence::{CommandCatalog, PossibleWrite};
use rebound_sim::sentinel::SentinelInfo;
use rebound_sim::trace::Sink;
use rebound_sim::valkey::{
    Addr, CommandKind, ExternalRequestId, Message, Reply, Request, RequestTag, WriteId,
};
use rebound_sim::world::ScenarioRunner;
use rebound_sim::world::control::RunController;
use rebound_tls::TlsAcceptor;
use xxhash_rust::xxh3::Xxh3;

use self::execution::InFlightReplyContent;
use self::relay::RealServerConnectionState;
use self::replicated::ReplicatingRequest;
use self::requests::{OpenRequest, ReplyMode};
use self::tls::ConnectionTransport;
use crate::commands::{ProtocolAndSubscriptions, ServerKind, ServerSideClientState};
use crate::config::SessionConfig;
use crate::observer::{ConnectionCloseCause, ObservedConnection, TrafficObserver};
use crate::resp::{Arg, RequestReader, RespFrame};
use crate::step::{BridgeStep, ClientAction, ProgramConnection};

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

    /// See [`ExternalClients::collect_acknowledgements`].
    fn collect_acknowledgements(&mut self, _until: Time, _progress: DeliveryQuery<'_>) {}

    /// See [`ExternalClients::answer_syn`].
    fn answer_syn(&self, _number: u32) -> SynResponse {
        SynResponse::Refuse
    }

    /// Returns the number of system calls that the programs have made.
    fn system_calls(&self) -> u64 {
        0
    }

    /// Reports that a request has received its reply.
    fn on_reply(&mut self, _: &TrafficObserver, _: &DeliveredReply) {}
}

/// A reply that has reached its client.
pub(crate) struct DeliveredReply {
    pub connection: u32,
    pub call: ExternalRequestId,
    pub kind: CommandKind,
    pub reply: Reply,
    /// True if the connection has no other open request.
    pub is_last: bool,
}

/// The state of the simulation that a [`RealClientIo`] needs.
pub(crate) struct SimStateForClientIo<'a> {
    /// For each host of the network, true if it accepts connections.
    pub listening: &'a [bool],
    /// True if a request sent before the end of the load still awaits its reply.
    pub is_busy: bool,
    /// True if the session has reached its memory limit.
    pub is_full: bool,
    /// True if a program is in a loop that ends the run.
    pub has_endless_loop: bool,
}

/// The transport's state of one connection.
#[derive(Debug)]
struct BridgedConnection {
    /// True if it leads to a server's own address, and not to a loopback port.
    is_direct: bool,
    transport: ConnectionTransport,
    /// The parser of a program's bytes, until its last request.
    reader: Option<RequestReader>,
    /// True if the connection closes after the reply to its last request.
    is_quitting: bool,
    /// The cause of the close with which the server will answer a half-close.
    half_closed_by: Option<ConnectionCloseCause>,
    /// The messages that a client of `serve` has sent before the simulated handshake.
    unsent: Vec<Message>,
    /// Requests without a reply, in order.
    unanswered: VecDeque<ExternalRequestId>,
    reply_mode: ReplyMode,
    relay: RealServerConnectionState,
    /// The modelled server's state for the connection.
    client: ServerSideClientState,
    /// The mode as of the model's replies that have been delivered.
    mode: ProtocolAndSubscriptions,
    /// The model's messages that the client gets after the next reply.
    postponed: Vec<RespFrame>,
}

/// The real clients of a run, as the world sees them.
pub(crate) struct RealClientBridge<'a, O> {
    config: &'a SessionConfig,
    pub frontend: O,
    /// True if the run may be discarded, once it shows where a trigger's request goes.
    pub may_start_over: bool,
    /// The names with which the run has to start over.
    pub request_names: Option<RequestNames>,
    /// True if the run has ended at the TLS handshake of a program that lacks the CA.
    pub lacks_trust: bool,
    /// Created at the first handshake.
    tls_acceptor: Option<TlsAcceptor>,
    pub observer: TrafficObserver,
    pub model: ModelledRequestState,
    connections: Vec<BridgedConnection>,
    requests: BTreeMap<ExternalRequestId, OpenRequest>,
    /// The model's replies that are crossing the simulated network.
    prepared_replies: BTreeMap<ExternalRequestId, InFlightReplyContent>,
    /// The requests that a real server has answered in its current turn.
    replicating_requests: Vec<ReplicatingRequest>,
    /// The messages of the last step, until the world takes them.
    outbox: VecDeque<(ConnSlot, Message)>,
    /// True if the servers are real binaries.
    is_real: bool,
    catalog: Option<Arc<dyn CommandCatalog>>,
    /// The approximate memory of connections, requests and prepared replies, in bytes.
    size: usize,
    /// The number of requests that make the session [busy](SimStateForClientIo::is_busy).
    awaited_requests: usize,
    digest: Xxh3,
    /// The event of the last step, until the world takes it.
    program_event: Option<(usize, ProgramEvent)>,
}

impl<'a, O: RealClientIo> RealClientBridge<'a, O> {
    pub(crate) fn new(config: &'a SessionConfig, frontend: O) -> Self {
        RealClientBridge {
            config,
            frontend,
            observer: TrafficObserver::new(config),
            model: ModelledRequestState::default(),
            connections: Vec::new(),
            requests: BTreeMap::new(),
            prepared_replies: BTreeMap::new(),
            replicating_requests: Vec::new(),
            outbox: VecDeque::new(),
            is_real: config.version.binaries().is_some(),
            catalog: None,
            size: 0,
            awaited_requests: 0,
            digest: Xxh3::new(),
            program_event: None,
            may_start_over: false,
            request_names: None,
            lacks_trust: false,
            tls_acceptor: None,
        }
    }

    /// Runs a session without keeping its trace.
    pub(crate) fn run(config: &'a SessionConfig, frontend: O, sink: &mut dyn Sink) -> Self {
        let mut bridge = RealClientBridge::new(config, frontend);
        let mut runner = ScenarioRunner::new(execution_plan(config), config.version);
        runner.run_with_external(config.seed, &mut bridge, sink);
        bridge
    }

    /// Executes the run, and completes the observer's facts.
    ///
    /// # Errors
    /// If a real server cannot continue.
    pub(crate) fn execute_run(
        &mut self,
        choices: RunChoices<'_>,
        controller: Option<&mut dyn RunController>,
    ) -> Result<UnjudgedRun, ServerError> {
        let plan = execution_plan(self.config);
        let run = ScenarioRunner::try_new(Arc::clone(&plan), self.config.version)?
            .execute(choices, self, controller)?;
        self.observer.finish(&plan, &run);
        Ok(run)
    }

    /// Returns a hash of all bytes that clients received and programs sent, with their times.
    pub(crate) fn traffic_hash(&self) -> u128 {
        self.digest.digest128()
    }

    /// Returns the [hash](Self::traffic_hash) as a session file stores it.
    pub(crate) fn digest(&self) -> String {
        format!("{:032x}", self.traffic_hash())
    }

    fn hash_bytes(&mut self, conn: u32, bytes: &[u8]) {
        self.digest.update(&self.observer.now.nanos().to_le_bytes());
        self.digest.update(&conn.to_le_bytes());
        self.digest.update(bytes);
    }

    fn is_full(&self) -> bool {
        self.size + self.model.store.size() > self.config.memory_limit()
    }

    /// Adds an effect of the machine that `conn` belongs to.
    fn emit(&self, conn: u32, effect: Effect, effects: &mut Effects) {
        let machine = self.observer.connection(conn).program.unwrap_or(0);
        effects.push((ClientId(machine as u32), effect));
    }

    /// Registers a real client's new connection, and dials `address` in the simulated network.
    fn open(
        &mut self,
        address: Addr,
        port: u16,
        origin: Option<ProgramConnection>,
        effects: &mut Effects,
    ) {
        let conn = self.connections.len() as u32;
        let sentinel = self.config.plan.sentinel_listening(address);
        let server_kind = if sentinel.is_some() {
            ServerKind::Sentinel
        } else {
            ServerKind::Node
        };
        let (program, process) = origin.map(|origin| (origin.index, origin.process)).unzip();
        let process = process.or_else(|| *self.config.processes.get(conn as usize)?);
        self.observer
            .on_dial((address, server_kind), port, program, process);

        // A direct connection leads to a server's own address instead of a loopback port. A real
        // server gets its bytes unchanged, and applies its own length limits.
        let is_direct = origin.is_some_and(|origin| origin.is_direct);
        let mut reader = RequestReader::new(self.config.version);
        if self.is_real && is_direct {
            reader.accept_any_length();
        }

        let mut client = ServerSideClientState::new(conn + 1, address, port);
        if is_direct && let Some(program) = program {
            client.ip = program_ip(program);
        }

        self.connections.push(BridgedConnection {
            is_direct,
            transport: ConnectionTransport::default(),
            reader: Some(reader),
            is_quitting: false,
            half_closed_by: None,
            unsent: Vec::new(),
            unanswered: VecDeque::new(),
            reply_mode: ReplyMode::default(),
            relay: RealServerConnectionState::default(),
            client,
            mode: ProtocolAndSubscriptions::default(),
            postponed: Vec::new(),
        });
        self.size += size_of::<(BridgedConnection, ObservedConnection)>();

        self.emit(conn, Effect::Dial(ConnSlot(conn), address), effects);
    }

    fn close(&mut self, conn: u32, by: ConnectionCloseCause, effects: &mut Effects) {
        // This frees a TLS session. After a server's close, the client may still write to it.
        if by != ConnectionCloseCause::Server {
            self.connections[conn as usize].transport = ConnectionTransport::Plain;
        }
        if self.observer.connection(conn).closed.is_some() {
            return;
        }
        self.observer.on_close(conn, by);
        self.emit(conn, Effect::Close(ConnSlot(conn)), effects);
        // The requests stay, because a server may still execute them.
        for call in std::mem::take(&mut self.connections[conn as usize].unanswered) {
            self.awaited_requests -= usize::from(self.is_awaited(call));
            self.take_prepared(call);
        }
    }

    fn hang_up(&mut self, conn: u32, how: CloseReason, effects: &mut Effects) {
        self.frontend.hang_up(conn, how);
        let connection = &self.connections[conn as usize];
        let by = if connection.is_quitting && connection.unanswered.is_empty() {
            ConnectionCloseCause::Client
        } else {
            connection
                .half_closed_by
                .unwrap_or(ConnectionCloseCause::Server)
        };
        self.close(conn, by, effects);
    }

    fn apply_action(&mut self, action: ClientAction, effects: &mut Effects) {
        match action {
            ClientAction::Open { to, port } => self.open(Addr(to), port, None, effects),
            ClientAction::Send { on, words } => self.request(on, 0, Ok(words), None),
            ClientAction::Garble { on, error } => self.request(on, 0, Err(error), None),
            ClientAction::Close { on } => self.close(on, ConnectionCloseCause::Client, effects),
            ClientAction::End(end) => {
                self.observer.end = Some(end);
                for conn in 0..self.connections.len() as u32 {
                    self.close(conn, ConnectionCloseCause::End, effects);
                }
            }
        }
    }
}

impl<O: RealClientIo> ExternalClients for RealClientBridge<'_, O> {
    fn next_step(&mut self, now: Time, until: Time, listening: &[bool]) -> Option<Time> {
        self.observer.now = now;
        let status = SimStateForClientIo {
            listening,
            is_busy: self.awaited_requests > 0,
            is_full: self.is_full(),
            has_endless_loop: self.observer.loops.established.is_some(),
        };
        self.frontend.next_step(now, until, &status)
    }

    fn note_last_step(&mut self, now: Time) {
        self.observer.loops.on_last_step(now);
    }

    fn step(&mut self, now: Time, effects: &mut Effects) {
        self.observer.now = now;
        self.observer.loops.system_calls = self.frontend.system_calls();

        match self.frontend.take_step(now) {
            BridgeStep::Client(action) => self.apply_action(action, effects),
            BridgeStep::Open(to, origin) => self.open(to, origin.port, Some(origin), effects),
            BridgeStep::Write {
                conn,
                thread,
                bytes,
            } => {
                self.hash_bytes(conn, &bytes);
                self.take_written(conn, thread, &bytes);
            }
            BridgeStep::Read { conn, count } => self.observer.on_read(conn, count),
            BridgeStep::HalfClose { conn, is_stopping } => {
                let cause = if is_stopping {
                    ConnectionCloseCause::End
                } else {
                    ConnectionCloseCause::Client
                };
                self.connections[conn as usize].half_closed_by = Some(cause);
            }
            BridgeStep::Abandon(conn) => self.close(conn, ConnectionCloseCause::End, effects),
            BridgeStep::Event(program, event) => {
                if matches!(event, ProgramEvent::Exited) {
                    self.observer.program_exits.push((program, now));
                }
                if matches!(event, ProgramEvent::DnsQuery { .. }) {
                    self.observer.loops.on_output(program, now);
                }
                if let ProgramEvent::Socket(endpoint, EndpointAction::SetKeepalive(timers)) = &event
                    && let Some(ConnSlot(conn)) = endpoint.slot()
                {
                    self.observer.on_keepalive(conn, *timers);
                }
                self.program_event = Some((program, event));
            }
            BridgeStep::Idle => {}
        }
    }

    fn handle(&mut self, now: Time, input: Input, effects: &mut Effects) {
        self.observer.now = now;
        match input {
            Input::Connected(ConnSlot(conn)) => {
                self.observer.on_connect(conn, Ok(()));
                self.frontend.on_connect(conn, Ok(()));
                for message in std::mem::take(&mut self.connections[conn as usize].unsent) {
                    self.forward(conn, message);
                }
            }
            Input::ConnectFailed(ConnSlot(conn), why) => {
                self.observer.on_connect(conn, Err(why));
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
        self.observer.end.is_some()
    }

    fn control_program(&mut self, now: Time, program: usize, input: ProgramInput) {
        if input == ProgramInput::Kill {
            self.observer.program_exits.push((program, now));
        } else if input == ProgramInput::ScriptsFlushed {
            self.observer
                .test_starts
                .insert(self.observer.attempts.len() as u32);
            self.model
                .store
                .scripts
                .values_mut()
                .for_each(|(_, holders)| holders.clear());
        }
        if let ProgramInput::DnsAnswer { at, .. } = input {
            self.observer.loops.on_dns_answer(program, at);
        }
        if let ProgramInput::Peer(_, PeerArrival::Accepted | PeerArrival::Connected(Ok(()))) = input
        {
            self.observer.programs_with_peers.insert(program);
        }
        self.frontend.control_program(now, program, input);
    }

    fn collect_acknowledgements(&mut self, until: Time, progress: DeliveryQuery<'_>) {
        self.frontend.collect_acknowledgements(until, progress);
    }

    fn has_receive_window(&self, conn: ConnSlot) -> bool {
        // Behind a loopback port, the program reads other bytes than the server has written.
        self.connections[conn.0 as usize].is_direct
    }

    fn answer_syn(&self, number: u32) -> SynResponse {
        self.frontend.answer_syn(number)
    }

    fn take_program_event(&mut self) -> Option<(usize, ProgramEvent)> {
        self.program_event.take()
    }

    fn skip_write_ids(&mut self, next: WriteId) -> WriteId {
        self.model.store.skip_write_ids(next)
    }

    fn take_message(&mut self) -> Option<(ConnSlot, Message)> {
        self.outbox.pop_front()
    }

    fn open_request(&self, call: ExternalRequestId) -> Option<ProgramRequest> {
        let kind = self.requests.get(&call)?.kind;
        let attempt = self.observer.attempt(self.observer.texts.attempt_of(call)?);
        (kind == attempt.kind).then(|| self.observer.describe(attempt))
    }

    fn start_over(&mut self, names: RequestNames) -> bool {
        self.request_names = self.may_start_over.then_some(names);
        self.may_start_over
    }

    fn set_command_catalog(&mut self, catalog: Arc<dyn CommandCatalog>) {
        self.catalog = Some(catalog);
    }

    fn opaque_bytes(&mut self, conn: ConnSlot) -> Vec<u8> {
        self.relay_piece(conn.0)
    }

    fn take_partial_reply(&mut self, conn: ConnSlot) -> Option<Message> {
        self.relay_partial_output(conn.0)
    }

    fn deliver_partial_reply(&mut self, now: Time, conn: ConnSlot) {
        self.observer.now = now;
        self.deliver_relayed(conn.0);
    }

    fn answer_handshake(&mut self, conn: ConnSlot) -> Option<Message> {
        self.send_handshake_answer(conn.0)
    }

    fn announce_orderly_close(&mut self, conn: ConnSlot) {
        self.end_tls_session(conn.0);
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

    fn take_interventions(&mut self, conn: ConnSlot) -> Vec<Intervention> {
        std::mem::take(&mut self.connections[conn.0 as usize].relay.interventions)
    }

    fn possible_write(&self, call: ExternalRequestId) -> Option<PossibleWrite> {
        self.requests.get(&call)?.possible_write
    }

    fn record_write(&mut self, call: ExternalRequestId, write: WriteId) {
        self.observer.on_write(call, write.0..write.0 + 1);
    }

    fn record_change_count(&mut self, call: ExternalRequestId, changes: u64) {
        if let Some(execution) = self.observer.execution_mut(call) {
            execution.changes = Some(changes);
        }
    }

    fn end_server_turn(&mut self, replicated: &[u8]) {
        self.attribute_stream(replicated);
    }

    fn wall_clock(&self) -> Option<Duration> {
        Some(Duration::millis(self.config.unix_ms.unsigned_abs()))
    }
}
