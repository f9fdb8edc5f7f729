//! Routing of commands: to the primary, by the slot map, or to a redirect's target.

use super::Client;
use super::in_flight::InFlightCommand;
use super::replies::{ReplyConnectionRef, is_readonly};
use crate::interface::{ConnSlot, Context, Effect};
use crate::policy::{
    InitialTargetNode, ReadFrom, RedirectScope, RefreshTrigger, SelfRedirectAction,
};
use crate::spec::ClientSpec;
use crate::tables::batches::{BatchState, BatchWaitReason};
use crate::tables::pool::ConnState;
use rebound_engine::{DefaultChoice, Duration, Time};
use rebound_server::valkey::{Addr, CommandKind, ErrorKind, HashSlot, Redirect, RedirectKind};

/// Returns true for a cluster client that keeps no slot map.
pub(super) fn has_no_map(spec: &ClientSpec) -> bool {
    let cluster = spec.policy.cluster.as_ref();
    cluster.is_some_and(|policy| policy.send_to == InitialTargetNode::PresentNode)
}

/// Returns true if commands have no address of their own. Sentinel clients are never redirected.
fn sends_all_to_primary(spec: &ClientSpec) -> bool {
    spec.policy.scope == RedirectScope::Client || spec.policy.sentinel.is_some()
}

/// Chooses one of `count` targets for a retry.
pub(super) fn draw_retry_target(ctx: &mut Context<'_>, count: u32) -> u32 {
    if count <= 1 {
        return 0;
    }
    let stream = ctx.policy_stream;
    (ctx.chooser).one_of(stream, "retry-at", u64::from(count), DefaultChoice::InTurn) as u32
}

/// The properties of a command that determine its route.
#[derive(Copy, Clone)]
pub(super) struct RoutingInfo {
    pub number: u32,
    pub kind: CommandKind,
    pub slot: Option<HashSlot>,
}

impl Client {
    /// Returns the address to which [`dispatch`](Self::dispatch) would send a new command, or
    /// `None` if the command would wait for a slot map.
    #[inline(always)]
    pub(super) fn first_destination(
        &self,
        spec: &ClientSpec,
        ctx: &Context<'_>,
        command: RoutingInfo,
    ) -> Option<Addr> {
        match &self.topology {
            None => Some(self.primary),
            Some(_) if has_no_map(spec) => Some(self.primary),
            Some(topology) if !topology.slots.is_filled() => None,
            Some(_) if sends_all_to_primary(spec) => Some(self.primary),
            Some(_) => Some(self.route_by_slot(spec, ctx, command)),
        }
    }

    /// Sends a batch, or queues it until a connection is ready.
    pub(super) fn dispatch(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16) {
        if !self.route_batch(spec, ctx, batch) {
            return;
        }
        let primary = self.primary;
        let entry = self.batches.batch_mut(batch);
        if sends_all_to_primary(spec) {
            entry.addr = primary;
        }

        if self.wait_out_outage(spec, ctx, batch) || self.reject_at_breaker(spec, ctx, batch) {
            return;
        }
        if self.needs_discovery(spec) {
            return self.discover_primary(spec, ctx, batch);
        }

        let entry = self.batches.batch_mut(batch);
        let class = entry.class;
        let addr = entry.addr;
        self.clear_results(batch);
        let slot = self.connection_to(spec, ctx, class, addr);

        let conn = self.conns.conn_mut(slot);
        if conn.state == ConnState::Ready && !conn.in_transaction {
            self.transmit(spec, ctx, batch, slot);
        } else {
            conn.waiting_batches.push_back(batch);
            let entry = self.batches.batch_mut(batch);
            entry.state = BatchState::Queued;
            entry.slot = slot;
            let deadline = spec.policy.unsent_deadline(entry.issued_at);
            self.batches.set_deadline(batch, deadline);
        }
    }

    /// Sets a batch's address, and dispatches the parts of a pipeline that belong to other nodes.
    /// Returns false if the batch was parked until the first slot map arrives.
    #[inline]
    pub(super) fn route_batch(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
    ) -> bool {
        let Some(topology) = &self.topology else {
            return true;
        };
        let entry = self.batches.batch_mut(batch);
        if entry.redirected {
            return true;
        }
        if has_no_map(spec) {
            entry.addr = self.primary;
            return true;
        }

        if !topology.slots.is_filled() {
            entry.deadline = Time::NEVER;
            self.batches.park(batch, BatchWaitReason::SlotMap);
            self.clear_results(batch);
            return false;
        }

        let first = entry.members[entry.first];
        let addr = self.destination(spec, ctx, first);
        let entry = self.batches.batch_mut(batch);
        entry.addr = addr;
        if entry.members.len() - entry.first > 1 {
            self.split(spec, ctx, batch, addr);
        }
        true
    }

    /// Returns a command's node according to the slot map. A command without keys, or whose slot
    /// has no known owner, goes to any known node.
    fn destination(&self, spec: &ClientSpec, ctx: &Context<'_>, member: u32) -> Addr {
        let InFlightCommand {
            number, kind, slot, ..
        } = self.in_flight[member as usize];
        self.route_by_slot(spec, ctx, RoutingInfo { number, kind, slot })
    }

    fn route_by_slot(&self, spec: &ClientSpec, ctx: &Context<'_>, key: RoutingInfo) -> Addr {
        let RoutingInfo { number, kind, slot } = key;
        let Some(topology) = &self.topology else {
            return self.primary;
        };
        let reads = matches!(kind, CommandKind::Get | CommandKind::MGet);
        let from = spec.policy.cluster.as_ref().map(|policy| policy.read_from);
        let slots = &topology.slots;
        let known = slot.and_then(|slot| match from {
            Some(ReadFrom::Replicas) if reads => slots.read_target(slot, number, ctx.topologies),
            Some(ReadFrom::Replicas | ReadFrom::Primary) | None => {
                slots.owner(slot, ctx.topologies)
            }
        });
        known.unwrap_or_else(|| slots.nth_known_node(number % slots.count()))
    }

    /// Returns the primary of a random range of slots, if the client has a slot map.
    pub(super) fn random_primary(&self, ctx: &mut Context<'_>) -> Option<Addr> {
        let slots = &self.topology.as_ref()?.slots;
        let ranges = slots.ranges(ctx.topologies);
        let drawn = draw_retry_target(ctx, ranges.len() as u32);
        slots.owner(ranges.get(drawn as usize)?.first, ctx.topologies)
    }

    /// Returns a random known node of the cluster.
    pub(super) fn random_node(&self, ctx: &mut Context<'_>) -> Option<Addr> {
        let slots = &self.topology.as_ref()?.slots;
        Some(slots.nth_known_node(draw_retry_target(ctx, slots.count())))
    }

    /// Dispatches a batch to `detour`, or else by the usual rules.
    pub(super) fn dispatch_to(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
        detour: Option<Addr>,
    ) {
        if let Some(addr) = detour {
            let entry = self.batches.batch_mut(batch);
            entry.addr = addr;
            entry.redirected = true;
        }
        self.dispatch(spec, ctx, batch);
    }

    /// Returns a random known node other than `failed`, unless that is the only one.
    pub(super) fn random_other_node(&self, ctx: &mut Context<'_>, failed: Addr) -> Option<Addr> {
        let slots = &self.topology.as_ref()?.slots;
        let steps = draw_retry_target(ctx, slots.count() - 1);
        Some((0..=steps).fold(failed, |addr, _| slots.next_known_node(addr)))
    }

    /// Splits off and dispatches the commands of a pipeline that do not go to `addr`.
    fn split(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, batch: u16, addr: Addr) {
        let Some(topology) = &mut self.topology else {
            return;
        };
        let mut parts = std::mem::take(&mut topology.parts);
        parts.clear();

        // The first member goes to `addr`. Each other address gets a part, which inherits the
        // pipeline's retry counts.
        let mut place = self.batches.batch_mut(batch).first + 1;
        while let Some(member) = self.batches.batch_mut(batch).members.get(place).copied() {
            let to = self.destination(spec, ctx, member);
            if to == addr {
                place += 1;
                continue;
            }

            self.batches.batch_mut(batch).members.remove(place);
            if let Some((_, part)) = parts.iter().find(|(other, _)| *other == to) {
                self.join(*part, member);
            } else {
                let part = self.detach(batch, member);
                let whole = self.batches.batch_mut(batch);
                let resends = whole.resends;
                let dial_failures = whole.dial_failures;
                let part_entry = self.batches.batch_mut(part);
                part_entry.resends = resends;
                part_entry.dial_failures = dial_failures;
                parts.push((to, part));
            }
        }

        for (_, part) in &parts {
            self.dispatch(spec, ctx, *part);
        }
        if let Some(topology) = &mut self.topology {
            topology.parts = parts;
        }
    }

    /// Updates the slot map after a cluster redirect, whether or not it is followed.
    pub(super) fn update_slot_map(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        redirect: Redirect,
        source: ReplyConnectionRef,
    ) {
        let Some(policy) = &spec.policy.cluster else {
            return;
        };

        let refresh = match redirect.kind {
            RedirectKind::Redirect => return,
            RedirectKind::Ask(_) => policy.on_ask,
            RedirectKind::Moved(moved) => {
                if policy.send_to == InitialTargetNode::PresentNode {
                    self.primary = redirect.to;
                } else if let Some(topology) = &mut self.topology {
                    let slots = &mut topology.slots;
                    // In some libraries, `MOVED` to the owner's replica moves the shard's slots.
                    let promoted =
                        policy.moved_promotes && slots.promote(moved, redirect.to, ctx.topologies);
                    if policy.moved_corrects && !promoted {
                        slots.apply_moved(moved, redirect.to);
                    }
                }
                policy.on_moved
            }
        };

        let is_self_redirect = redirect.to == source.addr;
        if is_self_redirect && policy.own_address == SelfRedirectAction::Reconnect && !source.stale
        {
            self.replace_connection(spec, ctx, source);
        }
        self.refresh(spec, ctx, refresh, Some(source.addr));
    }

    /// Refreshes the slot map if the error is one of the policy's triggers.
    pub(super) fn refresh_after_error(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        kind: ErrorKind,
    ) {
        let trigger = if kind.is_cluster_down() {
            RefreshTrigger::Clusterdown
        } else if is_readonly(kind) {
            RefreshTrigger::Readonly
        } else if kind == ErrorKind::TryAgain {
            RefreshTrigger::Tryagain
        } else if kind.is_loading() {
            RefreshTrigger::Loading
        } else {
            return;
        };
        self.on_refresh_trigger(spec, ctx, trigger);
    }

    /// Abandons the connection on which a reply arrived, so that the next command opens a new one.
    pub(super) fn replace_connection(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        source: ReplyConnectionRef,
    ) {
        let slot = source.slot;
        let conn = self.conns.conn_mut(slot);
        if conn.generation != source.generation || conn.abandoned {
            return;
        }
        let displaced = self.take_waiting(slot);
        let asks = std::mem::take(&mut self.conns.conn_mut(slot).asks_topology);
        self.conns.leave_pool(slot);
        let conn = self.conns.conn_mut(slot);
        conn.abandoned = true;
        if conn.load == 0 {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            self.on_topology_conn_lost(spec, ctx, slot, asks, RefreshTrigger::LostConnection);
        } else if spec.policy.linger > Duration::ZERO {
            self.conns
                .schedule_close(slot, ctx.now + spec.policy.linger);
        }
        self.redispatch(spec, ctx, displaced);
    }
}
