//! A modelled Sentinel as a process: its timers, connections and output.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use super::dispatch::ReceivingEndpoint;
use super::process::{Process, SocketOwner};
use super::{ActiveRun, ScheduledEvent, Scheduler, set_slot};

use crate::real;
use crate::trace::Event as TraceEvent;
use rebound_engine::{RandomChooser, RandomStreamName, StreamId, Time};
use rebound_net::{CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId, TcpEvent};
use rebound_scenario::scenario::{SENTINEL, SentinelPlan};
use rebound_server::sentinel::{
    ConnSlot, Context, Effect, IncomingConnSlot, Input, InstanceId, Sentinel, SentinelId,
};
use rebound_server::valkey::{AddressBook, Config, Message, Reply, Request};

/// A modelled Sentinel, with its connections and its pending inputs.
pub(super) struct ModelledSentinel {
    pub(super) sentinel: Sentinel,
    /// The outgoing connections, indexed by [`ConnSlot`].
    slots: Vec<Option<ConnId>>,
    /// The accepted connections, indexed by [`IncomingConnSlot`].
    accepted_conns: Vec<Option<ConnId>>,
    /// The free indices in `accepted_conns`. The lowest is reused first.
    vacant_slots: BinaryHeap<Reverse<usize>>,
    /// The end of its current disk write.
    busy_until: Time,
    /// The inputs that arrived while it was stopped or busy, oldest first.
    inbox: VecDeque<Input>,
    /// `true` if its timer fired while it was stopped or busy.
    is_late: bool,
    /// `true` if `SIGTERM` arrived while it was stopped.
    has_pending_sigterm: bool,
    tick_stream: StreamId,
    desync_stream: StreamId,
    disk_stream: StreamId,
}

impl ModelledSentinel {
    /// Creates a Sentinel that knows `known`, and registers its random streams.
    pub(super) fn new(
        id: SentinelId,
        plan: &SentinelPlan,
        known: impl IntoIterator<Item = InstanceId>,
        chooser: &mut RandomChooser,
    ) -> ModelledSentinel {
        let subject = format!("{SENTINEL}/{}", id.0);
        let mut stream = |what: &str| {
            let name = RandomStreamName::from(format!("{subject}/{what}"));
            chooser.stream(name.called(&subject))
        };
        ModelledSentinel {
            sentinel: Sentinel::new(id, plan.config.clone(), plan.primary, known),
            slots: Vec::new(),
            accepted_conns: Vec::new(),
            vacant_slots: BinaryHeap::new(),
            busy_until: Time::ZERO,
            inbox: VecDeque::new(),
            is_late: false,
            has_pending_sigterm: false,
            tick_stream: stream("tick"),
            desync_stream: stream("desync"),
            disk_stream: stream("disk"),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.forget_process();
        self.sentinel.reset();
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

    /// Returns whether the connection that the Sentinel knows as `peer` has closed in the meantime.
    fn has_unread_close(&self, peer: IncomingConnSlot) -> bool {
        self.inbox
            .iter()
            .any(|input| matches!(*input, Input::Left(left) if left == peer))
    }

    /// Returns the connections on which data has arrived that the Sentinel has not read.
    fn connections_with_unread_input(&self) -> Vec<ConnId> {
        let unread = self.inbox.iter().filter_map(|input| match *input {
            Input::Reply(slot, ..) => *self.slots.get(slot.0 as usize)?,
            Input::Request(peer, _) => *self.accepted_conns.get(peer.0 as usize)?,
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
        let ModelledSentinel {
            sentinel: _,
            slots,
            accepted_conns,
            vacant_slots,
            busy_until,
            inbox,
            is_late,
            has_pending_sigterm,
            tick_stream: _,
            desync_stream: _,
            disk_stream: _,
        } = self;
        slots.clear();
        accepted_conns.clear();
        vacant_slots.clear();
        *busy_until = Time::ZERO;
        inbox.clear();
        *is_late = false;
        *has_pending_sigterm = false;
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

/// A modelled Sentinel.
#[derive(Copy, Clone)]
pub(super) struct SentinelHandle(pub(super) SentinelId);

impl Process for SentinelHandle {
    fn start(&self, run: &mut ActiveRun<'_>, _restarted: bool, sched: &mut Scheduler) {
        let host = run.state.plan.sentinel_host(self.0);
        run.state.net.listen(host, true);
        run.deliver_sentinel_input(self.0, Input::Start, sched);
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "new inputs are for real servers"
    )]
    fn handle(&self, run: &mut ActiveRun<'_>, input: real::Input, sched: &mut Scheduler) {
        let id = self.0;
        match input {
            real::Input::SentinelCommand(command) => {
                run.deliver_sentinel_input(id, Input::Command(command), sched);
            }
            // A Sentinel has no replicas to wait for and no data to save.
            real::Input::Terminate if !run.sentinel_host(id).life.is_stopped() => {
                run.kill_sentinel(id, sched);
            }
            real::Input::Terminate => run.modelled_sentinel(id).has_pending_sigterm = true,
            real::Input::Continue if run.modelled_sentinel(id).has_pending_sigterm => {
                run.kill_sentinel(id, sched);
            }
            real::Input::Continue => run.on_sentinel_continued(id, sched),
            real::Input::ChangeVersion(index) => {
                let release = run.restart_version(index).version.sentinel;
                run.modelled_sentinel(id).sentinel.set_release(release);
            }
            _ => {}
        }
    }

    fn close_sockets(&self, run: &mut ActiveRun<'_>, host: HostId, sched: &mut Scheduler) {
        let unread = run
            .modelled_sentinel(self.0)
            .connections_with_unread_input();
        run.close_modelled_sockets(host, &unread, sched);
    }

    fn kill(&self, run: &mut ActiveRun<'_>, was_alive: bool) {
        let model = run.modelled_sentinel(self.0);
        if was_alive {
            model.sentinel.crash();
        }
        model.forget_process();
    }
}

impl SocketOwner for SentinelHandle {
    fn accept(self, run: &mut ActiveRun<'_>, conn: ConnId, sched: &mut Scheduler) {
        let ModelledSentinel {
            accepted_conns,
            vacant_slots,
            ..
        } = run.modelled_sentinel(self.0);
        let free = vacant_slots.pop().map(|Reverse(index)| index);
        let index = free.unwrap_or_else(|| {
            accepted_conns.push(None);
            accepted_conns.len() - 1
        });
        accepted_conns[index] = Some(conn);

        let net = &mut run.state.net;
        let side = ConnectionSide::Acceptor;
        net.set_keepalive(sched, conn, side, Config::default().client_keepalive());
        net.set_cookie(conn, side, index as u32);
    }

    fn connected(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        outcome: Result<(), ConnectFailure>,
        sched: &mut Scheduler,
    ) {
        let slot = ConnSlot(end.cookie);
        match outcome {
            Ok(()) => run.deliver_sentinel_input(self.0, Input::Connected(slot), sched),
            Err(_) => run.on_sentinel_outgoing_closed(self.0, slot, sched),
        }
    }

    #[inline]
    fn receive(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        message: &Message,
        sched: &mut Scheduler,
    ) {
        if let Message::Reply { tag, reply } = *message {
            let slot = ConnSlot(end.cookie);
            run.deliver_sentinel_input(self.0, Input::Reply(slot, tag, reply), sched);
        } else if let Message::Request(request) = *message {
            let slot = IncomingConnSlot(end.cookie);
            run.deliver_sentinel_input(self.0, Input::Request(slot, request), sched);
        }
    }

    fn closed(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        _how: CloseReason,
        sched: &mut Scheduler,
    ) {
        match end.side {
            ConnectionSide::Initiator => {
                run.on_sentinel_outgoing_closed(self.0, ConnSlot(end.cookie), sched)
            }
            ConnectionSide::Acceptor => {
                run.on_sentinel_incoming_closed(self.0, IncomingConnSlot(end.cookie), sched)
            }
        }
    }
}

impl ActiveRun<'_> {
    fn modelled_sentinel(&mut self, id: SentinelId) -> &mut ModelledSentinel {
        &mut self.state.modelled_sentinels[usize::from(id.0)]
    }

    /// Returns whether a Sentinel is stopped or writing to disk.
    fn is_sentinel_blocked(&mut self, id: SentinelId, now: Time) -> bool {
        self.sentinel_host(id).life.is_stopped() || now < self.modelled_sentinel(id).busy_until
    }

    /// Returns the end of a Sentinel's latest turn, if it is running and has read all its input.
    pub(super) fn sentinel_idle_at(&mut self, id: SentinelId) -> Option<Time> {
        let is_stopped = self.sentinel_host(id).life.is_stopped();
        let model = self.modelled_sentinel(id);
        (!is_stopped && model.inbox.is_empty()).then_some(model.busy_until)
    }

    /// Handles a Sentinel's timer.
    pub(super) fn wake_sentinel(&mut self, id: SentinelId, generation: u16, sched: &mut Scheduler) {
        if self.sentinel_host(id).life.generation != generation {
            return;
        }
        if self.is_sentinel_blocked(id, sched.now()) {
            self.modelled_sentinel(id).is_late = true;
        } else {
            self.run_sentinel_turn(id, Input::Wake, sched);
        }
    }

    /// Hands a Sentinel an input, or queues it while the process is stopped or writing to disk.
    fn deliver_sentinel_input(&mut self, id: SentinelId, input: Input, sched: &mut Scheduler) {
        if !self.sentinel_host(id).life.alive {
            return;
        }
        // An input must not overtake those that are still queued.
        if self.is_sentinel_blocked(id, sched.now()) || !self.modelled_sentinel(id).inbox.is_empty()
        {
            self.modelled_sentinel(id).inbox.push_back(input);
        } else {
            self.run_sentinel_turn(id, input, sched);
        }
    }

    /// Resumes a Sentinel after a disk write. A due timer runs before the queued inputs, since the
    /// event loop checks timers before it polls again (`aeProcessEvents`).
    pub(super) fn drain_sentinel_inbox(
        &mut self,
        id: SentinelId,
        generation: u16,
        sched: &mut Scheduler,
    ) {
        while self.sentinel_host(id).life.generation == generation
            && !self.is_sentinel_blocked(id, sched.now())
        {
            let model = self.modelled_sentinel(id);
            let timer = std::mem::take(&mut model.is_late).then_some(Input::Wake);
            let Some(input) = timer.or_else(|| model.inbox.pop_front()) else {
                return;
            };
            self.run_sentinel_turn(id, input, sched);
        }
    }

    /// Continues a stopped process. `epoll_wait` returns `EINTR`, so its timer runs first. It then
    /// reads socket by socket, so one peer's hello can overtake another's older vote request.
    fn on_sentinel_continued(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let generation = self.sentinel_host(id).life.generation;
        group_by_socket(&mut self.modelled_sentinel(id).inbox);
        if std::mem::take(&mut self.modelled_sentinel(id).is_late) {
            self.run_sentinel_turn(id, Input::Wake, sched);
        }
        self.drain_sentinel_inbox(id, generation, sched);
    }

    /// Runs a Sentinel on one input and applies its effects. Messages leave after its disk writes.
    fn run_sentinel_turn(&mut self, id: SentinelId, input: Input, sched: &mut Scheduler) {
        let now = sched.now();
        let state = &mut *self.state;
        let model = &mut state.modelled_sentinels[usize::from(id.0)];
        // A command with the wrong arguments causes no event, so the step tracker is told here.
        if let Input::Command(command) = input
            && let Some(error) = model.sentinel.arity_error(command)
        {
            let steps = &mut state.recorder.steps;
            steps.on_sentinel_error(id, command, error.to_owned());
        }

        let mut context = Context {
            now,
            chooser: &mut sched.chooser,
            tick_stream: model.tick_stream,
            desync_stream: model.desync_stream,
            disk_stream: model.disk_stream,
            particulars: &state.payloads.particulars,
            hellos: &mut state.hellos,
            effects: &mut state.sentinel_effects,
        };
        // A `call` is a real client's request. Its arguments are kept outside the model, so it is
        // executed there, on a report of the Sentinel's state.
        if let (Input::Request(peer, request), Some(clients)) = (input, &mut self.external)
            && let Some(call) = request.command.call()
        {
            let subscriber = (clients.external).call_sentinel(call, &model.sentinel.report(now));
            model.sentinel.set_subscriber(peer, subscriber);
            let answer = Effect::Answer(peer, request.tag, Reply::Module(call));
            context.effects.push(answer);
        } else {
            model.sentinel.handle(input, &mut context);
        }

        // The process is busy until its disk writes are done.
        let generation = state.sentinels[usize::from(id.0)].life.generation;
        let mut end = now;
        for effect in &state.sentinel_effects {
            if let Effect::Write(takes) = effect {
                end += *takes;
            }
        }
        model.busy_until = end;
        if end > now {
            sched.schedule(end, ScheduledEvent::SentinelReady(id, generation).into());
        }

        // An event can fire a trigger that runs another Sentinel or kills this one. Take the vector
        // so that a nested turn starts with an empty one.
        let mut effects = std::mem::take(&mut self.state.sentinel_effects);
        for effect in effects.drain(..) {
            if self.sentinel_host(id).life.generation != generation {
                break;
            }
            self.apply_sentinel_effect(id, generation, effect, end, sched);
        }
        effects.clear();
        self.state.sentinel_effects = effects;
    }

    /// Carries out one effect of a turn that began now and lasts until `end`.
    fn apply_sentinel_effect(
        &mut self,
        id: SentinelId,
        generation: u16,
        effect: Effect,
        end: Time,
        sched: &mut Scheduler,
    ) {
        match effect {
            Effect::Dial(slot) => self.dial_from_sentinel(id, slot, end, sched),
            Effect::Send(slot, request) => self.send_from_sentinel(id, slot, request, end, sched),
            Effect::Close(slot) => {
                self.modelled_sentinel(id).discard_inputs(slot);
                let conn = self.modelled_sentinel(id).slots.get_mut(slot.0 as usize);
                if let Some(conn) = conn.and_then(Option::take) {
                    self.state
                        .net
                        .close(sched, end, conn, ConnectionSide::Initiator);
                }
            }
            // The slot may already belong to the next connection.
            Effect::Answer(peer, ..) if self.modelled_sentinel(id).has_unread_close(peer) => {}
            Effect::Answer(peer, tag, reply) => {
                let conn = self
                    .modelled_sentinel(id)
                    .accepted_conns
                    .get(peer.0 as usize)
                    .copied();
                if let Some(conn) = conn.flatten() {
                    let message = Message::Reply { tag, reply };
                    self.transmit(end, (conn, ConnectionSide::Acceptor), message, sched);
                }
            }
            Effect::WakeAt(at) => {
                // `at` counts from the turn's start, but the timer starts after the disk writes.
                let at = at + end.since(sched.now());
                sched.schedule(at, ScheduledEvent::SentinelWake(id, generation).into());
            }
            Effect::Write(_) => {}
            Effect::Note { what, about, epoch } => {
                let event = TraceEvent::Sentinel {
                    by: id,
                    what,
                    about: self.process_behind(about),
                    epoch,
                };
                self.emit_and_trigger(&event, sched);
            }
            Effect::Die => self.kill_sentinel(id, sched),
        }
    }

    fn send_from_sentinel(
        &mut self,
        id: SentinelId,
        slot: ConnSlot,
        request: Request,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let conn = self
            .modelled_sentinel(id)
            .slots
            .get(slot.0 as usize)
            .copied();
        if let Some(conn) = conn.flatten() {
            let message = Message::Request(request);
            self.transmit(at, (conn, ConnectionSide::Initiator), message, sched);
        }
    }

    fn dial_from_sentinel(
        &mut self,
        id: SentinelId,
        slot: ConnSlot,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let plan = &self.state.plan;
        let from = plan.sentinel_host(id);
        let to = plan
            .names()
            .party_host(self.process_behind(slot.instance()));
        let conn = self.state.net.connect(sched, at, from, to, slot.0);
        if let InstanceId::Node(node) = slot.instance() {
            self.miss_if_vacated(conn, AddressBook::of(node), sched);
        }
        set_slot(&mut self.modelled_sentinel(id).slots, slot.0, conn);
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }

    /// Handles the failure or the end of an outgoing connection.
    fn on_sentinel_outgoing_closed(
        &mut self,
        id: SentinelId,
        slot: ConnSlot,
        sched: &mut Scheduler,
    ) {
        if let Some(conn) = self.modelled_sentinel(id).slots.get_mut(slot.0 as usize) {
            *conn = None;
        }
        self.deliver_sentinel_input(id, Input::Disconnected(slot), sched);
    }

    /// Handles the end of an accepted connection.
    fn on_sentinel_incoming_closed(
        &mut self,
        id: SentinelId,
        peer: IncomingConnSlot,
        sched: &mut Scheduler,
    ) {
        let model = self.modelled_sentinel(id);
        let index = peer.0 as usize;
        if let Some(conn) = model.accepted_conns.get_mut(index)
            && conn.take().is_some()
        {
            model.vacant_slots.push(Reverse(index));
        }
        self.deliver_sentinel_input(id, Input::Left(peer), sched);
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
