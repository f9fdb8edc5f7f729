//! Computation of `cluster_state` (`clusterUpdateState`, 8.0.1, cluster_legacy.c).

use super::Cluster;
use super::node::NodeFailureFlag;
use crate::valkey::{ClusterEvent, ClusterHealth, EventLoopTurn};
use rebound_engine::Duration;

/// `CLUSTER_WRITABLE_DELAY`: a restarted primary waits this long, so that it can learn that it has
/// been replaced.
const WRITABLE_DELAY: Duration = Duration::millis(2_000);
/// `CLUSTER_MIN_REJOIN_DELAY`
const MIN_REJOIN_DELAY: Duration = Duration::millis(500);
/// `CLUSTER_MAX_REJOIN_DELAY`
const MAX_REJOIN_DELAY: Duration = Duration::millis(5_000);

impl Cluster {
    /// Checks whether every slot is served and a majority of the primaries can be reached.
    pub(super) fn update_state(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.todo.update_state = false;
        let now = turn.now;
        let is_primary = self.myself().is_primary();

        // After it starts, a primary waits before it becomes writable.
        let writable_from = *self.writable_from.get_or_insert(now + WRITABLE_DELAY);
        if is_primary && self.state != ClusterHealth::Ok && now < writable_from {
            return;
        }

        let mut state = ClusterHealth::Ok;
        let has_failed_owner = self
            .nodes
            .iter()
            .any(|node| node.is_failed() && node.slots > 0);
        if turn.config.cluster_require_full_coverage
            && (!self.owners.cover_all() || has_failed_owner)
        {
            state = ClusterHealth::NotCovered;
        }

        let voters = self.nodes.iter().filter(|node| node.is_voting_primary());
        self.size = voters.clone().count() as u32;
        let reachable = voters
            .filter(|node| node.health == NodeFailureFlag::Reachable)
            .count() as u32;
        if reachable < self.quorum() {
            state = ClusterHealth::InMinority;
            self.in_minority_at = Some(now);
        }
        self.reset_election_if_lost(turn);

        // Only a change between up and down counts, not a change of the reason.
        if (state == ClusterHealth::Ok) == (self.state == ClusterHealth::Ok) {
            return;
        }

        // A primary that was in the minority waits before it accepts writes again, so that it can
        // learn of a failover first.
        let rejoin_delay = turn
            .config
            .cluster_node_timeout
            .clamp(MIN_REJOIN_DELAY, MAX_REJOIN_DELAY);
        let was_in_minority = self
            .in_minority_at
            .is_some_and(|at| now.since(at) < rejoin_delay);
        if state == ClusterHealth::Ok && is_primary && was_in_minority {
            return;
        }

        self.state = state;
        self.trace(ClusterEvent::State { state }, turn);
    }
}
