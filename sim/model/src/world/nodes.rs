//! Drives the simulated servers: schedules their event loops, and executes their output.
//!
//! A *turn* is one iteration of a server's event loop. It is computed at once, but keeps the
//! process busy for a virtual duration.
//!
//! # Re-entrancy
//!
//! Applying an effect can fire a timeline trigger. A step without a delay runs immediately, so it
//! can start another node's turn, or kill this node, while this node's effects are half applied.
//! All nodes therefore use `node_effects` as a stack: a turn appends its effects, applies only
//! those, and truncates the vector to its previous length.

use super::bus::{BusLinks, NodeRandomSource};
use super::external_clients::ExternalClientConnections;
use super::inspection::StreamArrival;
use super::memory::LARGE_TURN;
use super::prefetch::EFFECTS_AHEAD;
use super::sequence::NodeReadiness;
use super::slowdown::{Slowdown, slowed_length};
use super::{ActiveRun, ScheduledEvent, Scheduler, WorldState, transmit};

use crate::trace::{Event as TraceEvent, FaultKind};
use rebound_engine::{Duration, StreamId, Time};
use rebound_net::{ConnId, ConnectFailure, ConnectionSide, HostId, TcpEvent};
use rebound_scenario::scenario::{Trigger, TriggerMessage};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{
    Addr, AddressBook, Behaviour, BusLinkEvent, Command, Config, ConnSlot, Effect, EventLoopTurn,
    FailoverState, HostClock, Input, Message, NodeId, PrimaryLinkId, Reply, Request, RequestTag,
    Role, Server, ServerEvent, ServerStartMode,
};

/// The cookie of a connection in [`NodeProcess::excess`], which has no [`ConnSlot`].
pub(super) const EXCESS_COOKIE: u32 = u32::MAX;

/// A simulated server, with the state of its process and its host.
pub(super) struct NodeProcess {
    pub(super) server: Server,
    pub(super) behaviour: &'static Behaviour,
    pub(super) config: Config,
    /// The end of the current turn.
    pub(super) busy_until: Time,
    /// The earliest scheduled wake-up.
    pub(super) armed: Time,
    /// `true` from the end of the boot time until the process dies.
    pub(super) alive: bool,
    /// The launch time of the current or next process, or [`Time::NEVER`] if none is planned.
    pub(super) begun: Time,
    /// The role that the process reported last.
    pub(super) role: Option<Role>,
    pub(super) readiness: NodeReadiness,
    /// The number of faults that keep the process stopped (`SIGSTOP`).
    pub(super) stopped: u32,
    /// `true` if a signal has interrupted the event loop's sleep since the last turn.
    pub(super) interrupted: bool,
    /// The active `slow` faults.
    pub(super) slowed: Vec<Slowdown>,
    /// The generation of the process. Faults of an earlier generation are void.
    pub(super) process: u32,
    /// The number of faults that make it refuse connections.
    pub(super) refusing: u32,
    /// The number of faults that keep the host down.
    pub(super) down: u32,
    /// The accepted connections, indexed by [`ConnSlot`].
    pub(super) slots: Vec<Option<ConnId>>,
    /// The connections beyond `maxclients` that the stopped process rejects when it continues.
    pub(super) excess: Vec<ConnId>,
    /// The outgoing connections: to its primary, and to the targets of slot migrations.
    pub(super) links: Vec<(PrimaryLinkId, ConnId)>,
    /// `None` for a standalone server.
    pub(super) bus: Option<BusLinks>,
    /// The random stream for the `run_id` of a standalone server.
    pub(super) run_ids: StreamId,
    /// The random stream for the cron phase at the start of the run.
    pub(super) phase: StreamId,
    /// The random stream for the clock offset and the cron drift.
    pub(super) clock: StreamId,
    /// The connection with an unanswered `PSYNC FAILOVER`.
    pub(super) handover: Option<ConnSlot>,
    /// The operator's commands so far. A command's index determines its tag.
    pub(super) operator: Vec<Command>,
    /// The key and the time of the operator's last acknowledged `SET`.
    pub(super) last_set: Option<(u32, Time)>,
    /// A stream entry that has arrived. Another replaces it once the server has applied it.
    pub(super) stream_arrival: Option<StreamArrival>,
}

impl NodeProcess {
    /// Returns whether a process is running or booting.
    pub(super) fn has_process(&self, now: Time) -> bool {
        self.alive || self.begun <= now
    }

    /// Returns the length of a turn that begins `now` and usually `takes` this long.
    #[inline]
    pub(super) fn slow_down(&self, now: Time, takes: Duration) -> Duration {
        if self.slowed.is_empty() {
            takes
        } else {
            slowed_length(&self.slowed, now, takes)
        }
    }

    pub(super) fn link(&self, link: PrimaryLinkId) -> Option<ConnId> {
        let mut links = self.links.iter();
        links
            .find(|(number, _)| *number == link)
            .map(|(_, conn)| *conn)
    }

    /// Returns the connections on which data has arrived that the server has not read.
    pub(super) fn connections_with_unread_input(&self) -> Vec<ConnId> {
        let inputs = self.server.unread_input().iter();
        let unread = inputs.filter_map(|input| match *input {
            Input::Request(slot, _) => *self.slots.get(slot.0 as usize)?,
            Input::LinkMessage(link, _) => self.link(link),
            Input::Bus(peer, BusLinkEvent::Message(way, _)) => self.bus.as_ref()?.link(peer, way),
            Input::Closed(..)
            | Input::LinkConnected(_)
            | Input::LinkFailed(..)
            | Input::LinkClosed(_)
            | Input::Bus(..)
            | Input::Terminate => None,
        });
        let mut unread: Vec<ConnId> = unread.chain(self.excess.iter().copied()).collect();
        unread.dedup();
        unread
    }

    /// Removes an outgoing connection and returns it.
    pub(super) fn forget_link(&mut self, link: PrimaryLinkId) -> Option<ConnId> {
        let conn = self.link(link);
        self.links.retain(|(number, _)| *number != link);
        conn
    }

    /// Queues a message for the server's next turn. Returns its kind if a trigger can wait for it.
    #[inline(always)]
    pub(super) fn receive(
        &mut self,
        side: ConnectionSide,
        cookie: u32,
        message: &Message,
        now: Time,
    ) -> Option<TriggerMessage> {
        assert!(self.alive, "nothing reaches a dead process");
        match side {
            ConnectionSide::Acceptor if cookie == EXCESS_COOKIE => None,
            ConnectionSide::Acceptor => {
                let Message::Request(request) = message else {
                    return None;
                };
                let slot = ConnSlot(cookie);
                self.server.deliver(Input::Request(slot, *request));
                let Command::Psync { failover: true, .. } = request.command else {
                    return None;
                };
                self.handover = Some(slot);
                Some(TriggerMessage::PsyncFailover)
            }
            ConnectionSide::Initiator => {
                if let Message::Stream(entry) = message {
                    self.note_stream_arrival(PrimaryLinkId(cookie), entry.end.bytes(), now);
                }
                self.server
                    .deliver(Input::LinkMessage(PrimaryLinkId(cookie), *message));
                let Message::Reply { reply, .. } = message else {
                    return None;
                };
                (self.server.awaits_psync_failover_reply() && *reply != Reply::NewLine)
                    .then_some(TriggerMessage::PsyncFailoverReply)
            }
        }
    }

    /// Prepares for a new run, which starts with this configuration and the replication ID of
    /// `root`.
    pub(super) fn reset(&mut self, given: &Config, root: NodeId) {
        let NodeProcess {
            server,
            behaviour: _,
            config,
            busy_until,
            armed,
            alive,
            begun,
            role,
            readiness,
            stopped,
            interrupted,
            slowed,
            process,
            refusing,
            down,
            slots,
            excess,
            links,
            bus,
            run_ids: _,
            phase: _,
            clock: _,
            handover,
            operator,
            last_set,
            stream_arrival,
        } = self;
        server.reset(root);
        config.clone_from(given);
        *busy_until = Time::ZERO;
        *armed = Time::NEVER;
        *alive = false;
        *begun = Time::NEVER;
        *role = None;
        *readiness = NodeReadiness::new(root);
        *stopped = 0;
        *interrupted = false;
        slowed.clear();
        *process = 0;
        *refusing = 0;
        *down = 0;
        slots.clear();
        excess.clear();
        links.clear();
        if let Some(bus) = bus {
            bus.forget();
        }
        *handover = None;
        operator.clear();
        *last_set = None;
        *stream_arrival = None;
    }
}

/// Returns the tag of the operator's command at this index.
fn operator_tag(order: usize) -> RequestTag {
    RequestTag::own(order as u32)
}

impl ActiveRun<'_> {
    #[inline]
    pub(super) fn node(&mut self, node: NodeId) -> &mut NodeProcess {
        &mut self.state.nodes[usize::from(node.0)]
    }

    /// Starts a node's process. One that is stopped while it boots starts when it continues.
    pub(super) fn boot(&mut self, id: NodeId, restarted: bool, sched: &mut Scheduler) {
        let node = self.node(id);
        if node.alive || node.down > 0 || node.stopped > 0 {
            return;
        }
        let start = if restarted || self.is_real() {
            ServerStartMode::Now
        } else {
            self.random_start(id, sched)
        };
        let primary = self.state.plan.nodes[usize::from(id.0)]
            .replica_of
            .map(AddressBook::of);
        let now = sched.now();
        let host = HostId(u32::from(id.0));
        if restarted {
            self.trace_node(FaultKind::Restart, FaultKind::Restart, id, sched);
        }
        if self.is_real() {
            self.node(id).alive = true;
            return self.start_real(InstanceId::Node(id), sched);
        }
        let listens = self.node(id).refusing == 0;
        self.state.net.listen(host, listens);
        self.listen_on_bus(id, true);
        let node = self.node(id);
        node.alive = true;
        node.busy_until = now;
        node.handover = None;
        node.operator.clear();
        node.last_set = None;
        node.stream_arrival = None;
        node.slots.clear();
        node.slots.push(None);
        let limit = self.state.effects_within_budget();
        self.node(id).server.limit_fan_out(limit);
        let before = self.state.node_effects.len();
        self.with_turn(id, sched, |server, turn| server.boot(primary, start, turn));
        self.apply_effects(id, before, now, sched);
        self.arm(id, sched);
    }

    /// Randomizes a process that is already running at time zero: the phases of its cron and of its
    /// PINGs to replicas, its clock offset and its cron drift. On idle machines, ten cron ticks were
    /// measured to take 1.004 to 1.006 s.
    fn random_start(&mut self, id: NodeId, sched: &mut Scheduler) -> ServerStartMode {
        let NodeProcess { phase, clock, .. } = *self.node(id);
        let ping_period = u64::from(self.node(id).config.repl_ping_replica_period);
        let cron = (sched.chooser).between(
            phase,
            "cron",
            Duration::ZERO,
            Duration::secs(1) - Duration(1),
        );
        let cron_runs = sched.chooser.below(phase, "replica-ping", ping_period);
        let mut below = |stream, topic, bound: Duration| {
            (sched.chooser).between(stream, topic, Duration::ZERO, bound - Duration(1))
        };
        ServerStartMode::Earlier {
            phase: cron + Duration::secs(cron_runs),
            clock: HostClock {
                ahead: below(clock, "clock-ahead", Duration::secs(1)),
                late: Duration::micros(400) + below(clock, "cron-late", Duration::micros(200)),
            },
            in_turn: true,
        }
    }

    /// Runs a turn for newly queued input, or schedules one if the server is busy or loading.
    #[inline(always)]
    pub(super) fn node_ready(&mut self, id: NodeId, sched: &mut Scheduler) {
        let now = sched.now();
        let node = self.node(id);
        if !node.alive || node.stopped > 0 {
            return;
        }
        let until = node.server.next_poll(now.max(node.busy_until));
        if now < until {
            self.arm_at(id, until, sched);
        } else {
            self.run_turn(id, sched);
        }
    }

    /// Handles a scheduled wake-up.
    pub(super) fn node_wake(&mut self, id: NodeId, sched: &mut Scheduler) {
        let now = sched.now();
        let node = self.node(id);
        // Wake-ups cannot be cancelled, so a superseded one is ignored when it fires.
        if now < node.armed {
            return;
        }
        node.armed = Time::NEVER;
        if !node.alive || node.stopped > 0 {
            return;
        }
        let until = node.server.next_poll(now.max(node.busy_until));
        if now < until {
            self.arm_at(id, until, sched);
        } else if node.server.has_input() || node.server.next_wake() <= now {
            self.run_turn(id, sched);
        } else {
            self.arm(id, sched);
        }
    }

    #[inline(always)]
    fn arm(&mut self, id: NodeId, sched: &mut Scheduler) {
        let node = self.node(id);
        let at = node.server.next_wake().max(node.busy_until);
        self.arm_at(id, at, sched);
    }

    #[inline]
    fn arm_at(&mut self, id: NodeId, at: Time, sched: &mut Scheduler) {
        let node = self.node(id);
        if at < node.armed {
            node.armed = at;
            sched.schedule(at, ScheduledEvent::NodeWake(id).into());
        }
    }

    /// Calls `act` with a node's server and its [`EventLoopTurn`]. Effects are appended to `node_effects`.
    #[inline(always)]
    fn with_turn<R>(
        &mut self,
        id: NodeId,
        sched: &mut Scheduler,
        act: impl FnOnce(&mut Server, &mut EventLoopTurn<'_>) -> R,
    ) -> R {
        let now = sched.now();
        let state = &mut *self.state;
        let node = &mut state.nodes[usize::from(id.0)];
        let mut chance = NodeRandomSource::of(node, &mut sched.chooser);
        let mut turn = state.payloads.turn(
            now,
            &mut node.config,
            node.behaviour,
            &state.addresses,
            &mut chance,
            &mut state.node_effects,
        );
        turn.pops_until = state.plan.limits.load_until;
        turn.module = self
            .external
            .as_mut()
            .map(ExternalClientConnections::module);
        act(&mut node.server, &mut turn)
    }

    /// Runs one iteration of a server's event loop. Its output leaves at the end, as in
    /// `beforeSleep`.
    #[inline(never)]
    fn run_turn(&mut self, id: NodeId, sched: &mut Scheduler) {
        let now = sched.now();
        let node = self.node(id);
        assert!(
            node.alive && node.stopped == 0 && node.busy_until <= now,
            "a process that is dead, stopped or busy has no turn"
        );
        let interrupted = std::mem::take(&mut node.interrupted);
        let WorldState { nodes, net, .. } = &mut *self.state;
        let NodeProcess { server, slots, .. } = &mut nodes[usize::from(id.0)];
        server.measure_output_buffers(|slot| {
            let conn = slots.get(slot.0 as usize).copied().flatten();
            conn.map_or(0, |conn| net.undelivered(conn, ConnectionSide::Acceptor))
        });
        let before = self.state.node_effects.len();
        let takes = self.with_turn(id, sched, |server, turn| {
            if interrupted {
                server.turn_without_input(turn)
            } else {
                server.turn(turn)
            }
        });
        let node = self.node(id);
        let end = now + node.slow_down(now, takes);
        // Set before the effects are applied, so that a trigger cannot start a nested turn of this
        // node while the present one lasts.
        node.busy_until = end;
        if self.state.node_effects.len() > LARGE_TURN {
            self.state.check_budgets_of_turn(before, sched);
        }
        self.apply_effects(id, before, end, sched);
        rebound_engine::memory::release_burst(&mut self.state.node_effects);
        if interrupted {
            self.arm_at(id, end, sched);
        }
        self.arm(id, sched);
    }

    /// Applies the effects from index `before` on, and pops them. Messages leave at `at`.
    ///
    /// The effects below `before` belong to the enclosing turn whose trigger led to this one.
    #[inline(always)]
    fn apply_effects(&mut self, id: NodeId, before: usize, at: Time, sched: &mut Scheduler) {
        // Iterate by index: `apply_effect` may re-enter `run_turn`, which pushes onto the same
        // vector and can reallocate it. The nested turn pops its effects before it returns.
        let mut next = before;
        while let Some(other) = self.apply_fast_effects(id, next, at, sched) {
            self.apply_effect(id, other, at, sched);
            next = other + 1;
        }
        self.state.node_effects.truncate(before);
    }

    /// The fast path for sends and gate events, which cannot fire a trigger.
    ///
    /// Applies such effects from `first` on, and returns the index of the first other effect.
    #[inline(always)]
    fn apply_fast_effects(
        &mut self,
        id: NodeId,
        first: usize,
        at: Time,
        sched: &mut Scheduler,
    ) -> Option<usize> {
        let WorldState {
            nodes,
            node_effects,
            net,
            recorder,
            ..
        } = &mut *self.state;
        let node = &nodes[usize::from(id.0)];
        if !node.alive {
            // A trigger fired by an earlier effect has killed the process, so the rest is void.
            return None;
        }
        let mut left = &node_effects[first..];
        while let [effect, rest @ ..] = left {
            if let Effect::Send(slot, message) = effect
                && *slot != ConnSlot::OPERATOR
                && node.handover.is_none()
                && let Some(&Some(conn)) = node.slots.get(slot.0 as usize)
            {
                let end = (conn, ConnectionSide::Acceptor);
                transmit(net, &mut self.sink, at, end, message, sched);
                if left.len() > 3 * EFFECTS_AHEAD {
                    node.prefetch_replies(left, net, &sched.chooser);
                }
            } else if let Effect::Note(note @ ServerEvent::Gate { .. }) = effect {
                recorder.record_node(&mut self.sink, sched.now(), id, note);
            } else {
                return Some(node_effects.len() - left.len());
            }
            left = rest;
        }
        None
    }

    #[inline(never)]
    fn apply_effect(&mut self, id: NodeId, index: usize, at: Time, sched: &mut Scheduler) {
        match self.state.node_effects[index] {
            Effect::Send(ConnSlot::OPERATOR, message) => self.operator_reply(id, message, sched),
            Effect::Send(slot, message) => self.node_sends(id, slot, message, at, sched),
            Effect::Close(slot) => {
                let slots = &mut self.node(id).slots;
                if let Some(conn) = slots.get_mut(slot.0 as usize).and_then(Option::take) {
                    self.state
                        .net
                        .close(sched, at, conn, ConnectionSide::Acceptor);
                }
            }
            Effect::Dial(link, address) => self.node_dials(id, link, address, at, sched),
            Effect::LinkSend(link, message) => {
                self.hand_over_sends(id, message, sched);
                if let Some(conn) = self.node(id).link(link) {
                    self.transmit(at, (conn, ConnectionSide::Initiator), message, sched);
                }
            }
            Effect::LinkClose(link) => {
                if let Some(conn) = self.node(id).forget_link(link) {
                    self.state
                        .net
                        .close(sched, at, conn, ConnectionSide::Initiator);
                }
            }
            Effect::BusDial(peer) => self.bus_dials(id, peer, at, sched),
            Effect::BusSend(peer, way, message) => {
                self.bus_sends(id, (peer, way), message, at, sched);
            }
            Effect::BusClose(peer, way) => self.bus_closes(id, (peer, way), at, sched),
            Effect::Panic => self.panicked(id, sched),
            Effect::Exit => self.exits(id, at, sched),
            Effect::Note(note) => self.emit_and_trigger(&TraceEvent::Node(id, note), sched),
        }
    }

    #[inline]
    fn node_sends(
        &mut self,
        id: NodeId,
        slot: ConnSlot,
        message: Message,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let node = self.node(id);
        if node.handover == Some(slot) {
            node.handover = None;
            self.trigger(
                Trigger::Sends(id, TriggerMessage::PsyncFailoverReply),
                sched,
            );
        }
        // The trigger may have killed the process, so the connection is looked up only now.
        let conn = self.node(id).slots.get(slot.0 as usize);
        if let Some(conn) = conn.copied().flatten() {
            self.transmit(at, (conn, ConnectionSide::Acceptor), message, sched);
        }
    }

    /// Fires the triggers that wait for a message of the hand-over to be sent.
    fn hand_over_sends(&mut self, id: NodeId, message: Message, sched: &mut Scheduler) {
        if self.state.waiting.is_empty() {
            return;
        }
        let Message::Request(Request { command, .. }) = message else {
            return;
        };
        let handing_over = match self.node(id).server.failover_state() {
            FailoverState::NoFailover => false,
            // In `waiting-for-sync`, a primary dials the target only if it demotes itself on
            // connecting.
            FailoverState::WaitForSync | FailoverState::InProgress => true,
        };
        if let Command::Psync { failover: true, .. } = command {
            self.trigger(Trigger::Sends(id, TriggerMessage::PsyncFailover), sched);
        } else if command == Command::Ping && handing_over {
            self.trigger(Trigger::Sends(id, TriggerMessage::HandshakePing), sched);
        }
    }

    fn node_dials(
        &mut self,
        id: NodeId,
        link: PrimaryLinkId,
        address: Addr,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let from = HostId(u32::from(id.0));
        let Some(target) = self.resolve_node(address) else {
            // Nobody listens there. The attempt fails in the server's next turn.
            self.node(id)
                .server
                .deliver(Input::LinkFailed(link, ConnectFailure::Refused));
            self.arm_at(id, at, sched);
            return;
        };
        let to = HostId(u32::from(target.0));
        let conn = self.state.net.connect(sched, at, from, to, link.0);
        // Cluster nodes learn each other's addresses over the bus.
        if self.state.plan.cluster.is_none() {
            self.miss_if_vacated(conn, address, sched);
        }
        self.node(id).links.push((link, conn));
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }

    fn operator_reply(&mut self, id: NodeId, message: Message, sched: &mut Scheduler) {
        let Message::Reply { tag, reply } = message else {
            return;
        };
        let orders = self.node(id).operator.iter().enumerate();
        let command = orders.rev().find(|(order, _)| operator_tag(*order) == tag);
        let command = command.map(|(_, command)| *command);
        let Some(command) = command else { return };
        let now = sched.now();
        self.inspect_operator_reply(id, command, reply, now);
        let note = ServerEvent::Operator {
            command: command.kind(),
            reply,
            claim: self.node(id).server.claim(),
        };
        self.emit(now, &TraceEvent::Node(id, note));
    }

    /// Runs an operator command on the node's own host, so no network fault affects it.
    pub(super) fn operator(&mut self, id: NodeId, command: Command, sched: &mut Scheduler) {
        let node = self.node(id);
        if !node.alive {
            return;
        }
        if self.is_real() {
            return self.real_command(id, command, sched);
        }
        let node = self.node(id);
        node.operator.push(command);
        let tag = operator_tag(node.operator.len() - 1);
        node.server.operator(tag, command);
        self.node_ready(id, sched);
    }

    /// Fires the triggers that wait for a role or failover state.
    ///
    /// A replica also reports its role whenever its link changes, which fires nothing.
    #[inline]
    pub(super) fn state_triggers(
        &mut self,
        node: NodeId,
        note: ServerEvent,
        sched: &mut Scheduler,
    ) {
        self.node(node).readiness.observe(&note);
        if let ServerEvent::Failover { state, .. } = note {
            self.trigger(Trigger::FailoverState(node, state), sched);
        } else if let ServerEvent::Role { role, .. } = note
            && self.node(node).role.replace(role) != Some(role)
        {
            let trigger = match role {
                Role::Primary => Trigger::Promoted(node),
                Role::Replica => Trigger::Demoted(node),
            };
            self.trigger(trigger, sched);
        }
    }
}
