//! Connection management: dialling, the handshake, selection, abandonment and loss.

use super::{Client, LibraryRequestKind};
use crate::event::CommandOutcome;
use crate::interface::{ConnSlot, Context, Effect};
use crate::policy::{InternalQueryConnMode, RedirectConnectionMode, RefreshTrigger};
use crate::spec::ClientSpec;
use crate::tables::batches::BatchState;
use crate::tables::pool::{ConnState, ConnectionPurpose};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, AddressBook, Command, NodeId, Request, RequestTag};

impl Client {
    /// Starts a connection attempt and returns its slot.
    pub(super) fn dial(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        class: ConnectionPurpose,
        addr: Addr,
    ) -> u32 {
        let deadline = spec.deadline_for(addr, ctx.now, spec.policy.dial_timeout);
        let slot = self.conns.open(class, addr, deadline);
        ctx.effects.push(Effect::Dial(ConnSlot(slot), addr));
        slot
    }

    /// Records the node that a connection dialled by host name has reached.
    pub fn set_resolved_node(&mut self, slot: ConnSlot, node: NodeId) {
        self.conns.conn_mut(slot.0).node = AddressBook::of(node);
    }

    /// Returns a connection to `addr`: an idle one, else a new one if the limit allows, else the
    /// least busy one.
    #[inline(always)]
    pub(super) fn connection_to(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        class: ConnectionPurpose,
        addr: Addr,
    ) -> u32 {
        let most = match class {
            ConnectionPurpose::Shared => u32::from(spec.workload.connections),
            ConnectionPurpose::Subscriber
            | ConnectionPurpose::Queries
            | ConnectionPurpose::Check => 1,
            ConnectionPurpose::Blocking | ConnectionPurpose::Move | ConnectionPurpose::Events => {
                u32::MAX
            }
        };
        let chosen = self.conns.choose((class, addr), most);
        chosen.unwrap_or_else(|| self.dial(spec, ctx, class, addr))
    }

    /// Returns a connection for `ROLE`, `CLUSTER SLOTS` or a query to a Sentinel.
    pub(super) fn query_connection(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        addr: Addr,
    ) -> u32 {
        let shared = match spec.policy.ask_over {
            InternalQueryConnMode::Shared => true,
            InternalQueryConnMode::Own | InternalQueryConnMode::New => spec.is_sentinel(addr),
            InternalQueryConnMode::NewAtStart => {
                (self.topology.as_ref()).is_none_or(|map| map.slots.is_filled())
            }
        };
        let class = if shared {
            ConnectionPurpose::Shared
        } else {
            ConnectionPurpose::Queries
        };
        self.connection_to(spec, ctx, class, addr)
    }

    /// Closes the connection of an answered query, if it was opened for that query alone.
    pub(super) fn finish_query(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if spec.policy.ask_over != InternalQueryConnMode::Own
            && self.conns.conn_mut(slot).class == ConnectionPurpose::Queries
        {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
        }
    }

    pub(super) fn on_connected(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if !self.conns.is_used(slot) {
            return;
        }
        let policy = &spec.policy;
        let handshake = [
            policy.capa.then_some(Command::ClientCapa),
            policy.readonly.then_some(Command::ReadOnly),
        ];
        let mut missing = 0;
        for command in handshake.into_iter().flatten() {
            missing += 1;
            self.send(ctx, slot, LibraryRequestKind::Handshake.tag(), command);
        }
        self.conns.conn_mut(slot).state = ConnState::Handshake(missing);
        if missing == 0 {
            self.on_ready(spec, ctx, slot);
        }
    }

    /// Counts a reply to the handshake. Errors are ignored, because 7.2 rejects both commands.
    pub(super) fn on_handshake_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
    ) {
        let conn = self.conns.conn_mut(slot);
        if let ConnState::Handshake(missing) = conn.state {
            conn.state = ConnState::Handshake(missing.saturating_sub(1));
            if missing <= 1 {
                self.on_ready(spec, ctx, slot);
            }
        }
    }

    /// Marks a connection as ready, and sends the queries and batches that have waited for it.
    fn on_ready(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        let conn = self.conns.conn_mut(slot);
        conn.state = ConnState::Ready;
        conn.deadline = Time::NEVER;
        let addr = conn.addr;

        // A check only tests whether the node accepts connections.
        if conn.class == ConnectionPurpose::Check {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            self.on_node_checked(addr, ctx.now);
            return self.close_breaker(spec, addr);
        }

        self.end_outage(addr);
        // A client that dialled this connection to follow a redirect can now move to its node.
        if self
            .pending_switch
            .is_some_and(|moving| moving.slot == slot)
        {
            self.complete_move(spec, ctx);
        }

        // A probe is the query for the primary. `asks_also` marks a slot map query that no refresh
        // waits for.
        if std::mem::take(&mut self.conns.conn_mut(slot).probe) {
            self.send_probe_query(spec, ctx, slot);
        }
        if std::mem::take(&mut self.conns.conn_mut(slot).asks_topology) {
            self.send_topology_query(spec, ctx, slot);
        }
        if std::mem::take(&mut self.conns.conn_mut(slot).asks_also) {
            self.send_cluster_slots(ctx, slot);
        }
        if self.conns.conn_mut(slot).class == ConnectionPurpose::Events {
            self.subscribe_to_events(ctx, slot);
        }

        self.flush(spec, ctx, slot);
    }

    /// Sends the batches queued on a connection, up to and including the next transaction.
    pub(super) fn flush(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        let generation = self.conns.conn_mut(slot).generation;
        loop {
            let conn = self.conns.conn_mut(slot);
            if conn.state != ConnState::Ready
                || conn.generation != generation
                || conn.in_transaction
            {
                return;
            }
            let Some(batch) = conn.waiting_batches.pop_front() else {
                return;
            };
            self.transmit(spec, ctx, batch, slot);
        }
    }

    pub(super) fn send(
        &mut self,
        ctx: &mut Context<'_>,
        slot: u32,
        tag: RequestTag,
        command: Command,
    ) {
        ctx.effects
            .push(Effect::Send(ConnSlot(slot), Request { tag, command }));
    }

    /// Sends `DISCARD` if a redirected or timed-out `EXEC` may have left the server in `MULTI`.
    pub(super) fn discard_open_multi(&mut self, ctx: &mut Context<'_>, slot: u32) {
        if std::mem::take(&mut self.conns.conn_mut(slot).dirty) {
            self.send(
                ctx,
                slot,
                LibraryRequestKind::Discard.tag(),
                Command::Discard,
            );
        }
    }

    /// Handles a connection attempt that failed or timed out.
    pub(super) fn on_dial_failed(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        if !self.conns.is_used(slot) {
            return;
        }

        let mut waiting = self.take_waiting(slot);
        let conn = self.conns.conn_mut(slot);
        let probing = conn.probe;
        let asks_topology = conn.asks_topology;
        let addr = conn.addr;

        // A failure that nothing waits for must not trigger a refresh, which would repeat it.
        let is_optional = conn.class == ConnectionPurpose::Check
            || (conn.asks_also && !asks_topology && waiting.is_empty());
        if !is_optional {
            self.record_failed_dial(spec, ctx, addr);
        }
        self.free_connection(spec, ctx, slot);

        // Everything that depended on the connection learns of the failure.
        if self.topology.is_some() && !is_optional {
            self.on_topology_conn_lost(spec, ctx, slot, asks_topology, RefreshTrigger::Unreachable);
        }
        if self
            .pending_switch
            .is_some_and(|moving| moving.slot == slot)
        {
            self.cancel_move(spec, ctx);
        }
        if probing {
            self.on_probe_failed(spec, ctx);
        }

        for batch in waiting.drain(..) {
            self.on_unreachable(spec, ctx, batch);
        }
        self.conns.scratch = waiting;
    }

    /// Handles the loss of a connection. `timed_out` is the batch whose timeout closed it, if any.
    pub(super) fn on_connection_lost(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        timed_out: Option<u16>,
    ) {
        if !self.conns.is_used(slot) {
            return;
        }
        let conn = self.conns.conn_mut(slot);
        if conn.state != ConnState::Ready {
            // The connection closed during the handshake.
            self.on_dial_failed(spec, ctx, slot);
            return;
        }

        // The first `unsent` of the affected batches were only queued. The others await replies.
        let was_abandoned = conn.abandoned;
        let addr = conn.addr;
        let mut affected = self.take_waiting(slot);
        let unsent = affected.len();
        affected.extend(self.batches.awaiting_replies_on(self.conns.conn_mut(slot)));
        affected[unsent..].sort_unstable();
        self.free_connection(spec, ctx, slot);
        for batch in &affected {
            self.batches.batch_mut(*batch).state = BatchState::Idle;
        }

        if self.probe.slot == Some(slot) {
            self.on_probe_failed(spec, ctx);
        }
        if let Some(topology) = &mut self.topology
            && !was_abandoned
        {
            if timed_out.is_some() {
                topology.silent_node = Some(addr);
            }
            let trigger = match timed_out {
                Some(_) => RefreshTrigger::Timeout,
                None => RefreshTrigger::LostConnection,
            };
            self.on_topology_conn_lost(spec, ctx, slot, false, trigger);
        }

        // A queued batch is simply routed again. One that was sent may have been executed.
        for (place, batch) in affected.drain(..).enumerate() {
            if place < unsent {
                self.dispatch(spec, ctx, batch);
            } else {
                let cause = if timed_out == Some(batch) {
                    CommandOutcome::TimedOut
                } else {
                    CommandOutcome::Disconnected
                };
                self.on_interrupted(spec, ctx, batch, cause);
            }
        }
        self.conns.scratch = affected;
    }

    /// Frees a connection's slot and updates the Sentinel state.
    fn free_connection(&mut self, spec: &ClientSpec, ctx: &Context<'_>, slot: u32) {
        let conn = self.conns.conn_mut(slot);
        let addr = conn.addr;
        let class = conn.class;
        self.conns.release(slot);

        self.requery_before_reconnect(spec, addr);
        if class == ConnectionPurpose::Events {
            self.on_events_lost(ctx.now);
        } else if class == ConnectionPurpose::Check {
            self.on_node_checked(addr, ctx.now);
        }
    }

    /// Abandons the connections to a former primary.
    pub(super) fn abandon_node(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, addr: Addr) {
        self.end_outage(addr);
        // Until a search finds another primary, a displaced command dials `addr` again. Closing
        // that new connection too would displace the command again, forever.
        let existing = self.conns.dialled();
        let mut passed = 0;
        while let Some(slot) = self.conns.next_pooled(&mut passed)
            && passed <= existing
        {
            if self.conns.conn_mut(slot).addr != addr {
                continue;
            }
            let displaced = self.take_waiting(slot);
            self.abandon(spec, ctx, slot);
            self.redispatch(spec, ctx, displaced);
        }
    }

    /// Closes an open connection because of a timeout.
    pub(super) fn close_after_timeout(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        late: Option<u16>,
    ) {
        ctx.effects.push(Effect::Close(ConnSlot(slot)));
        self.on_connection_lost(spec, ctx, slot, late);
    }

    /// Dispatches batches that have lost their place in a queue, and recycles the buffer.
    pub(super) fn redispatch(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        mut displaced: Vec<u16>,
    ) {
        for batch in displaced.drain(..) {
            self.batches.batch_mut(batch).state = BatchState::Idle;
            self.dispatch(spec, ctx, batch);
        }
        self.conns.scratch = displaced;
    }

    /// Moves a connection's queue into the scratch buffer, which the caller must give back.
    pub(super) fn take_waiting(&mut self, slot: u32) -> Vec<u16> {
        let mut taken = std::mem::take(&mut self.conns.scratch);
        taken.clear();
        taken.extend(self.conns.conn_mut(slot).waiting_batches.drain(..));
        taken
    }

    /// Abandons all connections except `kept`, and dispatches their queued batches again.
    pub(super) fn abandon_pool(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        kept: Option<u32>,
    ) {
        let mut displaced = std::mem::take(&mut self.conns.scratch);
        displaced.clear();
        let keeps_subscriptions = spec.policy.reach == RedirectConnectionMode::NewPool;
        let mut passed = 0;
        while let Some(slot) = self.conns.next_pooled(&mut passed) {
            let conn = self.conns.conn_mut(slot);
            let borrowed = keeps_subscriptions && conn.class == ConnectionPurpose::Subscriber;
            if Some(slot) == kept || conn.class == ConnectionPurpose::Move || borrowed {
                continue;
            }
            displaced.extend(conn.waiting_batches.drain(..));
            self.abandon(spec, ctx, slot);
        }
        self.redispatch(spec, ctx, displaced);
    }

    /// Takes a connection out of the pool. It closes after `linger`, or else once it is idle.
    pub(super) fn abandon(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, slot: u32) {
        self.conns.leave_pool(slot);
        let linger = spec.policy.linger;
        let conn = self.conns.conn_mut(slot);
        conn.abandoned = true;
        let probing = std::mem::take(&mut conn.probe);
        let unused = conn.state != ConnState::Ready;
        if unused || (linger == Duration::ZERO && conn.load == 0) {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            if probing || self.probe.slot == Some(slot) {
                self.on_probe_failed(spec, ctx);
            }
        } else if linger > Duration::ZERO {
            self.conns.schedule_close(slot, ctx.now + linger);
        }
    }

    /// Removes a batch from its connection.
    #[inline(always)]
    pub(super) fn release_connection(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
    ) {
        let entry = self.batches.batch_mut(batch);
        entry.state = BatchState::Idle;
        entry.deadline = Time::NEVER;
        let slot = entry.slot;
        let was_transaction = entry.transaction;
        self.batches.unload(batch, self.conns.conn_mut(slot));
        self.conns.update_rank(slot);

        let conn = self.conns.conn_mut(slot);
        if conn.abandoned && conn.load == 0 && spec.policy.linger == Duration::ZERO {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            if self.probe.slot == Some(slot) {
                self.on_probe_failed(spec, ctx);
            }
        } else if was_transaction {
            conn.in_transaction = false;
            self.flush(spec, ctx, slot);
        }
    }

    /// Closes connections whose linger time or dial timeout has expired.
    #[inline]
    pub(super) fn run_connections(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if !self.conns.lingering.is_empty() || self.conns.earliest <= ctx.now {
            self.expire_connections(spec, ctx);
        }
    }

    #[inline(never)]
    fn expire_connections(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        while let Some(next) = self.conns.lingering.front().copied()
            && next.until <= ctx.now
        {
            self.conns.lingering.pop_front();
            if self.conns.is_used(next.slot)
                && self.conns.conn_mut(next.slot).generation == next.generation
            {
                self.close_after_timeout(spec, ctx, next.slot, None);
            }
        }
        if ctx.now < self.conns.earliest {
            return;
        }
        while let Some(slot) = self.conns.oldest_unready()
            && self.conns.conn_mut(slot).deadline <= ctx.now
        {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.on_dial_failed(spec, ctx, slot);
        }
        let next = self.conns.oldest_unready();
        self.conns.earliest = next.map_or(Time::NEVER, |slot| self.conns.conn_mut(slot).deadline);
    }
}
