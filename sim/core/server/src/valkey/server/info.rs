//! Replies to `INFO` and `ROLE` (8.0.1, `genValkeyInfoString` in server.c).

use super::primary_link::ReplState;
use super::{EventLoopTurn, Server};
use crate::valkey::{Addr, LinkState, NodeSet, ReplicationStatus, Reply, StableInfoFields};
use rebound_engine::DefaultChoice;

/// `run_id`. Real ones are 40 random hex digits. Here the upper half is random and the lower half
/// counts the node's processes. Nothing reads a cluster node's, so those draw no random number.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct RunId(u32);

/// A node's full replication state, for real clients, which read more of it than simulated ones.
#[derive(Clone, Debug)]
pub struct ReplicationInfo {
    /// `run_id`
    pub run_id: u32,
    /// The role, failover state and link state.
    pub belief: ReplicationStatus,
    /// The link state as `ROLE` spells it.
    pub link: &'static str,
    /// `master_link_down_since_seconds`
    pub link_down_seconds: i16,
    /// `loading`
    pub loading: bool,
    /// `connected_clients`
    pub clients: usize,
    /// The connected replicas.
    pub replicas: Vec<ReplicaInfo>,
}

/// A replica, as its primary reports it.
#[derive(Copy, Clone, Debug)]
pub struct ReplicaInfo {
    /// The address that it announced.
    pub address: Addr,
    /// The replica has been sent its snapshot, or resynced partially.
    pub online: bool,
    /// The acknowledged replication offset.
    pub offset: u64,
    /// The seconds since the last acknowledgement.
    pub lag: u64,
}

impl Server {
    /// Generates the `run_id` of a new process.
    pub(super) fn new_run_id(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.cluster.is_none() {
            let default = DefaultChoice::Always(u64::from(self.node.0));
            let random = turn.chance.below("run-id", 1 << 16, default) as u32;
            self.run_id = RunId(random << 16 | self.run_id.0.wrapping_add(1) & 0xffff);
        }
    }

    fn link_down_seconds(&self, turn: &EventLoopTurn<'_>) -> i16 {
        match (self.replication_status().link, self.link.down_since) {
            (LinkState::None | LinkState::Up, _) => 0,
            (LinkState::Down | LinkState::Sync, None) => -1,
            (LinkState::Down | LinkState::Sync, Some(since)) => {
                let seconds = self.clock.elapsed_whole_seconds(since, turn.now).0 / 1_000_000_000;
                i16::try_from(seconds).unwrap_or(i16::MAX)
            }
        }
    }

    /// Returns a primary's offset, or a replica's `slave_repl_offset`, by which Sentinel ranks it.
    /// That is 1 without a link or a cached primary, as while it loads a snapshot.
    ///
    /// Without a backlog and without `appendonly`, writes do not advance a real server's offset
    /// (`shouldPropagate`, 8.0.1, server.c:3209). The model's does advance, to identify lost writes.
    fn reported_offset(&self, turn: &EventLoopTurn<'_>) -> u64 {
        let frozen = if turn.config.appendonly {
            None
        } else {
            self.backlog.missing_from()
        };
        match (self.replication_status().link, self.cached_primary) {
            (LinkState::None | LinkState::Up, _) => frozen.unwrap_or(self.offset),
            (LinkState::Down | LinkState::Sync, Some((_, offset))) => frozen.unwrap_or(offset),
            (LinkState::Down | LinkState::Sync, None) => 1,
        }
    }

    /// Returns the replication state that `INFO` and `ROLE` report.
    pub(super) fn replication_info(&self, turn: &EventLoopTurn<'_>) -> ReplicationInfo {
        let status = self.replication_status();
        let replicas = self.replicas.iter().filter_map(|replica| {
            Some(ReplicaInfo {
                address: replica.address?,
                online: replica.is_online(),
                offset: replica.acked_offset,
                lag: self
                    .clock
                    .elapsed_whole_seconds(replica.acked_at, turn.now)
                    .0
                    / 1_000_000_000,
            })
        });

        // The first slot is the operator's.
        let open_clients = self
            .clients
            .iter()
            .skip(1)
            .filter(|client| client.is_open());

        ReplicationInfo {
            run_id: self.run_id.0,
            belief: status,
            // `roleCommand` (8.0.1, replication.c)
            link: match (status.link, self.link.repl_state) {
                (LinkState::None, _) => "none",
                (LinkState::Up, _) => "connected",
                (LinkState::Sync, _) => "sync",
                (LinkState::Down, ReplState::Connect) => "connect",
                (LinkState::Down, ReplState::Connecting) => "connecting",
                (LinkState::Down, _) => "handshake",
            },
            link_down_seconds: self.link_down_seconds(turn),
            loading: self.loading.is_some(),
            clients: open_clients.filter(|client| !client.replica).count(),
            replicas: replicas.collect(),
        }
    }

    /// Returns the reply to `INFO`. It also serves for `ROLE`, which reports a subset.
    pub(super) fn info(&self, turn: &mut EventLoopTurn<'_>) -> Reply {
        let mut replicas = NodeSet::default();
        for replica in &self.replicas {
            let address = replica.address;
            if let Some(node) = address.and_then(|address| turn.addresses.node(address)) {
                replicas.insert(node);
            }
        }
        Reply::Info {
            belief: self.replication_status(),
            primary: self.primary,
            offset: self.reported_offset(turn).into(),
            link_down_seconds: self.link_down_seconds(turn),
            particulars: turn.particulars.intern(StableInfoFields {
                run_id: self.run_id.0,
                priority: turn.config.replica_priority,
                replicas,
            }),
        }
    }
}
