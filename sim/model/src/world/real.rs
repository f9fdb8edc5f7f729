//! Real server processes in the world: their turns, their sockets and their effects.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use rebound_engine::{Chooser, Duration, Time};
use rebound_net::{
    Arrival, ConnId, ConnectFailure, HostId, More, NetEvent, Note as NetNote, Notice, Side,
};

use super::{Event, Party as Endpoint, Pending, Session};
use crate::check::Found;
use crate::real::{
    Context, Destination, Effect, FinalState, Input, Launcher, ServerError, Servers, SocketId,
};
use crate::trace::Event as TraceEvent;
use rebound_scenario::guests::Guests;
use rebound_scenario::results::Cause;
use rebound_scenario::scenario::{Plan, Trigger};
use rebound_server::sentinel::{Note as SentinelNote, Party};

/// The scheduling state of a real process.
#[derive(Copy, Clone)]
struct Timers {
    /// The end of its current turn.
    busy_until: Time,
    /// The earliest pending wake-up.
    armed: Time,
    /// The number of times that it was killed. Effects of an earlier generation are void.
    generation: u32,
}

impl Timers {
    const IDLE: Timers = Timers {
        busy_until: Time::ZERO,
        armed: Time::NEVER,
        generation: 0,
    };
}

/// The world's side of a run's real servers.
pub(super) struct RealServers {
    /// Never locked. The mutex only keeps `Runner` `Sync`.
    servers: Mutex<Box<dyn Servers>>,
    /// By the host of the process.
    timers: Vec<Timers>,
    /// The open connections, by socket.
    ends: BTreeMap<SocketId, (Party, ConnId, Side)>,
    /// The nodes after the last run.
    pub(super) finals: Vec<FinalState>,
}

impl RealServers {
    pub(super) fn new(launcher: &dyn Launcher, plan: &Arc<Plan>, chooser: &mut Chooser) -> Self {
        RealServers {
            servers: Mutex::new(launcher.prepare(plan, chooser)),
            timers: vec![Timers::IDLE; plan.servers() as usize],
            ends: BTreeMap::new(),
            finals: Vec::new(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.timers.fill(Timers::IDLE);
        self.ends.clear();
        self.finals.clear();
    }

    fn servers(&mut self) -> &mut dyn Servers {
        let servers = self.servers.get_mut();
        servers.unwrap_or_else(PoisonError::into_inner).as_mut()
    }
}

impl Session<'_> {
    /// Returns whether the nodes and Sentinels are real processes.
    #[inline(always)]
    pub(super) fn is_real(&self) -> bool {
        self.state.real.is_some()
    }

    fn real(&mut self) -> &mut RealServers {
        self.state.real.as_mut().expect("the servers are real")
    }

    fn host_of(&self, process: Party) -> HostId {
        self.state.plan.names().party_host(process)
    }

    fn timers(&mut self, process: Party) -> &mut Timers {
        let host = self.host_of(process);
        &mut self.real().timers[host.0 as usize]
    }

    /// Returns the process at a host, unless a client is there.
    fn process_at(&self, host: HostId) -> Option<Party> {
        match self.party(host) {
            Endpoint::Node(node) | Endpoint::Bus(node) => Some(Party::Node(node)),
            Endpoint::Sentinel(sentinel) => Some(Party::Sentinel(sentinel)),
            Endpoint::Client(_) => None,
        }
    }

    /// Calls the servers. Returns the result and the effects, or unwinds with the error.
    fn with_servers<T>(
        &mut self,
        agenda: &mut Pending,
        call: impl FnOnce(&mut dyn Servers, &mut Context<'_>) -> Result<T, ServerError>,
    ) -> (T, Vec<Effect>) {
        let state = &mut *self.state;
        let real = state.real.as_mut().expect("the servers are real");
        let mut effects = Vec::new();
        let mut context = Context {
            now: agenda.now(),
            chooser: &mut agenda.chooser,
            elements: &mut state.payloads.elements,
            topologies: &mut state.payloads.topologies,
            guests: self
                .guests
                .as_mut()
                .map(|port| &mut *port.guests as &mut dyn Guests),
            effects: &mut effects,
        };
        match call(real.servers(), &mut context) {
            Ok(result) => (result, effects),
            // Unlike a panic, this prints nothing: the error is the user's to fix.
            Err(error) => std::panic::resume_unwind(Box::new(error)),
        }
    }

    /// Brings the servers into the scenario's initial state.
    pub(super) fn begin_real(&mut self, seed: u64, agenda: &mut Pending) {
        self.with_servers(agenda, |servers, context| servers.begin(seed, context));
    }

    /// Inspects the nodes and stops all processes.
    pub(super) fn finish_real(&mut self, agenda: &mut Pending) {
        let (finals, _) = self.with_servers(agenda, |servers, context| servers.finish(context));
        self.real().finals = finals;
    }

    /// Starts a process. Its hosts refuse connections until it listens.
    pub(super) fn start_real(&mut self, process: Party, agenda: &mut Pending) {
        let host = self.host_of(process);
        self.state.net.listen(host, false);
        if let Party::Node(node) = process {
            self.listen_on_bus(node, false);
        }
        self.real_input(process, Input::Start, agenda);
    }

    /// Kills a process. The caller resets its connections.
    pub(super) fn kill_real(&mut self, process: Party) {
        let timers = self.timers(process);
        *timers = Timers {
            generation: timers.generation + 1,
            ..Timers::IDLE
        };
        let real = self.real();
        real.ends.retain(|_, (owner, ..)| *owner != process);
        real.servers().kill(process);
    }

    /// Hands a process an input and schedules its turn.
    ///
    /// The turn never runs inside this call, so a trigger cannot start one turn within another.
    pub(super) fn real_input(&mut self, process: Party, input: Input, agenda: &mut Pending) {
        self.queue_input(process, input, agenda);
        self.arm_real(process, agenda);
    }

    fn queue_input(&mut self, process: Party, input: Input, agenda: &mut Pending) {
        let ((), effects) = self.with_servers(agenda, |servers, context| {
            servers.handle(process, input, context)
        });
        self.apply_real(process, effects, agenda.now(), agenda);
    }

    fn is_stopped(&self, process: Party) -> bool {
        match process {
            Party::Node(node) => self.state.nodes[usize::from(node.0)].stopped > 0,
            Party::Sentinel(sentinel) => self.state.sentinels[usize::from(sentinel.0)].is_stopped(),
        }
    }

    /// Returns when a process can take its next turn.
    fn due(&mut self, process: Party) -> Time {
        if self.is_stopped(process) {
            return Time::NEVER;
        }
        let next = self.real().servers().next_turn(process);
        next.max(self.timers(process).busy_until)
    }

    fn arm_real(&mut self, process: Party, agenda: &mut Pending) {
        let at = self.due(process).max(agenda.now());
        let host = self.host_of(process);
        let timers = self.timers(process);
        if at < timers.armed {
            timers.armed = at;
            agenda.schedule(at, Event::RealWake(host).into());
        }
    }

    /// Handles a wake-up that was armed.
    #[cold]
    pub(super) fn real_wake(&mut self, host: HostId, agenda: &mut Pending) {
        if let Some(process) = self.process_at(host)
            && self.timers(process).armed <= agenda.now()
        {
            self.timers(process).armed = Time::NEVER;
            self.run_real(process, agenda);
        }
    }

    /// Runs a turn if one is due. Its output leaves at its end, as with the model's servers.
    fn run_real(&mut self, process: Party, agenda: &mut Pending) {
        let now = agenda.now();
        if self.due(process) <= now {
            let (mut takes, effects) =
                self.with_servers(agenda, |servers, context| servers.turn(process, context));
            if let Party::Node(node) = process {
                for factor in &self.node(node).slowed {
                    takes = takes.times(u64::from(*factor));
                }
            }
            self.timers(process).busy_until = now + takes;
            self.apply_real(process, effects, now + takes, agenda);
        }
        self.arm_real(process, agenda);
    }

    /// Handles an event of the network.
    #[cold]
    pub(super) fn real_net_event(&mut self, event: NetEvent, agenda: &mut Pending) {
        let Some(notice) = self.state.net.handle(agenda, event) else {
            return;
        };
        let (conn, side) = match notice {
            Notice::Arrivals(conn, side) => (conn, side),
            Notice::Accepted(conn) => (conn, Side::Acceptor),
            Notice::Connected(conn) | Notice::ConnectFailed(conn, _) => (conn, Side::Initiator),
        };
        let (peer, host, cookie) = self.state.net.receiver(conn, side);
        let Some(process) = self.process_at(host) else {
            return self.notice(notice, agenda);
        };
        let (from, to, socket) = (host, peer, SocketId(cookie));
        match notice {
            Notice::Arrivals(..) => self.real_arrivals(process, conn, side, agenda),
            Notice::Accepted(_) => self.real_accept(process, conn, agenda),
            Notice::Connected(_) => {
                let note = NetNote::Connected { conn, from, to };
                self.emit(agenda.now(), &TraceEvent::Net(note));
                self.queue_input(process, Input::Connected(socket), agenda);
            }
            Notice::ConnectFailed(_, why) => {
                let note = NetNote::ConnectFailed { from, to, why };
                self.emit(agenda.now(), &TraceEvent::Net(note));
                self.real().ends.remove(&socket);
                self.queue_input(process, Input::ConnectFailed(socket, why), agenda);
            }
        }
        self.run_real(process, agenda);
    }

    fn real_accept(&mut self, process: Party, conn: ConnId, agenda: &mut Pending) {
        let (host, peer, cookie) = self.state.net.receiver(conn, Side::Initiator);
        let Some(socket) = self.real().servers().accept(host, peer, cookie) else {
            return (self.state.net).abort(agenda, agenda.now(), conn, Side::Acceptor);
        };
        self.state.net.set_cookie(conn, Side::Acceptor, socket.0);
        let end = (process, conn, Side::Acceptor);
        self.real().ends.insert(socket, end);
        self.queue_input(process, Input::Connected(socket), agenda);
    }

    fn real_arrivals(&mut self, process: Party, conn: ConnId, side: Side, agenda: &mut Pending) {
        let (from, to, cookie) = self.state.net.receiver(conn, side);
        let socket = SocketId(cookie);
        while let Some((arrival, more)) = self.state.net.take(agenda, conn, side) {
            let (note, input) = match arrival {
                Arrival::Message(parcel) => {
                    let (sent_at, &message) = self.state.net.read(parcel);
                    let note = NetNote::Delivered {
                        conn,
                        from,
                        to,
                        message,
                        sent_at,
                    };
                    (note, Input::Received(socket, message))
                }
                Arrival::Closed(how) => {
                    self.real().ends.remove(&socket);
                    let note = NetNote::Closed {
                        conn,
                        from,
                        to,
                        how,
                    };
                    (note, Input::Closed(socket, how))
                }
            };
            self.emit(agenda.now(), &TraceEvent::Net(note));
            self.queue_input(process, input, agenda);
            if more == More::No {
                break;
            }
        }
    }

    /// Carries out a process's effects. Whatever they send leaves at `at`.
    fn apply_real(&mut self, process: Party, effects: Vec<Effect>, at: Time, agenda: &mut Pending) {
        let generation = self.timers(process).generation;
        for effect in effects {
            // A step that waited for an earlier effect may have killed the process.
            if self.timers(process).generation != generation {
                return;
            }
            self.apply_real_effect(process, effect, at, agenda);
        }
    }

    fn apply_real_effect(
        &mut self,
        process: Party,
        effect: Effect,
        at: Time,
        agenda: &mut Pending,
    ) {
        let now = agenda.now();
        match effect {
            Effect::Listen(host, up) => {
                let refusing = matches!(self.party(host), Endpoint::Node(node) if self.node(node).refusing > 0);
                self.state.net.listen(host, up && !refusing);
            }
            Effect::Dial {
                socket,
                from,
                to,
                nagle,
            } => {
                let to = match to {
                    Destination::Host(host) => Some(host),
                    Destination::Name(name) => self.host_at(name),
                };
                let Some(to) = to else {
                    let refused = Input::ConnectFailed(socket, ConnectFailure::Refused);
                    return self.queue_input(process, refused, agenda);
                };
                let conn = self.state.net.connect(agenda, at, from, to, socket.0);
                if nagle {
                    self.state.net.clear_nodelay(conn);
                }
                let end = (process, conn, Side::Initiator);
                self.real().ends.insert(socket, end);
                self.emit(now, &TraceEvent::Net(NetNote::Dialled { conn, from, to }));
            }
            Effect::Send(socket, message, after) => {
                if let Some(&(_, conn, side)) = self.real().ends.get(&socket) {
                    self.transmit(at + after, (conn, side), message, agenda);
                }
            }
            Effect::Close(socket) => {
                if let Some((_, conn, side)) = self.real().ends.remove(&socket) {
                    self.state.net.close(agenda, at, conn, side);
                }
            }
            Effect::Wake(other) => self.arm_real(other, agenda),
            Effect::Record(event) => self.record_real(&event, agenda),
            Effect::Log { text, hashed } => {
                let host = self.host_of(process);
                if hashed {
                    self.state.recorder.hash.absorb_log(now, host, &text);
                }
                self.sink.log(now, host, &text);
            }
            Effect::Trigger(trigger) => self.trigger(trigger, agenda),
            Effect::Crashed(why) => {
                let found = || Found::of_nodes(Cause::ServerCrashed, now, why);
                (self.state.recorder.checks.findings).add(Cause::ServerCrashed, found);
            }
            Effect::Exited(orderly) => match process {
                Party::Node(node) if orderly => self.exits(node, at, agenda),
                Party::Node(node) => self.panicked(node, agenda),
                Party::Sentinel(sentinel) => self.kill_sentinel(sentinel, agenda),
            },
        }
    }

    /// Traces an event of a process and runs the steps that wait for it.
    fn record_real(&mut self, event: &TraceEvent, agenda: &mut Pending) {
        self.emit(agenda.now(), event);
        if let TraceEvent::Node(node, note) = *event {
            self.state_triggers(node, note, agenda);
        } else if let TraceEvent::Sentinel { by, what, .. } = *event {
            if what == SentinelNote::ElectedLeader {
                self.state.leader = Some(by);
            }
            self.trigger(Trigger::Says(Some(by), what), agenda);
            self.trigger(Trigger::Says(None, what), agenda);
        }
    }

    /// Makes a machine's wall clock jump. The model's servers have no wall clock to change.
    pub(super) fn jump_clock(&mut self, process: Party, nanos: i64, agenda: &mut Pending) {
        if self.is_real() {
            let direction = if nanos < 0 { "back" } else { "forward" };
            let by = Duration(nanos.unsigned_abs());
            let text = format!("(the machine's clock jumps {direction} by {by})");
            let note = Effect::Log { text, hashed: true };
            self.apply_real_effect(process, note, agenda.now(), agenda);
            self.real_input(process, Input::JumpClock(nanos), agenda);
        }
    }
}
