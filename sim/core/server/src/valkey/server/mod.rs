//! The server state machine, which turns the inputs of each event-loop iteration into actions.
//!
//! A turn is the work of Valkey's main thread between two sleeps: readable connections, then due
//! timers, then `beforeSleep`. The submodules follow Valkey's source files and functions.
//!
//! That order is the one of `aeMain` (8.0.1). The model reads input in the order of arrival, and
//! socket by socket only after a `pause`. It has no fast expiry and no `dynamic-hz`.

mod backlog;
mod blocked;
mod boot;
mod client;
mod client_index;
mod clock;
mod cluster;
mod cron;
mod download;
mod execute;
mod failover;
mod forwarding;
mod full_resync;
mod info;
mod interface;
mod invariants;
mod keys;
mod loading;
mod migrate;
mod module;
mod output_buffers;
mod payloads;
mod persistence;
mod primary_link;
mod process;
mod redirect_epoch;
mod replicas;
mod scripts;
mod shutdown;
mod snapshots;
mod stated_rule;
mod sync;
mod target_holds;
mod wait_queue;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

pub use self::boot::ServerStartMode;
pub(crate) use self::client_index::ClientsByKeyOrChannel;
pub use self::clock::HostClock;
pub use self::cluster::{
    BusDirection, BusLinkEvent, BusPacketStore, ClusterInfo, InitialClusterLayout,
    ReportedClusterNode,
};
pub use self::info::{ReplicaInfo, ReplicationInfo};
pub use self::interface::{ConnSlot, Effect, EventLoopTurn, Input, PrimaryLinkId, RandomSource};
pub use self::module::{ExternalCommandContext, ExternalCommandHandler, ExternalCommandOutcome};
pub use self::payloads::MessagePayloadStore;
pub use self::snapshots::RdbSnapshotStore;

use self::backlog::Backlog;
use self::boot::PersistedNodeState;
use self::client::{BlockingOperation, ServerClient};
use self::cluster::Cluster;
use self::forwarding::ForwardLinks;
use self::info::RunId;
use self::loading::DatasetLoad;
use self::migrate::MigrateState;
use self::persistence::PersistenceState;
use self::primary_link::PrimaryLink;
use self::replicas::Replica;
use self::shutdown::PendingShutdown;
use self::wait_queue::{BlockedClientQueue, WaitQueue};
use crate::valkey::pause::{PausePurpose, PauseTable, PauseUpdateOutcome, PausedActions};
use crate::valkey::{
    Addr, AdvertisedSlotsAndEpoch, Command, Config, Dataset, DroppedWrites, Epoch, FailoverEnd,
    FailoverState, LinkState, Message, NodeId, ReplId, ReplStreamEntry, ReplicationStatus, Reply,
    Request, RequestTag, Role, ServerEvent, WriteId,
};
use rebound_engine::{Duration, Time, memory, prefetch};
use rebound_net::HostId;

/// The peer of the connections that the operator opens on the server's own host.
const OPERATOR_HOST: HostId = HostId(u32::MAX);

/// A primary or a replica.
#[derive(Clone, Debug, Hash)]
pub struct Server {
    node: NodeId,
    /// The cluster state, or `None` for a standalone server.
    cluster: Option<Box<Cluster>>,
    /// `primary_host` and `primary_port`; none for a primary.
    primary: Option<Addr>,
    link: PrimaryLink,
    /// `cached_primary`: the replication ID and offset for a partial resync.
    cached_primary: Option<(ReplId, u64)>,
    replid: ReplId,
    replid2: Option<ReplId>,
    second_replid_offset: u64,
    /// `primary_repl_offset`
    offset: u64,
    backlog: Backlog,
    replicas: Vec<Replica>,
    failover: failover::Failover,
    /// The primary has announced a failover to this node (target-holds, or a stated rule).
    is_announced_target: bool,
    /// Under a stated rule: the node has been a replica since its failover succeeded.
    has_handed_over: bool,
    /// The times at which the holds of a stated rule reach their limits.
    hold_ends: BTreeSet<(Time, ConnSlot)>,
    forwards: ForwardLinks,
    /// The replication ID in the `PSYNC … FAILOVER` that promoted this node, while it stays a
    /// primary.
    promoted_from: Option<ReplId>,
    /// The epoch that redirects carry (epoch-redirect).
    redirect_epoch: Epoch,
    pause: PauseTable,
    clients: Vec<ServerClient>,
    free: Vec<u32>,
    /// `postponed_clients`, first in first out.
    postponed: WaitQueue,
    /// `unblocked_clients`, first in first out.
    unblocked: WaitQueue,
    /// Clients in a blocking command.
    blocked: BlockedClientQueue,
    /// Subscribers, by channel.
    subscribers: ClientsByKeyOrChannel,
    /// Clients in `WATCH`, by key.
    watched: ClientsByKeyOrChannel,
    /// Clients blocked in a module command, by each of its keys.
    module_waiters: ClientsByKeyOrChannel,
    /// `ready_keys`: lists and streams that have grown while clients may be waiting for them.
    ready_keys: Vec<u32>,
    data: Dataset,
    disk: PersistedNodeState,
    saves: PersistenceState,
    /// [`Config::value_size`], for the many callers of `propagate` that have no configuration.
    value_size: u32,
    /// Subscribers whose socket buffer may be full.
    backed_up: Vec<ConnSlot>,
    loading: Option<DatasetLoad>,
    migrate: MigrateState,
    /// A `SHUTDOWN` that is waiting for replicas.
    shutdown: Option<PendingShutdown>,
    /// `shutdown_asap`: the next `serverCron` starts a shutdown.
    shutdown_asap: bool,
    /// Cluster bus input that waits until the server has loaded its data.
    deferred_bus_input: VecDeque<Input>,
    /// Replication stream entries that a pause of this node holds back, in order.
    held_stream: VecDeque<super::replication::ReplStreamEntry>,
    /// `get_ack_from_replicas`
    getack_pending: bool,
    /// `cronloops`
    cron_loops: u64,
    /// `replication_cron_loops`
    replication_cron_loops: u64,
    next_cron: Time,
    clock: HostClock,
    /// The next client that `clientsCron` visits.
    clients_cron_cursor: usize,
    inbox: Vec<Input>,
    /// Connections to close and free at the end of this turn.
    closing_conns: Vec<ConnSlot>,
    /// The number of commands handled in this turn, which determines its duration.
    commands_this_turn: u32,
    /// Extra time that this turn takes, for a short load.
    extra_turn_time: Duration,
    run_id: RunId,
    /// The number of replication IDs that this node has generated.
    replid_count: u32,
    /// The number of messages published on this node in the run.
    published_count: u32,
    /// See [`limit_fan_out`](Self::limit_fan_out).
    fan_out_limit: usize,
    dropped: Vec<DroppedWrites>,
    /// See [`settled_writes`](Self::settled_writes).
    settled_writes: BTreeSet<WriteId>,
}

impl Server {
    /// Creates a standalone server that has not been started.
    pub fn new(node: NodeId) -> Server {
        Server {
            node,
            cluster: None,
            primary: None,
            link: PrimaryLink::default(),
            cached_primary: None,
            replid: ReplId::default(),
            replid2: None,
            second_replid_offset: 0,
            offset: 0,
            backlog: Backlog::default(),
            replicas: Vec::new(),
            failover: failover::Failover::default(),
            is_announced_target: false,
            has_handed_over: false,
            hold_ends: BTreeSet::new(),
            forwards: ForwardLinks::default(),
            promoted_from: None,
            redirect_epoch: Epoch::FIRST,
            pause: PauseTable::default(),
            clients: Vec::new(),
            free: Vec::new(),
            postponed: WaitQueue::default(),
            unblocked: WaitQueue::default(),
            blocked: BlockedClientQueue::default(),
            subscribers: ClientsByKeyOrChannel::default(),
            watched: ClientsByKeyOrChannel::default(),
            module_waiters: ClientsByKeyOrChannel::default(),
            ready_keys: Vec::new(),
            data: Dataset::default(),
            disk: PersistedNodeState::default(),
            saves: PersistenceState::default(),
            value_size: 0,
            backed_up: Vec::new(),
            loading: None,
            migrate: MigrateState::default(),
            shutdown: None,
            shutdown_asap: false,
            deferred_bus_input: VecDeque::new(),
            held_stream: VecDeque::new(),
            getack_pending: false,
            cron_loops: 0,
            replication_cron_loops: 0,
            next_cron: Time::ZERO,
            clock: HostClock::default(),
            clients_cron_cursor: 0,
            inbox: Vec::new(),
            closing_conns: Vec::new(),
            commands_this_turn: 0,
            extra_turn_time: Duration::ZERO,
            run_id: RunId::default(),
            replid_count: 0,
            published_count: 0,
            fan_out_limit: usize::MAX,
            dropped: Vec::new(),
            settled_writes: BTreeSet::new(),
        }
    }

    /// Creates a cluster node that has not been started.
    pub fn in_cluster(node: NodeId, spec: Arc<InitialClusterLayout>) -> Server {
        let mut server = Server::new(node);
        if spec.slots_move {
            server.data.track_writes_by_key(spec.keys_per_tag);
            server.disk.rdb.data.track_writes_by_key(spec.keys_per_tag);
            server
                .disk
                .aof
                .written
                .track_writes_by_key(spec.keys_per_tag);
            server
                .disk
                .aof
                .synced
                .track_writes_by_key(spec.keys_per_tag);
        }
        server.cluster = Some(Box::new(Cluster::new(node, spec)));
        server
    }

    /// Queues an input for the next turn.
    #[inline(always)]
    pub fn deliver(&mut self, input: Input) {
        if let Input::Request(slot, _) = input {
            self.prefetch(slot);
        }
        self.inbox.push(input);
    }

    /// Accepts a connection that the kernel has completed. Returns `None` at `maxclients`, in which
    /// case the caller must close it. The link to the primary and the cluster bus count as well
    /// (`acceptCommonHandler`, 8.0.1, networking.c:1403).
    pub fn accept(&mut self, peer: HostId, config: &Config) -> Option<ConnSlot> {
        let link = usize::from(self.link.state() == LinkState::Up);
        let bus = (self.cluster.as_ref()).map_or(0, |cluster| cluster.reserved_connections());
        let open = self.clients.len() - self.free.len() + link + bus;
        (open <= config.maxclients as usize).then(|| self.open_slot(peer))
    }

    /// Opens a further connection of the operator, which is local to the server's host.
    pub fn accept_operator(&mut self) -> ConnSlot {
        self.open_slot(OPERATOR_HOST)
    }

    fn open_slot(&mut self, peer: HostId) -> ConnSlot {
        if let Some(index) = self.free.pop() {
            self.clients[index as usize].open(peer);
            return ConnSlot(index);
        }
        let mut client = ServerClient::default();
        client.open(peer);
        self.clients.push(client);
        ConnSlot((self.clients.len() - 1) as u32)
    }

    /// Prefetches a connection's state into the CPU cache.
    #[inline]
    pub fn prefetch(&self, slot: ConnSlot) {
        if let Some(client) = self.clients.get(slot.0 as usize) {
            prefetch::beginning(client, std::mem::offset_of!(ServerClient, blocked) + 1);
        }
    }

    /// Returns whether any input is queued, other than that which waits for the end of a `MIGRATE`.
    #[inline]
    pub fn has_input(&self) -> bool {
        self.inbox.len() > self.migrate.skipped_inputs
    }

    /// Returns the inputs that wait for the next turn, oldest first.
    pub fn unread_input(&self) -> &[Input] {
        &self.inbox
    }

    /// Returns the number of queued inputs and postponed commands, for budgets.
    pub fn waiting(&self) -> usize {
        self.inbox.len() + self.postponed.len()
    }

    /// Returns the memory in use, in bytes: the data in memory and on disk, the stream and the
    /// queues.
    pub fn memory(&self) -> u64 {
        let waiting = self.postponed.len() + self.unblocked.len() + self.blocked.len();
        self.data.memory()
            + self.disk.rdb.data.memory()
            + self.disk.aof.written.memory()
            + self.disk.aof.synced.memory()
            + DroppedWrites::memory(&self.dropped)
            + memory::of_list::<WriteId>(self.settled_writes.len())
            + self.backlog.memory()
            + memory::of_list::<ReplStreamEntry>(self.held_stream.len())
            + memory::of_list::<Input>(self.inbox.len())
            + memory::of_list::<ServerClient>(self.clients.len())
            + memory::of_list::<ConnSlot>(waiting + self.subscribers.len() + self.watched.len())
    }

    /// Bounds the memory of a turn, in which each of many publishers can reach each of many
    /// subscribers. While the buffer holds more than `effects`, subscribers are sent nothing, so the
    /// driver must end the run after such a turn.
    pub fn limit_fan_out(&mut self, effects: usize) {
        self.fan_out_limit = effects;
    }

    /// Returns the time of the next timer, at which the server needs a turn even without input.
    ///
    /// The timeout of a blocking command is no timer. It ends in the first turn after its deadline
    /// (`handleBlockedClientsTimeout`, 8.0.1, timeout.c:131).
    #[inline(always)]
    pub fn next_wake(&self) -> Time {
        if let Some(loading) = self.loading {
            return loading.next_wake();
        }
        if self.migrate.holds_input {
            return self.migrate.next_wake();
        }
        if self
            .cluster
            .as_ref()
            .is_some_and(|cluster| cluster.is_awake())
        {
            return Time::ZERO;
        }
        let mut next = self.next_cron;
        if let Some(cluster) = &self.cluster {
            next = next.min(cluster.next_migration_step());
        }
        for replica in &self.replicas {
            next = next.min(replica.next_step());
        }
        if let Some((end, _)) = self.hold_ends.first() {
            next = next.min(*end);
        }
        next
    }

    /// Runs one turn of the event loop, and returns its duration.
    #[inline]
    pub fn turn(&mut self, turn: &mut EventLoopTurn<'_>) -> Duration {
        if self.migrate.holds_input
            && let Some(takes) = self.turn_in_migrate(turn)
        {
            return takes;
        }

        let before = self.stream_position();
        self.commands_this_turn = 0;
        for index in 0..self.inbox.len() {
            if let Input::Request(slot, request) = self.inbox[index] {
                self.read_request(slot, request, turn);
                if self.migrate.holds_input {
                    return self.suspend_turn(index + 1, turn);
                }
            } else {
                self.handle(self.inbox[index], turn);
            }
        }
        self.inbox.clear();
        memory::release_burst(&mut self.inbox);
        self.finish_turn(before, turn)
    }

    /// Ends a turn whose input at `handled - 1` has begun a `MIGRATE`. The output of the earlier
    /// commands still leaves, as if the node had read the `MIGRATE` in its next turn.
    #[cold]
    fn suspend_turn(&mut self, handled: usize, turn: &mut EventLoopTurn<'_>) -> Duration {
        self.inbox.drain(..handled);
        self.before_sleep(turn);
        self.turn_length(turn)
    }

    /// Runs the turn after a signal such as `SIGCONT` has interrupted the sleep, and returns its
    /// duration. `epoll_wait` fails with `EINTR`, so `aeProcessEvents` (8.0.1, ae.c) runs the
    /// timers before it reads any input. The next turn reads one socket after the other.
    #[cold]
    pub fn turn_without_input(&mut self, turn: &mut EventLoopTurn<'_>) -> Duration {
        if self.migrate.is_blocking() {
            return self.turn(turn);
        }
        interface::group_by_socket(&mut self.inbox);
        self.link.header_wait.resume(turn.now);
        let before = self.stream_position();
        self.commands_this_turn = 0;
        self.finish_turn(before, turn)
    }

    #[inline(always)]
    fn finish_turn(
        &mut self,
        before: invariants::ReplPosition,
        turn: &mut EventLoopTurn<'_>,
    ) -> Duration {
        self.time_events(turn);
        self.before_sleep(turn);
        self.assert_invariants(before, turn.now);
        self.turn_length(turn)
    }

    #[inline(always)]
    fn turn_length(&mut self, turn: &EventLoopTurn<'_>) -> Duration {
        let handled = turn
            .config
            .service_time
            .times(u64::from(self.commands_this_turn));
        turn.config.turn_time + handled + std::mem::take(&mut self.extra_turn_time)
    }

    #[inline(never)]
    fn handle(&mut self, input: Input, turn: &mut EventLoopTurn<'_>) {
        match input {
            Input::Request(slot, request) => self.read_request(slot, request, turn),
            Input::Closed(slot, _) => {
                self.import_lost(slot, turn);
                self.free_client(slot, turn);
            }
            Input::LinkClosed(link) if MigrateState::owns(link) => self.migrate.forget_socket(link),
            Input::LinkConnected(link)
            | Input::LinkFailed(link, _)
            | Input::LinkMessage(link, _)
            | Input::LinkClosed(link)
                if ForwardLinks::owns(link) =>
            {
                self.handle_forward_input(link, input, turn);
            }
            // A link is an outgoing connection, to a slot migration's target or to the primary.
            Input::LinkConnected(link)
            | Input::LinkFailed(link, _)
            | Input::LinkMessage(link, _)
            | Input::LinkClosed(link)
                if self.exports_by(link) =>
            {
                self.handle_export_input(input, turn);
            }
            Input::LinkConnected(link) => self.link_connected(link, turn),
            Input::LinkFailed(link, why) => self.link_failed(link, why, turn),
            Input::LinkMessage(link, message) => {
                self.commands_this_turn += 1;
                self.handle_link_message(link, message, turn);
            }
            Input::LinkClosed(link) => self.link_lost(link, turn),
            Input::Terminate => self.handle_sigterm(turn),
            // `clusterAcceptHandler` accepts no connection while the node loads at startup.
            Input::Bus(..) if self.loads_from_disk() => self.deferred_bus_input.push_back(input),
            Input::Bus(peer, input) => {
                self.commands_this_turn += 1;
                self.handle_bus_input(peer, input, turn);
            }
        }
    }

    /// Runs the due timers: `serverCron`, and the end of a save or load, which in Valkey the child
    /// process or the loading loop reports.
    #[inline(always)]
    fn time_events(&mut self, turn: &mut EventLoopTurn<'_>) {
        match self.loading {
            Some(loading) if loading.until > turn.now => return self.keep_link_alive(turn),
            Some(_) => self.finish_loading(turn),
            None => {}
        }
        if !self.replicas.is_empty() {
            self.advance_snapshots(turn);
        }
        if self.next_cron <= turn.now {
            self.server_cron(turn);
        }
    }

    /// The modelled steps of `beforeSleep` (8.0.1, server.c:1595): `clusterBeforeSleep`,
    /// `blockedBeforeSleep`, the end of pauses, GETACK, `updateFailoverStatus`, output, closing.
    #[inline(always)]
    fn before_sleep(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.loading.is_none() {
            self.work_before_sleep(turn);
        }
        while let Some(slot) = self.closing_conns.pop() {
            turn.effects.push(Effect::Close(slot));
            self.release_slot(slot, turn);
        }
    }

    #[inline]
    fn work_before_sleep(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.cluster.is_some() {
            self.cluster_before_sleep(turn);
        }
        if !self.hold_ends.is_empty() {
            self.end_due_holds(turn);
        }
        if !self.blocked.is_empty() || !self.unblocked.is_empty() {
            self.blocked_before_sleep(turn);
        }
        // A primary's fast `activeExpireCycle` (8.0.1, expire.c:185) ends the pauses that are due.
        // `blockedBeforeSleep` has already run, so the released commands wait for the next turn.
        if !self.pause.is_empty() && self.primary.is_none() {
            self.update_paused_actions(turn);
        }
        if self.getack_pending && !self.pause.replicas() {
            self.send_getack();
        }
        if self.failover.state != FailoverState::NoFailover {
            self.update_failover_status(turn);
        }
        if turn.config.appendonly {
            self.flush_append_only_file(turn);
        }
        self.flush_replicas(turn);
    }

    /// Marks a connection to be closed at the end of the turn, after its pending output.
    fn close_asap(&mut self, slot: ConnSlot) {
        let client = &mut self.clients[slot.0 as usize];
        if client.is_open() && !client.closing {
            client.closing = true;
            self.closing_conns.push(slot);
        }
    }

    /// `freeClient`. A postponed command of the connection never runs.
    fn free_client(&mut self, slot: ConnSlot, turn: &mut EventLoopTurn<'_>) {
        let client = &self.clients[slot.0 as usize];
        if !client.is_open() || client.closing {
            return;
        }
        if client.replica {
            self.replica_lost(slot);
        }
        self.release_slot(slot, turn);
    }

    /// Removes a client from the wait queue that it is in, if any.
    fn stop_waiting(&mut self, slot: ConnSlot) {
        let client = &mut self.clients[slot.0 as usize];
        match std::mem::take(&mut client.blocked) {
            BlockingOperation::No | BlockingOperation::Forwarded => {}
            BlockingOperation::Postponed(_) => self.postponed.remove(client.ticket),
            BlockingOperation::Released(_) => self.unblocked.remove(client.ticket),
            blocked @ (BlockingOperation::List { .. }
            | BlockingOperation::Stream { .. }
            | BlockingOperation::Wait { .. }) => {
                self.blocked.remove(client.ticket, blocked);
                if client.blocked_call.take().is_some() {
                    self.module_waiters.remove(slot);
                }
            }
        }
    }

    fn release_slot(&mut self, slot: ConnSlot, turn: &mut EventLoopTurn<'_>) {
        self.stop_waiting(slot);
        self.close_forward_link(slot, turn);
        let client = &mut self.clients[slot.0 as usize];
        if client.subscriptions > 0 {
            self.subscribers.remove(slot);
        }
        if client.watches {
            self.watched.remove(slot);
        }
        client.close();
        self.free.push(slot.0);
    }

    #[inline(always)]
    fn reply(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        reply: Reply,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.clients[slot.0 as usize].last_interaction = Some(turn.now);
        turn.effects
            .push(Effect::Send(slot, Message::Reply { tag, reply }));
    }

    /// `pauseActions` with `PAUSE_ACTIONS_CLIENT_WRITE_SET`.
    fn pause_writes(&mut self, purpose: PausePurpose, until: Time, turn: &mut EventLoopTurn<'_>) {
        let release = self
            .pause
            .pause(turn.now, purpose, until, PausedActions::WRITE_SET);
        self.release(release, turn);
    }

    /// `unpauseActions`
    fn unpause(&mut self, purpose: PausePurpose, turn: &mut EventLoopTurn<'_>) {
        let release = self.pause.unpause(turn.now, purpose);
        self.release(release, turn);
    }

    /// `unblockPostponedClients` (8.0.1, networking.c:4508), if the pause table's verdict allows
    /// it. All postponed commands run again in the next `blockedBeforeSleep`, in FIFO order.
    fn release(&mut self, release: PauseUpdateOutcome, turn: &mut EventLoopTurn<'_>) {
        match release {
            PauseUpdateOutcome::Keep => {}
            PauseUpdateOutcome::Postponed => {
                self.apply_held_stream(turn);
                if self.postponed.is_empty() {
                    return;
                }
                let commands = self.postponed.len() as u32;
                turn.effects.push(Effect::Note(ServerEvent::Released {
                    commands,
                    peer: None,
                }));
                while let Some(slot) = self.postponed.pop() {
                    let client = &mut self.clients[slot.0 as usize];
                    client.unpostpone();
                    client.ticket = self.unblocked.push(slot);
                }
            }
        }
    }

    /// Queues a command on the operator's connection.
    pub fn operator(&mut self, tag: RequestTag, command: Command) {
        self.deliver(Input::Request(ConnSlot::OPERATOR, Request { tag, command }));
    }

    /// Returns the replication offset.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns whether a pause has held back entries of the primary's stream.
    pub fn has_held_stream(&self) -> bool {
        !self.held_stream.is_empty()
    }

    /// Returns the state of `FAILOVER`.
    pub fn failover_state(&self) -> FailoverState {
        self.failover.state
    }

    /// Returns the node's primary, if it is a replica.
    pub fn primary(&self) -> Option<Addr> {
        self.primary
    }

    /// Returns the replication ID and the second replication ID.
    pub fn replids(&self) -> (ReplId, Option<ReplId>) {
        (self.replid, self.replid2)
    }

    /// Returns the node's role, failover state and link state.
    #[inline]
    pub fn replication_status(&self) -> ReplicationStatus {
        ReplicationStatus {
            role: if self.primary.is_some() {
                Role::Replica
            } else {
                Role::Primary
            },
            failover: self.failover.state,
            link: if self.primary.is_some() {
                self.link.state()
            } else {
                LinkState::None
            },
        }
    }

    /// Returns the slots and epoch that the node advertises, in cluster mode.
    pub fn claim(&self) -> Option<AdvertisedSlotsAndEpoch> {
        self.cluster
            .as_ref()
            .map(|cluster| cluster.advertised_claim())
    }

    pub(super) fn trace_role(&self, turn: &mut EventLoopTurn<'_>) {
        let status = self.replication_status();
        turn.effects.push(Effect::Note(ServerEvent::Role {
            role: status.role,
            primary: self.primary,
            link: status.link,
            replid: self.replid,
            offset: self.offset,
            claim: self.claim(),
        }));
    }

    pub(super) fn trace_failover(&self, how: FailoverEnd, turn: &mut EventLoopTurn<'_>) {
        turn.effects.push(Effect::Note(ServerEvent::Failover {
            state: self.failover.state,
            target: self.failover.target,
            how,
        }));
    }

    /// Clears state that no rule will read again, so that the model checker can merge equivalent
    /// servers.
    ///
    /// This resets the idle time of every connection, so it is valid only for searches that span
    /// less than `repl-timeout`.
    pub fn canonicalize(&mut self, now: Time, config: &Config) {
        self.free.sort_unstable_by(|one, other| other.cmp(one));
        self.dropped.clear();
        self.saves.canonicalize(config);
        for queue in [&mut self.postponed, &mut self.unblocked] {
            queue.reset_tickets();
        }
        if self.cluster.is_none() && config.timeout == Duration::ZERO {
            for client in &mut self.clients {
                client.last_interaction = None;
            }
        }
        if config.min_replicas_to_write == 0 {
            for replica in &mut self.replicas {
                replica.acked_at = now;
            }
        }
        self.link.last_io = now;
        self.backlog.unused_since = None;
    }
}
