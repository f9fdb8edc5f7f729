//! Slot map refreshes with `CLUSTER SLOTS`. A refresh waits for one query at a time.

use super::routing::{draw_retry_target, has_no_map};
use super::{Client, LibraryRequestKind};
use crate::interface::Context;
use crate::policy::{
    InternalQueryConnMode, RefreshPolicy, RefreshTrigger, RetryTarget, SlotMapRefreshTarget,
};
use crate::spec::ClientSpec;
use crate::tables::batches::BatchWaitReason;
use crate::tables::pool::{ConnState, ConnectionPurpose};
use crate::tables::slot_cache::SlotCache;
use rebound_engine::{DefaultChoice, Duration, Time};
use rebound_server::valkey::{Addr, Command, Reply};

/// The progress of a refresh.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
enum TopologyRefreshState {
    /// No refresh is running.
    None,
    /// Waiting for a connection, which has its own timeout.
    Connecting,
    /// Waiting for the reply on this connection.
    Sent(u32),
    /// Waiting until the deadline to query the next node.
    Backoff,
    /// Processing the reply until the deadline.
    Processing,
}

/// A cluster client's slot map and the state of its refresh.
#[derive(Clone, Debug, Hash)]
pub(super) struct TopologyState {
    pub slots: SlotCache,
    query: TopologyRefreshState,
    /// The node to query.
    addr: Addr,
    /// True if the query uses the connection for commands, whatever `ask_over` says.
    is_inline: bool,
    /// The node that the client started at.
    seed: Addr,
    /// Failed queries in the current round. A round covers all known nodes.
    failed_queries: u32,
    rounds: u32,
    deadline: Time,
    /// The start of the latest refresh.
    began: Option<Time>,
    /// The time of the next periodic or delayed refresh.
    refresh_at: Time,
    /// Events counted towards `EveryNth`.
    counted_events: u32,
    /// The node whose reply has timed out since the latest refresh began.
    pub silent_node: Option<Addr>,
    /// The nodes that the operator has removed with `CLUSTER FORGET`.
    pub forgotten_nodes: Vec<Addr>,
    /// A reusable buffer for splitting a pipeline: each node with its batch.
    pub parts: Vec<(Addr, u16)>,
}

impl TopologyState {
    pub(super) fn new() -> TopologyState {
        TopologyState {
            slots: SlotCache::default(),
            query: TopologyRefreshState::None,
            addr: Addr(0),
            is_inline: false,
            seed: Addr(0),
            failed_queries: 0,
            rounds: 0,
            deadline: Time::NEVER,
            began: None,
            refresh_at: Time::NEVER,
            counted_events: 0,
            silent_node: None,
            forgotten_nodes: Vec::new(),
            parts: Vec::new(),
        }
    }

    pub(super) fn clear(&mut self, seed: Addr) {
        self.slots.clear(seed);
        self.is_inline = false;
        self.seed = seed;
        self.query = TopologyRefreshState::None;
        self.failed_queries = 0;
        self.rounds = 0;
        self.deadline = Time::NEVER;
        self.began = None;
        self.refresh_at = Time::NEVER;
        self.counted_events = 0;
        self.silent_node = None;
        self.forgotten_nodes.clear();
    }

    /// Counts an event, and returns true if it calls for an immediate refresh.
    fn should_refresh(&mut self, refresh: RefreshPolicy, ctx: &mut Context<'_>) -> bool {
        let now = ctx.now;
        match refresh {
            RefreshPolicy::Never => false,
            RefreshPolicy::AtOnce => true,
            RefreshPolicy::AtMostEvery(span) => {
                self.began.is_none_or(|began| now.since(began) >= span)
            }
            RefreshPolicy::After(wait) => {
                self.refresh_at = self.refresh_at.min(now + wait);
                false
            }
            RefreshPolicy::Within(longest) => {
                if self.query == TopologyRefreshState::None && self.refresh_at > now + longest {
                    let stream = ctx.policy_stream;
                    self.refresh_at = now
                        + (ctx.chooser).between(stream, "refresh-wait", Duration::ZERO, longest);
                }
                false
            }
            RefreshPolicy::EveryNth(n) => {
                self.counted_events += 1;
                let is_due = self.counted_events >= n;
                if is_due {
                    self.counted_events = 0;
                }
                is_due
            }
        }
    }

    /// Ends a refresh and schedules the next periodic one.
    fn finish(&mut self, spec: &ClientSpec, now: Time, draining: bool) {
        self.query = TopologyRefreshState::None;
        let every = spec.policy.cluster.as_ref().and_then(|policy| policy.every);
        self.refresh_at = match every {
            Some(period) if !draining => now + period,
            Some(_) | None => Time::NEVER,
        };
    }

    fn due(&self) -> Time {
        match self.query {
            TopologyRefreshState::None => self.refresh_at,
            TopologyRefreshState::Connecting
            | TopologyRefreshState::Sent(_)
            | TopologyRefreshState::Backoff
            | TopologyRefreshState::Processing => self.deadline,
        }
    }
}

impl Client {
    /// Starts a cluster client by querying its seed node.
    pub(super) fn join_cluster(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let seed = self.primary;
        let topology = self
            .topology
            .get_or_insert_with(|| Box::new(TopologyState::new()));
        topology.clear(seed);
        if !has_no_map(spec) {
            self.start_refresh(spec, ctx, Some(seed));
        }
    }

    /// Returns the refresh's next deadline.
    #[inline]
    pub(super) fn topology_due(&self) -> Time {
        self.topology
            .as_ref()
            .map_or(Time::NEVER, |topology| topology.due())
    }

    pub(super) fn run_topology(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(topology) = &mut self.topology else {
            return;
        };
        if topology.due() > ctx.now {
            return;
        }
        match topology.query {
            TopologyRefreshState::None => self.start_refresh(spec, ctx, None),
            TopologyRefreshState::Backoff => self.query_next_node(spec, ctx),
            TopologyRefreshState::Processing => self.finish_refresh(spec, ctx),
            // The reply timed out. Closing the connection fails the query.
            TopologyRefreshState::Sent(slot) if self.conns.is_used(slot) => {
                self.close_after_timeout(spec, ctx, slot, None);
            }
            // The client itself has closed the connection, which does not fail the query.
            TopologyRefreshState::Sent(_) => self.on_topology_failed(spec, ctx),
            TopologyRefreshState::Connecting => topology.deadline = Time::NEVER,
        }
    }

    /// Applies a refresh rule to an event. `redirector` is the sender if the event is a redirect.
    pub(super) fn refresh(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        refresh: RefreshPolicy,
        redirector: Option<Addr>,
    ) {
        let (Some(topology), Some(policy)) = (&mut self.topology, &spec.policy.cluster) else {
            return;
        };

        if topology.should_refresh(refresh, ctx) && topology.query == TopologyRefreshState::None {
            let target = match policy.ask {
                SlotMapRefreshTarget::Any
                | SlotMapRefreshTarget::First
                | SlotMapRefreshTarget::Seed => None,
                SlotMapRefreshTarget::Redirector | SlotMapRefreshTarget::RedirectorOrSeed => {
                    redirector
                }
            };
            topology.is_inline =
                target.is_some() && policy.ask == SlotMapRefreshTarget::RedirectorOrSeed;
            self.start_refresh(spec, ctx, target);
        }
    }

    /// Starts a refresh unless one is running.
    pub(super) fn ensure_refresh(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        self.refresh(spec, ctx, RefreshPolicy::AtOnce, None);
    }

    /// Applies `on_trouble` if the policy lists `trigger` as a trigger.
    pub(super) fn on_refresh_trigger(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        trigger: RefreshTrigger,
    ) {
        let policy = spec.policy.cluster.as_ref();
        if let Some(policy) = policy.filter(|policy| policy.trouble.contains(&trigger)) {
            self.refresh(spec, ctx, policy.on_trouble, None);
        }
    }

    /// Starts a refresh at `target`, or at the node that the policy prefers.
    fn start_refresh(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, target: Option<Addr>) {
        let (Some(topology), Some(policy)) = (&mut self.topology, &spec.policy.cluster) else {
            return;
        };

        let target = target.or(match policy.ask {
            SlotMapRefreshTarget::Any | SlotMapRefreshTarget::Redirector => None,
            SlotMapRefreshTarget::First => Some(topology.slots.nth_known_node(0)),
            SlotMapRefreshTarget::Seed | SlotMapRefreshTarget::RedirectorOrSeed => {
                Some(topology.seed)
            }
        });

        // Without a preference, any known node is drawn.
        topology.addr = target.unwrap_or_else(|| {
            let known = topology.slots.count();
            let drawn = match known {
                0 | 1 => 0,
                _ => {
                    let stream = ctx.policy_stream;
                    let known = u64::from(known);
                    ctx.chooser
                        .one_of(stream, "refresh-at", known, DefaultChoice::InTurn)
                        as u32
                }
            };
            topology.slots.nth_known_node(drawn)
        });

        // valkey-go takes the first of several answers (`refreshConns`, 1.0.80). The model awaits one
        // node, so that must not be the silent one.
        if topology.silent_node.take() == Some(topology.addr) && policy.ask_others > 0 {
            topology.addr = topology.slots.next_known_node(topology.addr);
        }

        topology.failed_queries = 0;
        topology.rounds = 0;
        topology.began = Some(ctx.now);
        self.query_next_node(spec, ctx);
        self.query_other_nodes(spec, ctx, policy.ask_others);
    }

    /// Queries up to `wanted` known nodes besides that of the latest refresh.
    fn query_other_nodes(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, wanted: u32) {
        if wanted == 0 {
            return;
        }
        let Some(topology) = &self.topology else {
            return;
        };

        let asked = topology.addr;
        let slots = &topology.slots;
        let known = (0..slots.count()).map(|place| slots.nth_known_node(place));
        let mut others: Vec<Addr> = known.filter(|addr| *addr != asked).collect();
        if others.len() > wanted as usize {
            let first = draw_retry_target(ctx, others.len() as u32);
            others.rotate_left(first as usize);
            others.truncate(wanted as usize);
        }

        for addr in others {
            let slot = self.query_connection(spec, ctx, addr);
            let conn = self.conns.conn_mut(slot);
            if conn.state == ConnState::Ready {
                self.send_cluster_slots(ctx, slot);
            } else {
                conn.asks_also = true;
            }
        }
    }

    fn query_next_node(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(topology) = &mut self.topology else {
            return;
        };
        topology.query = TopologyRefreshState::Connecting;
        topology.deadline = Time::NEVER;
        let addr = topology.addr;
        let slot = if std::mem::take(&mut topology.is_inline) {
            self.connection_to(spec, ctx, ConnectionPurpose::Shared, addr)
        } else {
            self.query_connection(spec, ctx, addr)
        };
        let conn = self.conns.conn_mut(slot);
        if conn.state == ConnState::Ready {
            self.send_topology_query(spec, ctx, slot);
        } else {
            conn.asks_topology = true;
        }
    }

    /// Sends `CLUSTER SLOTS` on a ready connection.
    pub(super) fn send_cluster_slots(&mut self, ctx: &mut Context<'_>, slot: u32) {
        self.discard_open_multi(ctx, slot);
        let tag = LibraryRequestKind::Topology.tag();
        self.send(ctx, slot, tag, Command::ClusterSlots);
    }

    /// Sends the refresh's query on a ready connection, and starts its timeout.
    pub(super) fn send_topology_query(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
    ) {
        self.send_cluster_slots(ctx, slot);
        if let Some(topology) = &mut self.topology {
            topology.query = TopologyRefreshState::Sent(slot);
            let cluster = spec.policy.cluster.as_ref();
            let ask_timeout = cluster.and_then(|cluster| cluster.ask_timeout);
            topology.deadline =
                ctx.now + ask_timeout.unwrap_or_else(|| spec.policy.reply_timeout());
        }
    }

    /// Handles the reply to `CLUSTER SLOTS`.
    pub(super) fn on_topology_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        reply: Reply,
    ) {
        self.finish_query(spec, ctx, slot);

        let (Some(topology), Some(policy)) = (&mut self.topology, &spec.policy.cluster) else {
            return;
        };
        if topology.query != TopologyRefreshState::Sent(slot) {
            return;
        }
        let Reply::Topology(table) = reply else {
            self.on_topology_failed(spec, ctx);
            return;
        };

        let is_first_map = !topology.slots.is_filled();
        let old_table = topology.slots.table();
        topology.slots.replace_map(table, ctx.topologies);
        // The library takes `refresh_cost` to process the map, which delays the waiting commands.
        topology.query = TopologyRefreshState::Processing;
        topology.deadline = ctx.now + policy.refresh_cost;

        // Lettuce limits only the refreshes that events trigger (`acquireTimeout`, 7.7.0), and so does
        // go-redis (`LazyReload`, 9.24.1). GLIDE also counts its first one (`last_run`, 2.5.1).
        if is_first_map && policy.ask_at_start > 0 {
            topology.began = None;
        }

        if let Some(old_table) = old_table
            && old_table != table
        {
            self.abandon_unlisted_nodes(spec, ctx, old_table);
            self.end_waits_for_unlisted_nodes(spec, ctx);
        }
        if is_first_map {
            if spec.policy.warm_up {
                self.warm_up(spec, ctx);
            }
            self.query_other_nodes(spec, ctx, policy.ask_at_start);
        }
        if policy.refresh_cost == Duration::ZERO {
            self.finish_refresh(spec, ctx);
        }
    }

    /// Ends a refresh, and dispatches the batches that have waited for it.
    fn finish_refresh(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let (Some(topology), Some(policy)) = (&mut self.topology, &spec.policy.cluster) else {
            return;
        };
        topology.finish(spec, ctx.now, self.draining);

        let mut remaining = self.batches.index_range();
        while let Some(batch) = self
            .batches
            .unpark(&mut remaining, BatchWaitReason::SlotMap)
        {
            let entry = self.batches.batch_mut(batch);
            let has_failed =
                entry.dial_failures > 0 || entry.resends > 0 || entry.error_retries > 0;
            let anywhere = has_failed && policy.retry_at == RetryTarget::RefreshedAnyPrimary;
            let detour = if anywhere {
                self.random_primary(ctx)
            } else {
                None
            };
            self.dispatch_to(spec, ctx, batch, detour);
        }
    }

    /// Ensures a connection to every known node.
    fn warm_up(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let count = self
            .topology
            .as_ref()
            .map_or(0, |topology| topology.slots.count());
        for place in 0..count {
            let Some(topology) = &self.topology else {
                return;
            };
            let addr = topology.slots.nth_known_node(place);
            self.connection_to(spec, ctx, ConnectionPurpose::Shared, addr);
            if spec.policy.ask_over == InternalQueryConnMode::Own {
                self.query_connection(spec, ctx, addr);
            }
        }
    }

    /// Moves on to the next node after a failed query. This goes through the timer, so that nodes
    /// that refuse connections cannot cause unbounded recursion.
    pub(super) fn on_topology_failed(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(topology) = &mut self.topology else {
            return;
        };
        topology.failed_queries += 1;
        topology.addr = topology.slots.next_known_node(topology.addr);
        topology.query = TopologyRefreshState::Backoff;
        topology.deadline = ctx.now;
        if topology.failed_queries < topology.slots.count() {
            return;
        }
        if topology.slots.is_filled() || (self.draining && self.open == 0) {
            // Every node has failed: keep the old map.
            return self.finish_refresh(spec, ctx);
        }
        topology.failed_queries = 0;
        let wait = (spec.policy.dial_backoff).wait(topology.rounds, "refresh-wait", ctx);
        topology.rounds = topology.rounds.saturating_add(1);
        topology.deadline = ctx.now + wait;
    }

    /// Handles a closed connection. The query fails if it was sent there or `waited_for_it`;
    /// otherwise the loss counts as `trigger`.
    pub(super) fn on_topology_conn_lost(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        waited_for_it: bool,
        trigger: RefreshTrigger,
    ) {
        let asked = self
            .topology
            .as_ref()
            .is_some_and(|topology| topology.query == TopologyRefreshState::Sent(slot));
        // Under `dial_round` a single failed dial triggers nothing: see `retry_dial`.
        let awaits_round =
            trigger == RefreshTrigger::Unreachable && spec.policy.dial_round.is_some();

        if asked || waited_for_it {
            self.on_topology_failed(spec, ctx);
        } else if !awaits_round {
            self.on_refresh_trigger(spec, ctx, trigger);
        }
    }

    /// Stops periodic refreshes.
    pub(super) fn stop_topology_refresh(&mut self) {
        if let Some(topology) = &mut self.topology {
            topology.refresh_at = Time::NEVER;
        }
    }
}
