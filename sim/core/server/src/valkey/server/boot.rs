//! Server startup and crash, and the state that persists on disk in between.

use super::failover::Failover;
use super::forwarding::ForwardLinks;
use super::info::RunId;
use super::migrate::MigrateState;
use super::persistence::{AppendOnlyFile, PersistenceState, RdbFile, expand_persistence};
use super::primary_link::ReplState;
use super::{EventLoopTurn, HostClock, PrimaryLinkId, Server};
use crate::valkey::pause::PauseTable;
use crate::valkey::{
    Addr, AddressBook, Base, Config, DatasetOrigin, DroppedWrites, Epoch, InjectedDefect, NodeId,
    Persistence, ReplId, WriteLossCause,
};
use rebound_engine::{Duration, Time};

/// The delay from process start to the first `serverCron` (8.0.1, server.c:2732).
const FIRST_CRON: Duration = Duration::millis(1);

/// The replication offset with which every node starts.
pub(super) const INITIAL_OFFSET: u64 = 1_000;

/// A node's persistent state: its data files and its configuration file.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct PersistedNodeState {
    pub(super) rdb: RdbFile,
    pub(super) aof: AppendOnlyFile,
    pub(super) file: ReplicaOfLine,
    /// The other settings in the file. `CONFIG SET` changes only the running process.
    pub(super) config: Config,
}

/// The `replicaof` line of the configuration file.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum ReplicaOfLine {
    /// Unchanged since the start of the run.
    #[default]
    Initial,
    /// The primary, if any, as of the last `CONFIG REWRITE`.
    Rewritten(Option<Addr>),
}

/// The way a server process comes into existence.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ServerStartMode {
    /// The process was running before time zero, in sync with its primary and replicas.
    ///
    /// Its first `replicationCron` has already run. No replica is attached to a new process, so
    /// that run's PING (8.0.1, replication.c:4545) reached none. The next one is due nine runs
    /// later, less the whole seconds of `phase`.
    Earlier {
        /// The phase of `serverCron` within its second, plus a second for each further run of
        /// `replicationCron`.
        phase: Duration,
        /// The host's clock, which later processes inherit.
        clock: HostClock,
        /// The cluster nodes' last pings are staggered. Otherwise all of them ping at time zero.
        in_turn: bool,
    },
    /// The process starts now. Its crons count from zero and first run after 1 ms.
    Now,
}

impl Server {
    /// Restores the initial state for a new run. The disk is empty and carries the replication ID
    /// of `root`, the primary at the top of the node's replication chain, as if the chain were in
    /// sync.
    pub fn reset(&mut self, root: NodeId) {
        self.data.clear();
        self.disk.rdb.data.clear();
        self.disk.rdb.version = None;
        self.disk.aof.base_version = None;
        self.disk.rdb.replid = ReplId::new(root, 0);
        self.disk.rdb.offset = INITIAL_OFFSET;
        self.disk.rdb.redirect_epoch = Epoch::FIRST;
        self.disk.aof.clear();
        self.disk.file = ReplicaOfLine::Initial;
        self.clock = HostClock::default();
        self.link.number = PrimaryLinkId::default();
        self.run_id = RunId::default();
        self.replid_count = 0;
        self.published_count = 0;
        self.dropped.clear();
        self.settled_writes.clear();
        if let Some(cluster) = &mut self.cluster {
            cluster.form_initial_cluster();
        }
        self.clear_volatile_state();
    }

    /// Clears the process's memory, except for the dataset. The pattern names every field, so a new
    /// one does not compile until it is classified as volatile or persistent.
    pub(super) fn clear_volatile_state(&mut self) {
        let Server {
            node: _,
            cluster,
            primary,
            link,
            cached_primary,
            replid2,
            second_replid_offset,
            replicas,
            failover,
            is_announced_target,
            has_handed_over,
            hold_ends,
            forwards,
            promoted_from,
            pause,
            clients,
            free,
            postponed,
            unblocked,
            blocked,
            subscribers,
            watched,
            module_waiters,
            ready_keys,
            saves,
            backed_up,
            loading,
            migrate,
            shutdown,
            shutdown_asap,
            deferred_bus_input,
            held_stream,
            getack_pending,
            clients_cron_cursor,
            inbox,
            closing_conns,
            commands_this_turn,
            extra_turn_time,
            // `boot` loads or sets these.
            data: _,
            replid: _,
            offset: _,
            redirect_epoch: _,
            backlog: _,
            value_size: _,
            cron_loops: _,
            replication_cron_loops: _,
            next_cron: _,
            // These outlive the process. `reset` prepares them for a new run.
            clock: _,
            disk: _,
            run_id: _,
            replid_count: _,
            published_count: _,
            fan_out_limit: _,
            dropped: _,
            settled_writes: _,
        } = self;

        link.forget();
        if let Some(cluster) = cluster {
            cluster.clear_volatile_state();
        }
        *primary = None;
        *cached_primary = None;
        *replid2 = None;
        *second_replid_offset = 0;
        replicas.clear();
        *failover = Failover::default();
        *is_announced_target = false;
        *has_handed_over = false;
        hold_ends.clear();
        *forwards = ForwardLinks::default();
        *promoted_from = None;
        *pause = PauseTable::default();
        clients.clear();
        free.clear();
        postponed.clear();
        unblocked.clear();
        blocked.clear();
        subscribers.clear();
        watched.clear();
        module_waiters.clear();
        ready_keys.clear();
        *saves = PersistenceState::default();
        backed_up.clear();
        *loading = None;
        *migrate = MigrateState::default();
        *shutdown = None;
        *shutdown_asap = false;
        deferred_bus_input.clear();
        held_stream.clear();
        *getack_pending = false;
        *clients_cron_cursor = 0;
        inbox.clear();
        closing_conns.clear();
        *commands_this_turn = 0;
        *extra_turn_time = Duration::ZERO;
    }

    /// Returns the RDB version of the file from which a restart would load, if `version` exits
    /// because it cannot (`rdbLoadRioWithLoadingCtx`, 8.1.1, rdb.c).
    pub fn unloadable_rdb_version(&self, version: Base) -> Option<u8> {
        let disk = &self.disk;
        let stored = if disk.config.appendonly {
            disk.aof.base_version
        } else {
            disk.rdb.version
        };
        stored.filter(|stored| !version.loads_rdb_version(*stored))
    }

    /// Starts the process. It loads the data on disk and takes the role in the configuration file.
    /// A replica connects to its primary in the first `replicationCron`. The role is traced once
    /// the data are loaded.
    ///
    /// `primary` is the file's initial `replicaof`, which `CONFIG REWRITE` overrides. A cluster
    /// node takes its role from `nodes.conf` instead.
    ///
    /// A primary keeps the replication ID on disk as its second ID, so that replicas can resync
    /// partially. A replica synthesises a cached primary from it (8.0.1, `rdbLoad` and
    /// `replicationCachePrimaryUsingMyself`).
    pub fn boot(
        &mut self,
        primary: Option<Addr>,
        start: ServerStartMode,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let restarted = start == ServerStartMode::Now;
        // A process that ran before time zero (`Earlier`) defines the configuration file. One that
        // starts now reads that file, and so loses any `CONFIG SET` that was not rewritten.
        match start {
            ServerStartMode::Earlier { .. } => {
                expand_persistence(turn.config);
                self.disk.config = turn.config.clone();
            }
            ServerStartMode::Now => turn.config.clone_from(&self.disk.config),
        }

        self.clear_volatile_state();
        if turn.config.appendonly {
            self.disk
                .aof
                .base_version
                .get_or_insert(turn.version.base.rdb_version());
        }
        self.pause = PauseTable::of(&turn.version.redis);
        self.saves = PersistenceState::new(turn.now);
        self.value_size = turn.config.value_size;
        self.new_run_id(turn);

        let primary = match (&mut self.cluster, self.disk.file) {
            (Some(cluster), _) => cluster.boot(start, turn).map(AddressBook::of),
            (None, ReplicaOfLine::Initial) => primary,
            (None, ReplicaOfLine::Rewritten(primary)) => primary,
        };

        // `loadDataFromDisk` (8.0.1, server.c:6463) ignores the RDB file if `appendonly` is on, even
        // after a `SHUTDOWN` that saved one. `loadSingleAppendOnlyFile` (aof.c:1447) takes no
        // replication ID from an RDB preamble. Both hold from 7.2.7 to 9.1.2.
        let from_aof = restarted && turn.config.appendonly;
        let without_file = restarted && turn.config.persistence == Persistence::None;
        let is_restarted_primary = primary.is_none() && restarted;
        let ignores_saved_history = is_restarted_primary && !turn.version.redis.history_is_loaded;
        let loses_history = from_aof || without_file || ignores_saved_history;
        let offset = if loses_history {
            0
        } else {
            self.disk.rdb.offset
        };
        self.restore_dataset(from_aof, offset, turn.now);

        self.primary = primary;
        // The first connection slot is the operator's (`ConnSlot::OPERATOR`), which has no peer.
        self.accept_operator();
        self.start_crons(start, turn);

        if is_restarted_primary || from_aof {
            self.replid = self.new_replid();
            if !loses_history {
                self.replid2 = Some(self.disk.rdb.replid);
                self.second_replid_offset = self.offset + 1;
            }
        } else {
            self.replid = self.disk.rdb.replid;
        }

        self.backlog.start_at(self.offset);
        if loses_history || (restarted && primary.is_some()) {
            // `loadDataFromDisk` (8.0.1, server.c) creates a backlog only for a primary that has
            // found its replication ID.
            self.backlog.forget();
        }

        // `loadDataFromDisk` caches a primary only from an RDB file. Otherwise `PSYNC ? -1`
        // follows, except in a cluster: `clusterCron` (8.0.1, cluster_legacy.c:5079) sets the primary
        // as for a demotion, which caches the node's own replication ID.
        if primary.is_some() && (!loses_history || self.cluster.is_some()) {
            self.cached_primary = Some((self.replid, self.offset));
        }

        match start {
            ServerStartMode::Earlier { .. } => {
                self.trace_role(turn);
                if primary.is_some() {
                    // The node synced before time zero, and owes the ACK that ends a full resync.
                    self.link.first_ack_due = true;
                    self.connect_with_primary(turn);
                }
            }
            ServerStartMode::Now => {
                if primary.is_some() {
                    self.link.repl_state = ReplState::Connect;
                }
                let load_time = match turn.config.persistence {
                    Persistence::None => Duration::ZERO,
                    Persistence::LastSync | Persistence::Everything => turn.config.dataset_load,
                };
                self.start_loading(DatasetOrigin::Disk, load_time, turn);
            }
        }
    }

    /// Replaces the dataset with that of the AOF or the RDB file, at replication offset `offset`,
    /// and records the writes that are lost as a result.
    fn restore_dataset(&mut self, from_aof: bool, offset: u64, now: Time) {
        let data = if from_aof {
            &self.disk.aof.written
        } else {
            &self.disk.rdb.data
        };
        self.dropped.extend(DroppedWrites::between(
            now,
            WriteLossCause::ByRestart,
            (self.offset, &self.data),
            (offset, data),
        ));

        self.data.copy_from(data);
        self.offset = offset;
        self.redirect_epoch = self.disk.rdb.redirect_epoch;
    }

    fn start_crons(&mut self, start: ServerStartMode, turn: &EventLoopTurn<'_>) {
        match start {
            ServerStartMode::Earlier { phase, clock, .. } => {
                self.clock = clock;
                let period = Duration(1_000_000_000 / u64::from(turn.config.hz));
                let second = Duration::secs(1);
                let runs = phase.0 / second.0;
                let phase = Duration(phase.0 % second.0);

                self.cron_loops = phase.0 / period.0;
                self.next_cron = turn.now + Duration(phase.0 % period.0) + Duration(1);
                self.replication_cron_loops = 1 + runs;
            }
            ServerStartMode::Now => {
                self.cron_loops = 0;
                self.next_cron = turn.now + FIRST_CRON;
                self.replication_cron_loops = 0;
            }
        }
    }

    /// `CONFIG REWRITE` (8.0.1, `rewriteConfigReplicaOfOption` in config.c) saves the current
    /// primary, if any. In `failover-in-progress` that is the failover's target.
    pub(super) fn config_rewrite(&mut self, turn: &EventLoopTurn<'_>) {
        if !turn.has_defect(InjectedDefect::RoleNotSaved) {
            self.disk.file = ReplicaOfLine::Rewritten(self.primary);
        }
        self.disk.config = turn.config.clone();
    }

    /// Discards the role that `CONFIG REWRITE` has saved, so that the next boot takes the given one.
    pub fn forget_saved_role(&mut self) {
        self.disk.file = ReplicaOfLine::Initial;
    }

    /// Generates the node's next replication ID (`changeReplicationId`, 8.0.1). IDs are numbered,
    /// not random.
    pub(super) fn new_replid(&mut self) -> ReplId {
        self.replid_count += 1;
        ReplId::new(self.node, self.replid_count)
    }
}
