//! A client's connections: dialling, greeting, choosing one for a command, abandoning, losing.

use super::cluster_policy::Trouble;
use super::note::CommandOutcome;
use super::policy::{AskOver, Reach};
use super::pool::{Class, Stage};
use super::spec::ClientSpec;
use super::state::{Client, Own, own_tag};
use super::units::Progress;
use super::{ConnSlot, Context, Effect};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, AddressBook, Command, NodeId, Request, Tag};

impl Client {
    /// Opens a connection.
    pub(super) fn dial(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        class: Class,
        addr: Addr,
    ) -> u32 {
        let slot = self
            .conns
            .open(class, addr, ctx.now + spec.policy.dial_timeout);
        ctx.effects.push(Effect::Dial(ConnSlot(slot), addr));
        slot
    }

    /// A connection that was dialled by name leads to this node.
    pub fn leads_to(&mut self, slot: ConnSlot, node: NodeId) {
        self.conns.at(slot.0).node = AddressBook::of(node);
    }

    /// A connection to `addr`: an idle one, a new one while there may be more, or the least
    /// busy.
    #[inline(always)]
    pub(super) fn connection_to(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        class: Class,
        addr: Addr,
    ) -> u32 {
        let most = match class {
            Class::Shared => u32::from(spec.workload.connections),
            Class::Subscriber | Class::Questions => 1,
            Class::Blocking | Class::Next | Class::Events => u32::MAX,
        };
        let chosen = self.conns.choose((class, addr), most);
        chosen.unwrap_or_else(|| self.dial(spec, ctx, class, addr))
    }

    /// A connection on which to ask for a role, a map or the primary.
    pub(super) fn connection_to_ask(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        addr: Addr,
    ) -> u32 {
        let shared = match spec.policy.ask_over {
            AskOver::Shared => true,
            AskOver::Own | AskOver::New => spec.is_sentinel(addr),
            AskOver::NewAtStart => (self.topology.as_ref()).is_none_or(|map| map.slots.is_filled()),
        };
        let class = if shared {
            Class::Shared
        } else {
            Class::Questions
        };
        self.connection_to(spec, ctx, class, addr)
    }

    /// Closes a connection that was made for one question, which has been answered.
    pub(super) fn question_answered(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
    ) {
        if spec.policy.ask_over != AskOver::Own && self.conns.at(slot).class == Class::Questions {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
        }
    }

    pub(super) fn connected(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if !self.conns.is_used(slot) {
            return;
        }
        let policy = &spec.policy;
        let greeting = [
            policy.capa.then_some(Command::ClientCapa),
            policy.readonly.then_some(Command::ReadOnly),
        ];
        let mut missing = 0;
        for command in greeting.into_iter().flatten() {
            missing += 1;
            self.send(ctx, slot, own_tag(Own::Greeting), command);
        }
        self.conns.at(slot).stage = Stage::Greeting(missing);
        if missing == 0 {
            self.ready(spec, ctx, slot);
        }
    }

    /// A reply to the greeting. Errors are tolerated: 7.2 knows neither of the two commands.
    pub(super) fn greeted(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        let conn = self.conns.at(slot);
        if let Stage::Greeting(missing) = conn.stage {
            conn.stage = Stage::Greeting(missing.saturating_sub(1));
            if missing <= 1 {
                self.ready(spec, ctx, slot);
            }
        }
    }

    fn ready(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        let conn = self.conns.at(slot);
        conn.stage = Stage::Ready;
        conn.deadline = Time::NEVER;
        if self.moving.is_some_and(|moving| moving.slot == slot) {
            self.moved(spec, ctx);
        }
        if std::mem::take(&mut self.conns.at(slot).probe) {
            self.ask_role(spec, ctx, slot);
        }
        if std::mem::take(&mut self.conns.at(slot).asks_topology) {
            self.ask_topology(spec, ctx, slot);
        }
        if self.conns.at(slot).class == Class::Events {
            self.listen(ctx, slot);
        }
        self.flush(spec, ctx, slot);
    }

    /// Sends what waits for a connection, up to and including the next transaction.
    pub(super) fn flush(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        let generation = self.conns.at(slot).generation;
        loop {
            let conn = self.conns.at(slot);
            if conn.stage != Stage::Ready || conn.generation != generation || conn.held {
                return;
            }
            let Some(unit) = conn.waiting.pop_front() else {
                return;
            };
            self.transmit(spec, ctx, unit, slot);
        }
    }

    pub(super) fn send(&mut self, ctx: &mut Context<'_>, slot: u32, tag: Tag, command: Command) {
        ctx.effects
            .push(Effect::Send(ConnSlot(slot), Request { tag, command }));
    }

    /// Ends a MULTI that a redirected EXEC may have left open.
    pub(super) fn clean(&mut self, ctx: &mut Context<'_>, slot: u32) {
        if std::mem::take(&mut self.conns.at(slot).dirty) {
            self.send(ctx, slot, own_tag(Own::Discard), Command::Discard);
        }
    }

    /// A connection that will not open, in time or at all.
    pub(super) fn dial_failed(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if !self.conns.is_used(slot) {
            return;
        }
        let mut waiting = self.take_waiting(slot);
        let probing = self.conns.at(slot).probe;
        let asks_topology = self.conns.at(slot).asks_topology;
        self.gone(spec, ctx, slot);
        if self.topology.is_some() {
            self.topology_lost(spec, ctx, slot, asks_topology, Trouble::Unreachable);
        }
        if self.moving.is_some_and(|moving| moving.slot == slot) {
            self.move_failed(spec, ctx);
        }
        if probing {
            self.probe_failed(spec, ctx);
        }
        for unit in waiting.drain(..) {
            self.unreachable(spec, ctx, unit);
        }
        self.conns.scratch = waiting;
    }

    /// An open connection is over. `late` is the unit whose time-out made the client close it.
    pub(super) fn lost(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        late: Option<u16>,
    ) {
        if !self.conns.is_used(slot) {
            return;
        }
        let conn = self.conns.at(slot);
        if conn.stage != Stage::Ready {
            // Closed while it was greeting.
            self.dial_failed(spec, ctx, slot);
            return;
        }
        let expected = conn.abandoned;
        let mut affected = self.take_waiting(slot);
        let unsent = affected.len();
        affected.extend(self.units.on(self.conns.at(slot)));
        affected[unsent..].sort_unstable();
        self.gone(spec, ctx, slot);
        for unit in &affected {
            self.units.at(*unit).state = Progress::Idle;
        }
        if self.probe.slot == Some(slot) {
            self.probe_failed(spec, ctx);
        }
        if self.topology.is_some() && !expected {
            let trouble = match late {
                Some(_) => Trouble::Timeout,
                None => Trouble::LostConnection,
            };
            self.topology_lost(spec, ctx, slot, false, trouble);
        }
        for (place, unit) in affected.drain(..).enumerate() {
            if place < unsent {
                self.dispatch(spec, ctx, unit);
            } else {
                let cause = if late == Some(unit) {
                    CommandOutcome::TimedOut
                } else {
                    CommandOutcome::Disconnected
                };
                self.interrupted(spec, ctx, unit, cause);
            }
        }
        self.conns.scratch = affected;
    }

    /// The slot is free. A client of Sentinels draws its conclusions.
    fn gone(&mut self, spec: &ClientSpec, ctx: &Context<'_>, slot: u32) {
        let conn = self.conns.at(slot);
        let (addr, class) = (conn.addr, conn.class);
        self.conns.release(slot);
        self.doubt(spec, addr);
        if class == Class::Events {
            self.stopped_listening(ctx.now);
        }
    }

    /// Leaves the connections to a node that is the primary no more.
    pub(super) fn leave(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, addr: Addr) {
        // Until a search finds another primary, a displaced command dials `addr` again. Closing
        // that new connection too would displace the command again, forever.
        let existing = self.conns.dialled();
        let mut passed = 0;
        while let Some(slot) = self.conns.next_pooled(&mut passed)
            && passed <= existing
        {
            if self.conns.at(slot).addr != addr {
                continue;
            }
            let mut homeless = self.take_waiting(slot);
            self.abandon(spec, ctx, slot);
            for unit in homeless.drain(..) {
                self.units.at(unit).state = Progress::Idle;
                self.dispatch(spec, ctx, unit);
            }
            self.conns.scratch = homeless;
        }
    }

    /// The client closes an open connection because of a time-out.
    pub(super) fn hang_up(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        late: Option<u16>,
    ) {
        ctx.effects.push(Effect::Close(ConnSlot(slot)));
        self.lost(spec, ctx, slot, late);
    }

    pub(super) fn take_waiting(&mut self, slot: u32) -> Vec<u16> {
        let mut taken = std::mem::take(&mut self.conns.scratch);
        taken.clear();
        taken.extend(self.conns.at(slot).waiting.drain(..));
        taken
    }

    /// Leaves all connections but `kept`; what waits for them goes elsewhere.
    pub(super) fn abandon_pool(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        kept: Option<u32>,
    ) {
        let mut homeless = std::mem::take(&mut self.conns.scratch);
        homeless.clear();
        let keeps_subscriptions = spec.policy.reach == Reach::NewPool;
        let mut passed = 0;
        while let Some(slot) = self.conns.next_pooled(&mut passed) {
            let conn = self.conns.at(slot);
            let borrowed = keeps_subscriptions && conn.class == Class::Subscriber;
            if Some(slot) == kept || conn.class == Class::Next || borrowed {
                continue;
            }
            homeless.extend(conn.waiting.drain(..));
            self.abandon(spec, ctx, slot);
        }
        for unit in homeless.drain(..) {
            self.units.at(unit).state = Progress::Idle;
            self.dispatch(spec, ctx, unit);
        }
        self.conns.scratch = homeless;
    }

    fn abandon(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        self.conns.leave_pool(slot);
        let linger = spec.policy.linger;
        let conn = self.conns.at(slot);
        conn.abandoned = true;
        let probing = std::mem::take(&mut conn.probe);
        let unused = conn.stage != Stage::Ready;
        if unused || (linger == Duration::ZERO && conn.load == 0) {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            if probing || self.probe.slot == Some(slot) {
                self.probe_failed(spec, ctx);
            }
        } else if linger > Duration::ZERO {
            let generation = conn.generation;
            self.conns
                .lingering
                .push_back((ctx.now + linger, slot, generation));
        }
    }

    /// A unit no longer occupies its connection.
    #[inline(always)]
    pub(super) fn release_connection(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
    ) {
        let work = self.units.at(unit);
        work.state = Progress::Idle;
        work.deadline = Time::NEVER;
        let (slot, transaction) = (work.slot, work.transaction);
        self.units.unload(unit, self.conns.at(slot));
        self.conns.relieved(slot);
        let conn = self.conns.at(slot);
        if conn.abandoned && conn.load == 0 && spec.policy.linger == Duration::ZERO {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            if self.probe.slot == Some(slot) {
                self.probe_failed(spec, ctx);
            }
        } else if transaction {
            conn.held = false;
            self.flush(spec, ctx, slot);
        }
    }

    /// Closes what has lingered long enough, and gives up on what will not open.
    #[inline]
    pub(super) fn run_connections(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if !self.conns.lingering.is_empty() || self.conns.earliest <= ctx.now {
            self.end_connections(spec, ctx);
        }
    }

    #[inline(never)]
    fn end_connections(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        while let Some((at, slot, generation)) = self.conns.lingering.front().copied() {
            if at > ctx.now {
                break;
            }
            self.conns.lingering.pop_front();
            if self.conns.is_used(slot) && self.conns.at(slot).generation == generation {
                self.hang_up(spec, ctx, slot, None);
            }
        }
        if ctx.now < self.conns.earliest {
            return;
        }
        while let Some(slot) = self.conns.oldest_unready()
            && self.conns.at(slot).deadline <= ctx.now
        {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.dial_failed(spec, ctx, slot);
        }
        let next = self.conns.oldest_unready();
        self.conns.earliest = next.map_or(Time::NEVER, |slot| self.conns.at(slot).deadline);
    }
}
