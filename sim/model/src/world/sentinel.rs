//! Drives the simulated Sentinel processes: their timers, connections, faults and output.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use super::faults::FaultUndo;
use super::{ActiveRun, ScheduledEvent, Scheduler, set_slot};

use crate::real;
use crate::trace::Event as TraceEvent;
use rebound_engine::{Duration, RandomChooser, RandomStreamName, StreamId, Time};
use rebound_net::{ConnId, ConnectionSide, TcpEvent};
use rebound_scenario::scenario::{SENTINEL, SentinelAction, SentinelPlan, SentinelTarget};
use rebound_server::sentinel::{
    ConnSlot, Context, Effect, IncomingConnSlot, Input, InstanceId, Note, Sentinel, SentinelId,
};
use rebound_server::valkey::{AddressBook, Behaviour, Message, Remedy, Reply, Request};

/// A simulated Sentinel, with the state of its process and its connections.
pub(super) struct SimulatedSentinel {
    pub(super) sentinel: Sentinel,
    /// The outgoing connections, indexed by [`ConnSlot`].
    slots: Vec<Option<ConnId>>,
    /// The accepted connections, indexed by [`IncomingConnSlot`].
    accepted: Vec<Option<ConnId>>,
    /// The free indices in `accepted`. The lowest is reused first.
    vacant: BinaryHeap<Reverse<usize>>,
    alive: bool,
    /// The generation of the process. Faults and wake-ups of an earlier generation are void.
    process: u16,
    /// The number of faults that keep the process stopped (`SIGSTOP`).
    stopped: u32,
    /// The number of faults that keep the host down.
    down: u32,
    /// The end of its current disk write.
    busy_until: Time,
    /// The inputs that arrived while it was stopped or busy, oldest first.
    inbox: VecDeque<Input>,
    /// `true` if its timer fired while it was stopped or busy.
    is_late: bool,
    tick: StreamId,
    desync: StreamId,
    disk: StreamId,
}

impl SimulatedSentinel {
    /// Creates a Sentinel that knows `known`, and registers its random streams.
    pub(super) fn new(
        id: SentinelId,
        plan: &SentinelPlan,
        known: impl IntoIterator<Item = InstanceId>,
        chooser: &mut RandomChooser,
    ) -> SimulatedSentinel {
        let subject = format!("{SENTINEL}/{}", id.0);
        let mut stream = |what: &str| {
            let name = RandomStreamName::from(format!("{subject}/{what}"));
            chooser.stream(name.called(&subject))
        };
        SimulatedSentinel {
            sentinel: Sentinel::new(id, plan.config.clone(), plan.primary, known),
            slots: Vec::new(),
            accepted: Vec::new(),
            vacant: BinaryHeap::new(),
            alive: false,
            process: 0,
            stopped: 0,
            down: 0,
            busy_until: Time::ZERO,
            inbox: VecDeque::new(),
            is_late: false,
            tick: stream("tick"),
            desync: stream("desync"),
            disk: stream("disk"),
        }
    }

    /// Applies the Sentinel rule of the run's behaviour. A remedy applies to every release. Without
    /// one, a release that the scenario names takes precedence.
    pub(super) fn follow(&mut self, behaviour: &Behaviour, names_release: bool) {
        if !names_release || behaviour.remedies.has(Remedy::ExpireDownReports) {
            self.sentinel
                .set_keeps_stale_down_reports(behaviour.stale_down_reports);
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.forget_process();
        self.process = 0;
        self.down = 0;
        self.sentinel.reset();
    }

    /// Returns whether a fault holds the process stopped.
    pub(super) fn is_stopped(&self) -> bool {
        self.stopped > 0
    }

    /// Returns the generation of the running process, if there is one.
    pub(super) fn generation(&self) -> Option<u32> {
        self.alive.then_some(self.process.into())
    }

    /// Returns whether a process can be started.
    pub(super) fn can_start(&self) -> bool {
        !self.alive && self.down == 0
    }

    /// Discards the queued inputs of a connection that Sentinel has closed
    /// (`instanceLinkCloseConnection`, 8.0.1). The next connection in its slot would get them.
    fn discard_inputs(&mut self, closed: ConnSlot) {
        self.inbox.retain(|input| {
            !matches!(
                *input,
                Input::Connected(slot) | Input::Disconnected(slot) | Input::Reply(slot, ..)
                    if slot == closed
            )
        });
    }

    /// Returns the connections on which data has arrived that the Sentinel has not read.
    fn connections_with_unread_input(&self) -> Vec<ConnId> {
        let unread = self.inbox.iter().filter_map(|input| match *input {
            Input::Reply(slot, ..) => *self.slots.get(slot.0 as usize)?,
            Input::Request(peer, _) => *self.accepted.get(peer.0 as usize)?,
            Input::Start
            | Input::Wake
            | Input::Command(_)
            | Input::Connected(_)
            | Input::Disconnected(_)
            | Input::Left(_) => None,
        });
        unread.collect()
    }

    fn forget_process(&mut self) {
        let SimulatedSentinel {
            sentinel: _,
            slots,
            accepted,
            vacant,
            alive,
            process,
            stopped,
            down: _,
            busy_until,
            inbox,
            is_late,
            tick: _,
            desync: _,
            disk: _,
        } = self;
        slots.clear();
        accepted.clear();
        vacant.clear();
        *alive = false;
        *process = process.wrapping_add(1);
        *stopped = 0;
        *busy_until = Time::ZERO;
        inbox.clear();
        *is_late = false;
    }
}

/// The connection on which an input arrives.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum SentinelSocket {
    Outgoing(u32),
    Incoming(u32),
    Operator,
}

/// Groups `inputs` by connection, in the order of each connection's first input. `epoll_wait` lists
/// the sockets in that order, and `aeProcessEvents` (8.0.1, ae.c) reads one after the other.
fn group_by_socket(inputs: &mut VecDeque<Input>) {
    let mut ranks = BTreeMap::new();
    let mut ranked = Vec::with_capacity(inputs.len());
    for (arrival, input) in inputs.drain(..).enumerate() {
        let socket = match input {
            Input::Connected(slot) | Input::Disconnected(slot) | Input::Reply(slot, ..) => {
                SentinelSocket::Outgoing(slot.0)
            }
            Input::Request(peer, _) | Input::Left(peer) => SentinelSocket::Incoming(peer.0),
            Input::Start | Input::Wake | Input::Command(_) => SentinelSocket::Operator,
        };
        ranked.push((*ranks.entry(socket).or_insert(arrival), input));
        if matches!(input, Input::Left(_)) {
            // The next input in this slot belongs to a new connection.
            ranks.remove(&socket);
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    inputs.extend(ranked.into_iter().map(|(_, input)| input));
}

impl ActiveRun<'_> {
    fn port(&mut self, id: SentinelId) -> &mut SimulatedSentinel {
        &mut self.state.sentinels[usize::from(id.0)]
    }

    /// Returns `None` for the leader if none has been elected.
    pub(super) fn resolve_sentinel(&self, target: SentinelTarget) -> Option<SentinelId> {
        match target {
            SentinelTarget::This(id) => Some(id),
            SentinelTarget::Leader => self.state.leader,
        }
    }

    /// Starts a Sentinel's process.
    pub(super) fn start_sentinel(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let host = self.state.plan.sentinel_host(id);
        let port = self.port(id);
        if port.alive || port.down > 0 {
            return;
        }
        port.alive = true;
        if self.is_real() {
            return self.start_real(InstanceId::Sentinel(id), sched);
        }
        self.state.net.listen(host, true);
        self.sentinel_input(id, Input::Start, sched);
    }

    /// Handles a Sentinel's timer.
    pub(super) fn sentinel_wake(&mut self, id: SentinelId, process: u16, sched: &mut Scheduler) {
        let port = self.port(id);
        if port.process != process {
            return;
        }
        if port.stopped > 0 || sched.now() < port.busy_until {
            port.is_late = true;
        } else {
            self.sentinel_turn(id, Input::Wake, sched);
        }
    }

    /// Hands a Sentinel an input, or queues it while the process is stopped or writing to disk.
    pub(super) fn sentinel_input(&mut self, id: SentinelId, input: Input, sched: &mut Scheduler) {
        let port = self.port(id);
        if !port.alive {
            return;
        }
        if port.stopped > 0 || sched.now() < port.busy_until || !port.inbox.is_empty() {
            port.inbox.push_back(input);
        } else {
            self.sentinel_turn(id, input, sched);
        }
    }

    /// Resumes a Sentinel after a disk write. A due timer runs before the queued inputs, since the
    /// event loop checks timers before it polls again (`aeProcessEvents`).
    pub(super) fn sentinel_ready(&mut self, id: SentinelId, process: u16, sched: &mut Scheduler) {
        loop {
            let port = self.port(id);
            if port.process != process || port.stopped > 0 || sched.now() < port.busy_until {
                return;
            }
            let timer = std::mem::take(&mut port.is_late).then_some(Input::Wake);
            let Some(input) = timer.or_else(|| port.inbox.pop_front()) else {
                return;
            };
            self.sentinel_turn(id, input, sched);
        }
    }

    /// Runs a Sentinel on one input and applies its effects. Messages leave after its disk writes.
    fn sentinel_turn(&mut self, id: SentinelId, input: Input, sched: &mut Scheduler) {
        let now = sched.now();
        let state = &mut *self.state;
        let port = &mut state.sentinels[usize::from(id.0)];
        if let Input::Command(command) = input
            && let Some(error) = port.sentinel.arity_error(command)
        {
            let steps = &mut state.recorder.steps;
            steps.sentinel_error(id, command, error.to_owned());
        }
        let mut context = Context {
            now,
            chooser: &mut sched.chooser,
            tick_stream: port.tick,
            desync_stream: port.desync,
            disk_stream: port.disk,
            particulars: &state.payloads.particulars,
            hellos: &mut state.hellos,
            effects: &mut state.sentinel_effects,
        };
        if let (Input::Request(peer, request), Some(outside)) = (input, &mut self.external)
            && let Some(call) = request.command.call()
        {
            let subscriber = (outside.external).call_sentinel(call, &port.sentinel.report(now));
            port.sentinel.set_subscriber(peer, subscriber);
            let answer = Effect::Answer(peer, request.tag, Reply::Module(call));
            context.effects.push(answer);
        } else {
            port.sentinel.handle(input, &mut context);
        }
        let process = port.process;
        let mut end = now;
        for effect in &state.sentinel_effects {
            if let Effect::Write(takes) = effect {
                end += *takes;
            }
        }
        port.busy_until = end;
        if end > now {
            sched.schedule(end, ScheduledEvent::SentinelReady(id, process).into());
        }
        // An event can fire a trigger that runs another Sentinel or kills this one. Take the vector
        // so that a nested turn starts with an empty one.
        let mut effects = std::mem::take(&mut self.state.sentinel_effects);
        for effect in effects.drain(..) {
            if self.port(id).process != process {
                break;
            }
            match effect {
                Effect::Dial(slot) => self.sentinel_dials(id, slot, end, sched),
                Effect::Send(slot, request) => self.sentinel_sends(id, slot, request, end, sched),
                Effect::Close(slot) => {
                    self.port(id).discard_inputs(slot);
                    let conn = self.port(id).slots.get_mut(slot.0 as usize);
                    if let Some(conn) = conn.and_then(Option::take) {
                        self.state
                            .net
                            .close(sched, end, conn, ConnectionSide::Initiator);
                    }
                }
                Effect::Answer(peer, tag, reply) => {
                    let conn = self.port(id).accepted.get(peer.0 as usize).copied();
                    if let Some(conn) = conn.flatten() {
                        let message = Message::Reply { tag, reply };
                        self.transmit(end, (conn, ConnectionSide::Acceptor), message, sched);
                    }
                }
                Effect::WakeAt(at) => {
                    let at = at + end.since(now);
                    sched.schedule(at, ScheduledEvent::SentinelWake(id, process).into());
                }
                Effect::Write(_) => {}
                Effect::Note { what, about, epoch } => {
                    let by = id;
                    let about = self.process_behind(about);
                    let event = TraceEvent::Sentinel {
                        by,
                        what,
                        about,
                        epoch,
                    };
                    self.emit_and_trigger(&event, sched);
                }
                Effect::Die => self.kill_sentinel(id, sched),
            }
        }
        effects.clear();
        self.state.sentinel_effects = effects;
    }

    fn sentinel_sends(
        &mut self,
        id: SentinelId,
        slot: ConnSlot,
        request: Request,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let conn = self.port(id).slots.get(slot.0 as usize).copied();
        if let Some(conn) = conn.flatten() {
            let message = Message::Request(request);
            self.transmit(at, (conn, ConnectionSide::Initiator), message, sched);
        }
    }

    fn sentinel_dials(&mut self, id: SentinelId, slot: ConnSlot, at: Time, sched: &mut Scheduler) {
        let plan = &self.state.plan;
        let from = plan.sentinel_host(id);
        let to = plan
            .names()
            .party_host(self.process_behind(slot.instance()));
        let conn = self.state.net.connect(sched, at, from, to, slot.0);
        if let InstanceId::Node(node) = slot.instance() {
            self.miss_if_vacated(conn, AddressBook::of(node), sched);
        }
        set_slot(&mut self.port(id).slots, slot.0, conn);
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }

    /// Handles the failure or the end of an outgoing connection.
    pub(super) fn sentinel_disconnected(
        &mut self,
        id: SentinelId,
        slot: ConnSlot,
        sched: &mut Scheduler,
    ) {
        if let Some(conn) = self.port(id).slots.get_mut(slot.0 as usize) {
            *conn = None;
        }
        self.sentinel_input(id, Input::Disconnected(slot), sched);
    }

    /// Assigns a slot to an accepted connection.
    pub(super) fn sentinel_accepts(&mut self, id: SentinelId, conn: ConnId) {
        let SimulatedSentinel {
            accepted, vacant, ..
        } = self.port(id);
        let free = vacant.pop().map(|Reverse(index)| index);
        let index = free.unwrap_or_else(|| {
            accepted.push(None);
            accepted.len() - 1
        });
        accepted[index] = Some(conn);
        self.state
            .net
            .set_cookie(conn, ConnectionSide::Acceptor, index as u32);
    }

    /// Handles the end of an accepted connection.
    pub(super) fn sentinel_left(
        &mut self,
        id: SentinelId,
        peer: IncomingConnSlot,
        sched: &mut Scheduler,
    ) {
        let (port, index) = (self.port(id), peer.0 as usize);
        if let Some(conn) = port.accepted.get_mut(index)
            && conn.take().is_some()
        {
            port.vacant.push(Reverse(index));
        }
        self.sentinel_input(id, Input::Left(peer), sched);
    }

    /// Applies a timeline step or a fault to a Sentinel.
    pub(super) fn on_sentinel(
        &mut self,
        which: SentinelTarget,
        action: &SentinelAction,
        lasts: Option<Duration>,
        sched: &mut Scheduler,
    ) {
        let Some(id) = self.resolve_sentinel(which) else {
            return;
        };
        match *action {
            SentinelAction::Commands(ref commands) => {
                for command in commands {
                    if self.is_real() {
                        let input = real::Input::SentinelCommand(*command);
                        self.real_input(InstanceId::Sentinel(id), input, sched);
                    } else {
                        self.sentinel_input(id, Input::Command(*command), sched);
                    }
                }
            }
            SentinelAction::Pause(own) => {
                if self.port(id).alive {
                    self.trace_sentinel(id, Note::Stopped, sched.now());
                    let port = self.port(id);
                    port.stopped += 1;
                    let undo = FaultUndo::ContinueSentinel(id, port.process);
                    self.schedule_undo(undo, lasts.unwrap_or(own), sched);
                }
            }
            SentinelAction::Crash(restart) => {
                self.kill_sentinel(id, sched);
                if let Some(after) = restart {
                    let at = sched.now() + lasts.unwrap_or(after);
                    sched.schedule(at, ScheduledEvent::SentinelBoot(id).into());
                }
            }
            SentinelAction::HostDown(own) => {
                let host = self.state.plan.sentinel_host(id);
                self.trace_sentinel(id, Note::HostDown, sched.now());
                self.port(id).down += 1;
                self.state.net.set_host_up(sched, host, false);
                self.state.net.abort_all(sched, host, |_, _| {});
                self.end_process(id);
                self.machine_input(InstanceId::Sentinel(id), real::Input::PowerLoss, sched);
                let undo = FaultUndo::SentinelHostUp(id);
                self.schedule_undo(undo, lasts.unwrap_or(own), sched);
            }
            SentinelAction::Restart => self.restart_sentinel(id, sched),
        }
    }

    /// Continues a stopped process. `epoll_wait` returns `EINTR`, so its timer runs first. It then
    /// reads socket by socket, so one peer's hello can overtake another's older vote request.
    pub(super) fn continue_sentinel(
        &mut self,
        id: SentinelId,
        process: u16,
        sched: &mut Scheduler,
    ) {
        let port = self.port(id);
        if port.process != process {
            return;
        }
        port.stopped -= 1;
        let stopped = port.stopped > 0;
        self.trace_sentinel(id, Note::GoesOn, sched.now());
        if stopped {
            return;
        }
        if self.is_real() {
            return self.real_input(InstanceId::Sentinel(id), real::Input::Continue, sched);
        }
        group_by_socket(&mut self.port(id).inbox);
        if std::mem::take(&mut self.port(id).is_late) {
            self.sentinel_turn(id, Input::Wake, sched);
        }
        self.sentinel_ready(id, process, sched);
    }

    /// Brings a Sentinel's host back up and restarts its process.
    pub(super) fn sentinel_host_up(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let host = self.state.plan.sentinel_host(id);
        let port = self.port(id);
        port.down -= 1;
        let down = port.down > 0;
        if !down {
            self.trace_sentinel(id, Note::HostUp, sched.now());
            self.state.net.set_host_up(sched, host, true);
            self.restart_sentinel(id, sched);
        }
    }

    /// Restarts a Sentinel, unless it is running or its host is down.
    pub(super) fn restart_sentinel(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let port = self.port(id);
        if !port.alive && port.down == 0 {
            self.trace_sentinel(id, Note::StartsAgain, sched.now());
            self.start_sentinel(id, sched);
        }
    }

    /// Kills a Sentinel. Its kernel survives and closes its connections.
    pub(super) fn kill_sentinel(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let host = self.state.plan.sentinel_host(id);
        self.trace_sentinel(id, Note::Dies, sched.now());
        let unread = self.port(id).connections_with_unread_input();
        self.close_sockets_of_dead_process(host, &unread, sched);
        self.end_process(id);
    }

    fn end_process(&mut self, id: SentinelId) {
        if self.is_real() {
            self.kill_real(InstanceId::Sentinel(id));
        }
        let port = self.port(id);
        if port.alive {
            port.sentinel.crash();
        }
        port.forget_process();
    }

    /// Traces an event of a Sentinel's process.
    fn trace_sentinel(&mut self, by: SentinelId, what: Note, now: Time) {
        let event = TraceEvent::Sentinel {
            by,
            what,
            about: InstanceId::Sentinel(by),
            epoch: 0,
        };
        self.emit(now, &event);
    }
}

#[cfg(test)]
mod tests {
    use rebound_server::valkey::{Command, RequestTag};

    use super::*;

    #[test]
    fn a_connection_in_a_reused_slot_is_read_after_older_connections() {
        let request = Request {
            tag: RequestTag::PUSHED,
            command: Command::Ping,
        };
        let ping = |slot| Input::Request(IncomingConnSlot(slot), request);
        let left = Input::Left(IncomingConnSlot(0));
        let mut inputs = VecDeque::from([ping(0), ping(1), left, ping(0), ping(1)]);
        group_by_socket(&mut inputs);
        assert_eq!(inputs, [ping(0), left, ping(1), ping(1), ping(0)]);
    }
}
