//! How a server starts and dies, and what its disk keeps in between.

use super::failover::Failover;
use super::handshake::ReplState;
use super::hold::Hold;
use super::info::RunId;
use super::{Clock, LinkNo, Server, Turn};
use crate::valkey::address::{Addr, AddressBook, NodeId};
use crate::valkey::config::{Config, Persistence};
use crate::valkey::data::Data;
use crate::valkey::defect::Defect;
use crate::valkey::dropped::Replaced;
use crate::valkey::epoch::Epoch;
use crate::valkey::note::LoadedFrom;
use crate::valkey::pause::PauseTable;
use crate::valkey::replication::ReplId;
use rebound_engine::Duration;
use rebound_net::HostId;

/// When `serverCron` runs first in a process, counted from its start (8.0.1, server.c:2732).
const FIRST_CRON: Duration = Duration::millis(1);

/// The replication offset with which every node starts.
pub(super) const INITIAL_OFFSET: u64 = 1_000;

/// What a server finds when it starts: an RDB file with its replication id, and its
/// configuration file.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Disk {
    pub(super) data: Data,
    pub(super) replid: ReplId,
    pub(super) offset: u64,
    /// In addition to the replication id (`rdbSaveInfoAuxFields` saves that one).
    pub(super) redirect_epoch: Epoch,
    pub(super) file: ConfigFile,
    /// What the file says of everything else: `CONFIG SET` changes the process alone.
    pub(super) config: Config,
}

/// The line `replicaof` of the configuration file.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum ConfigFile {
    /// As it was when the run began.
    #[default]
    AsGiven,
    /// As `CONFIG REWRITE` has written it last: the primary, or none.
    Rewritten(Option<Addr>),
}

/// Since when a process has been there.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Start {
    /// Since before the run, synchronized with its primary and its replicas. `serverCron` is
    /// `phase` into its second. The first `replicationCron` is over: the PING that is due in it
    /// (8.0.1, replication.c:4545) went to nobody, for no replica is attached to a process that
    /// has just started, and the next one is due nine runs later.
    Earlier {
        /// Less than a second.
        phase: Duration,
        /// Its machine's, which later processes have too.
        clock: Clock,
        /// Whether the nodes of a cluster have pinged each other in turn. If not, all do it now.
        in_turn: bool,
    },
    /// Since now: the crons count from zero, and run first after a millisecond.
    Now,
}

impl Server {
    /// Prepares for a new run: an empty disk with the replication history of the primary (`root`)
    /// that the node follows at the start, at once or through others, as if all that follow it
    /// had been synchronized before.
    pub fn reset(&mut self, root: NodeId) {
        self.data.clear();
        self.disk.data.clear();
        self.disk.replid = ReplId::made(root, 0);
        self.disk.offset = INITIAL_OFFSET;
        self.disk.redirect_epoch = Epoch::FIRST;
        self.disk.file = ConfigFile::AsGiven;
        self.clock = Clock::default();
        self.link.number = LinkNo::default();
        self.run_id = RunId::default();
        self.replids_made = 0;
        self.published = 0;
        self.dropped.clear();
        if let Some(cluster) = &mut self.cluster {
            cluster.form();
        }
        self.forget_process();
    }

    /// Forgets what a process has in memory, the data aside. Each field is named, so that a new
    /// one does not compile until it is decided whether it outlives the process, and the run.
    fn forget_process(&mut self) {
        let Server {
            node: _,
            cluster,
            primary,
            link,
            cached,
            replid2,
            second_replid_offset,
            replicas,
            failover,
            hold,
            promoted_from,
            pause,
            clients,
            free,
            postponed,
            unblocked,
            blocked,
            subscribers,
            watched,
            awaited,
            ready_keys,
            loading,
            shutdown,
            unaccepted,
            held_stream,
            getack_wanted,
            clients_cron_place,
            inbox,
            closing,
            handled,
            stalled,
            // As `boot` finds them on disk, or sets them.
            data: _,
            replid: _,
            offset: _,
            redirect_epoch: _,
            backlog: _,
            cron_loops: _,
            replication_cron_loops: _,
            next_cron: _,
            // What outlives the process. `reset` prepares it for a new run.
            clock: _,
            disk: _,
            run_id: _,
            replids_made: _,
            published: _,
            dropped: _,
        } = self;
        link.forget();
        if let Some(cluster) = cluster {
            cluster.forget_process();
        }
        *primary = None;
        *cached = None;
        *replid2 = None;
        *second_replid_offset = 0;
        replicas.clear();
        *failover = Failover::default();
        *hold = Hold::Nothing;
        *promoted_from = None;
        *pause = PauseTable::default();
        clients.clear();
        free.clear();
        postponed.clear();
        unblocked.clear();
        blocked.clear();
        subscribers.clear();
        watched.clear();
        awaited.clear();
        ready_keys.clear();
        *loading = None;
        *shutdown = None;
        unaccepted.clear();
        held_stream.clear();
        *getack_wanted = false;
        *clients_cron_place = 0;
        inbox.clear();
        closing.clear();
        *handled = 0;
        *stalled = Duration::ZERO;
    }

    /// Starts the process: loads the disk's data, takes the role that the configuration file
    /// says, and connects to its primary if it has one, in the first `replicationCron`. `primary`
    /// is what the file said when the run began; `CONFIG REWRITE` overrules it. Until the data are
    /// loaded it says nothing of its role.
    ///
    /// A primary that finds a replication id on disk keeps it as its second one, so that
    /// replicas can go on; a replica synthesizes a cached primary from it
    /// (8.0.1, `rdbLoad` and `replicationCachePrimaryUsingMyself`).
    ///
    /// A node of a cluster has its role from `nodes.conf` instead.
    pub fn boot(&mut self, primary: Option<Addr>, start: Start, turn: &mut Turn<'_>) {
        let restarted = start == Start::Now;
        match start {
            Start::Earlier { .. } => self.disk.config = turn.config.clone(),
            Start::Now => turn.config.clone_from(&self.disk.config),
        }
        self.forget_process();
        self.pause = PauseTable::of(&turn.behaviour.redis);
        self.new_run_id(turn);
        let primary = match (&mut self.cluster, self.disk.file) {
            (Some(cluster), _) => cluster.boot(start, turn).map(AddressBook::of),
            (None, ConfigFile::AsGiven) => primary,
            (None, ConfigFile::Rewritten(primary)) => primary,
        };
        let begins_anew = primary.is_none() && restarted && !turn.behaviour.redis.history_is_loaded;
        let offset = if begins_anew { 0 } else { self.disk.offset };
        self.dropped.note(
            (turn.now, Replaced::ByRestart),
            (self.offset, &self.data),
            (offset, &self.disk.data),
        );
        self.data.copy_from(&self.disk.data);
        self.offset = offset;
        self.redirect_epoch = self.disk.redirect_epoch;
        self.primary = primary;
        self.open_slot(HostId(u32::MAX));
        self.start_crons(start, turn);
        if primary.is_none() && restarted {
            self.replid = self.new_replid();
            if !begins_anew {
                self.replid2 = Some(self.disk.replid);
                self.second_replid_offset = self.offset + 1;
            }
        } else {
            self.replid = self.disk.replid;
        }
        if restarted && (primary.is_some() || !turn.behaviour.redis.history_is_loaded) {
            // `loadDataFromDisk` (8.0.1, server.c) creates one only for a primary, in 6.2 for nobody.
            self.backlog.forget()
        } else {
            self.backlog.start_at(self.offset)
        }
        // `loadDataFromDisk` makes one only from what a file says: without one, PSYNC asks for nothing.
        let without_file = restarted && turn.config.persistence == Persistence::None;
        if primary.is_some() && !without_file {
            self.cached = Some((self.replid, self.offset));
        }
        match start {
            Start::Earlier { .. } => {
                self.trace_role(turn);
                if primary.is_some() {
                    self.link.first_ack_due = true;
                    self.connect_with_primary(turn);
                }
            }
            Start::Now => {
                if primary.is_some() {
                    self.link.repl_state = ReplState::Connect;
                }
                let takes = match turn.config.persistence {
                    Persistence::None => Duration::ZERO,
                    Persistence::LastSync | Persistence::Everything => turn.config.dataset_load,
                };
                self.start_loading(LoadedFrom::Disk, takes, turn);
            }
        }
    }

    fn start_crons(&mut self, start: Start, turn: &Turn<'_>) {
        match start {
            Start::Earlier { phase, clock, .. } => {
                self.clock = clock;
                let period = Duration(1_000_000_000 / u64::from(turn.config.hz));
                self.cron_loops = phase.0 / period.0;
                self.next_cron = turn.now + Duration(phase.0 % period.0) + Duration(1);
                self.replication_cron_loops = 1;
            }
            Start::Now => {
                self.cron_loops = 0;
                self.next_cron = turn.now + FIRST_CRON;
                self.replication_cron_loops = 0;
            }
        }
    }

    /// `CONFIG REWRITE` (8.0.1, config.c `rewriteConfigReplicaOfOption`): the file names the
    /// present primary, or none. In `failover-in-progress` that is the failover's target.
    pub(super) fn config_rewrite(&mut self, turn: &Turn<'_>) {
        if !turn.has(Defect::RoleNotSaved) {
            self.disk.file = ConfigFile::Rewritten(self.primary);
        }
        self.disk.config = turn.config.clone();
    }

    /// The next replication id that the node makes.
    pub(super) fn new_replid(&mut self) -> ReplId {
        self.replids_made += 1;
        ReplId::made(self.node, self.replids_made)
    }

    /// The data are saved to disk.
    pub(super) fn save(&mut self) {
        self.disk.data.copy_from(&self.data);
        self.disk.replid = self.replid;
        self.disk.offset = self.offset;
        self.disk.redirect_epoch = self.redirect_epoch;
    }

    /// The process dies. What the disk keeps depends on the configuration.
    pub fn crash(&mut self, config: &Config) {
        match config.persistence {
            Persistence::None => {
                self.disk.data.clear();
                self.disk.replid = self.new_replid();
                self.disk.offset = 0;
                self.disk.redirect_epoch = Epoch::FIRST;
            }
            Persistence::LastSync => {}
            Persistence::Everything => self.save(),
        }
        self.forget_process();
    }
}
