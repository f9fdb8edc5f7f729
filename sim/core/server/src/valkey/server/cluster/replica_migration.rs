//! Replica migration to orphaned primaries (`clusterHandleReplicaMigration`, `clusterCron`, 8.0.1,
//! cluster_legacy.c:4694 and 4995).

use super::Cluster;
use super::node::NodeFailureFlag;
use crate::valkey::{ClusterHealth, EventLoopTurn, NodeId, ServerStartMode};
use rebound_engine::{DefaultChoice, Duration};

/// `CLUSTER_REPLICA_MIGRATION_DELAY`: the time for which a primary must have been orphaned.
const MIGRATION_DELAY: Duration = Duration::secs(5);

/// The replica counts that `clusterCron` computes in every run. They are kept until a role, a `FAIL`
/// flag or a slot's owner changes.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CachedReplicaCounts {
    is_current: bool,
    /// By node: `clusterCountNonFailingReplicas`.
    non_failing_replicas: Vec<u16>,
    /// `max_replicas`, among the primaries that have not failed.
    max_replicas: u16,
    /// `orphaned_primaries` is not zero.
    has_orphans: bool,
}

impl CachedReplicaCounts {
    pub(super) fn invalidate(&mut self) {
        self.is_current = false;
    }
}

impl Cluster {
    /// Sets a node's primary. A primary is a migration target if it has had replicas, or took over
    /// from one that had (`CLUSTER_NODE_MIGRATE_TO`; `clusterNodeAddReplica`,
    /// `clusterNodeRemoveReplica`, `clusterSetNodeAsPrimary`).
    pub(super) fn set_replicaof(&mut self, node: NodeId, primary: Option<NodeId>) {
        let before = std::mem::replace(&mut self.node_mut(node).replicaof, primary);
        if before == primary {
            return;
        }
        self.replica_counts.invalidate();
        if let Some(before) = before
            && self.replicas_of(before).next().is_none()
        {
            self.node_mut(before).migrate_to = false;
        }
        self.node_mut(node).migrate_to = primary.is_none() && node != self.me;
        if let Some(primary) = primary {
            self.node_mut(primary).migrate_to = true;
        }
    }

    /// Makes a primary that gets its first slot a migration target, if the cluster has any replicas
    /// (`clusterNodeSetSlotBit`, `clusterPrimariesHaveReplicas`).
    pub(super) fn on_first_slot(&mut self, node: NodeId) {
        if self.nodes.iter().any(|node| node.replicaof.is_some()) {
            self.node_mut(node).migrate_to = true;
        }
    }

    /// Marks the initial migration targets: primaries with replicas and, after loading
    /// `nodes.conf`, primaries with slots that the file lists after a replica. A new cluster
    /// assigns slots before replicas. A node writes the file in the order of its hash table
    /// (`clusterGenNodesDescription`, 8.0.1, cluster_legacy.c), which is random.
    pub(super) fn mark_migration_targets(
        &mut self,
        start: ServerStartMode,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let loaded = start == ServerStartMode::Now || self.spec.loaded;
        let mut lines: Vec<usize> = (0..self.nodes.len()).collect();
        if start == ServerStartMode::Now {
            for last in 1..lines.len() {
                let stays = DefaultChoice::Always(last as u64);
                let other = turn.chance.below("nodes-conf", last as u64 + 1, stays);
                lines.swap(last, other as usize);
            }
        }
        let mut replicas = false;
        for index in lines {
            let about = &mut self.nodes[index];
            about.migrate_to = loaded && replicas && about.slots > 0;
            replicas |= about.replicaof.is_some();
        }
        for index in 0..self.nodes.len() {
            if let Some(primary) = self.nodes[index].replicaof {
                self.node_mut(primary).migrate_to = true;
            }
        }
        self.replica_counts.invalidate();
    }

    /// Returns the replicas of `primary`, in ID order.
    fn replicas_of(&self, primary: NodeId) -> impl Iterator<Item = NodeId> {
        let all = (0..self.nodes.len() as u16).map(NodeId);
        all.filter(move |node| self.node(*node).replicaof == Some(primary))
    }

    fn count_replicas(&mut self) {
        let working = &mut self.replica_counts.non_failing_replicas;
        working.clear();
        working.resize(self.nodes.len(), 0);
        let replicas = self.nodes.iter().filter(|node| !node.is_failed());
        for primary in replicas.filter_map(|node| node.replicaof) {
            working[usize::from(primary.0)] += 1;
        }

        let mut has_orphans = false;
        let mut max_replicas = 0;
        for id in self.other_nodes() {
            let node = self.node(id);
            if node.is_primary() && !node.is_failed() {
                has_orphans |= self.is_orphaned(id) && node.slots > 0;
                max_replicas = max_replicas.max(self.working_replicas(id));
            }
        }

        self.replica_counts.has_orphans = has_orphans;
        self.replica_counts.max_replicas = max_replicas;
        self.replica_counts.is_current = true;
    }

    fn working_replicas(&self, primary: NodeId) -> u16 {
        self.replica_counts.non_failing_replicas[usize::from(primary.0)]
    }

    /// Returns whether a working primary is a migration target without working replicas.
    fn is_orphaned(&self, node: NodeId) -> bool {
        let about = self.node(node);
        about.is_primary()
            && !about.is_failed()
            && about.migrate_to
            && self.working_replicas(node) == 0
    }

    /// The last step of a replica's `clusterCron`. Among the replicas of the primaries that have
    /// the most, the one with the smallest ID migrates, if its primary has more than
    /// `cluster-migration-barrier` of them.
    pub(super) fn handle_replica_migration(&mut self, turn: &mut EventLoopTurn<'_>) {
        let Some(my_primary) = self.myself().replicaof else {
            return;
        };
        if !self.replica_counts.is_current {
            self.count_replicas();
        }
        let my_shard_replicas = self.working_replicas(my_primary);
        if !turn.config.cluster_allow_replica_migration
            || my_shard_replicas < 2
            || self.node(my_primary).is_failed()
        {
            return;
        }
        let max_replicas = self.replica_counts.max_replicas;
        if !self.replica_counts.has_orphans
            || my_shard_replicas < max_replicas
            || self.state != ClusterHealth::Ok
        {
            return;
        }
        let reachable = |node: &NodeId| self.node(*node).health == NodeFailureFlag::Reachable;
        let left = self.replicas_of(my_primary).filter(reachable).count();
        if left <= turn.config.cluster_migration_barrier as usize {
            return;
        }
        self.choose_orphan(max_replicas, turn);
    }

    fn choose_orphan(&mut self, max_replicas: u16, turn: &mut EventLoopTurn<'_>) {
        let mut target = None;
        let mut candidate = self.me;
        for node in (0..self.nodes.len() as u16).map(NodeId) {
            let is_orphaned = self.is_orphaned(node);
            if is_orphaned && target.is_none() && self.node(node).slots > 0 {
                target = Some(node);
            }
            // A failed replica can be the candidate too, and then no replica migrates.
            if let Some(primary) = self.node(node).replicaof
                && self.node(primary).is_primary()
                && self.working_replicas(primary) == max_replicas
            {
                candidate = candidate.min(node);
            }
            if is_orphaned != self.node(node).orphaned_at.is_some() {
                self.node_mut(node).orphaned_at = is_orphaned.then_some(turn.now);
            }
        }
        if let Some(target) = target
            && candidate == self.me
            && let Some(since) = self.node(target).orphaned_at
            && turn.now.since(since) > MIGRATION_DELAY
        {
            self.set_primary(target, true, true, turn);
            self.todo.broadcast |= turn.version.cluster.broadcasts_replica_migration;
        }
    }
}
