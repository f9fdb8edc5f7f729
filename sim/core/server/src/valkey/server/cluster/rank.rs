//! A replica's rank and the resulting election delay (`clusterGetReplicaRank`, 8.0.1,
//! cluster_legacy.c:4391; `clusterGetFailedPrimaryRank`, 8.1).

use std::collections::BTreeSet;

use super::Cluster;
use crate::valkey::{
    ClusterRules, ElectionDelayRule, EventLoopTurn, InjectedDefect, NodeId, RandomSource,
};
use rebound_engine::{DefaultChoice, Duration};

/// The number of candidates that go before a replica.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ReplicaRank {
    /// Replicas of the same primary.
    pub(super) replicas: u64,
    /// Other failed primaries, whose replicas go first.
    pub(super) primaries: u64,
}

impl ReplicaRank {
    const BEST: ReplicaRank = ReplicaRank {
        replicas: 0,
        primaries: 0,
    };
}

/// The terms of an election's delay in milliseconds, as in `clusterHandleReplicaFailover`. The unit
/// is fixed in 8.0.1, and follows the node timeout in 9.0.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct ElectionDelayTerms {
    unit: u64,
    /// The extra delay of a replica without data.
    empty: u64,
}

/// The fixed unit, which is also the upper limit of one that follows the node timeout.
const HALF_A_SECOND: u64 = 500;

impl ElectionDelayTerms {
    /// Returns the terms for a version, or `None` if computing them crashes that version.
    pub(super) fn new(rules: &ClusterRules, node_timeout: Duration) -> Option<ElectionDelayTerms> {
        match rules.election_delay {
            ElectionDelayRule::HalfASecond => Some(ElectionDelayTerms {
                unit: HALF_A_SECOND,
                empty: 0,
            }),
            ElectionDelayRule::ByNodeTimeout { survives_zero } => {
                let unit = (node_timeout.0 / 1_000_000 / 30).min(HALF_A_SECOND);
                (unit > 0 || survives_zero).then_some(ElectionDelayTerms {
                    unit,
                    empty: HALF_A_SECOND,
                })
            }
        }
    }

    /// Returns the base delay, which lets the FAIL spread.
    pub(super) fn base_delay(self) -> Duration {
        Duration::millis(self.unit)
    }

    /// Returns the random part of the delay. By default each node gets a different value, so that
    /// no two stand for election at once.
    pub(super) fn jitter(
        self,
        me: NodeId,
        nodes: usize,
        random: &mut dyn RandomSource,
    ) -> Duration {
        match self.unit {
            0 => Duration::ZERO,
            unit => {
                let default = DefaultChoice::Always(unit * u64::from(me.0) / nodes.max(16) as u64);
                Duration::millis(random.below("election-wait", unit, default))
            }
        }
    }

    pub(super) fn delay_for_rank(self, rank: ReplicaRank) -> Duration {
        Duration::millis(self.unit * (2 * rank.replicas + rank.primaries))
    }

    /// Returns the extra delay of a replica whose offset is zero.
    pub(super) fn without_data(self, offset: u64) -> Duration {
        Duration::millis(if offset == 0 { self.empty } else { 0 })
    }
}

impl Cluster {
    /// Returns the node's rank among the candidates.
    pub(super) fn rank(&self, turn: &EventLoopTurn<'_>) -> ReplicaRank {
        if turn.has_defect(InjectedDefect::RankIgnored) {
            return ReplicaRank::BEST;
        }
        ReplicaRank {
            replicas: self.replica_rank(&turn.version.cluster),
            primaries: if turn.version.cluster.failed_primary_rank {
                self.failed_primary_rank(turn)
            } else {
                0
            },
        }
    }

    /// Returns the other replicas of the same primary.
    fn sibling_replicas(&self) -> impl Iterator<Item = NodeId> + '_ {
        let primary = self.myself().replicaof;
        let sibling = move |node: &NodeId| self.node(*node).replicaof == primary;
        self.other_nodes().filter(sibling)
    }

    /// `clusterGetReplicaRank` counts the siblings with a higher offset (7.2.7, cluster.c:4103).
    /// Since PR 762 it also counts those with the same offset and a smaller ID. Node IDs are random
    /// in Valkey, and in scenario order here.
    fn replica_rank(&self, rules: &ClusterRules) -> u64 {
        let offset = self.server_view.replica_offset;
        let better = |other: &NodeId| {
            let node = self.node(*other);
            let wins_tie = rules.ranks_by_id && node.offset == offset && *other < self.me;
            !node.nofailover && (node.offset > offset || wins_tie)
        };
        self.sibling_replicas().filter(better).count() as u64
    }

    /// `clusterGetFailedPrimaryRank` counts the recently failed primaries that have slots, a
    /// replica and a smaller shard ID.
    fn failed_primary_rank(&self, turn: &EventLoopTurn<'_>) -> u64 {
        let config = &*turn.config;
        let factor = u64::from(config.cluster_replica_validity_factor);
        let max_age = config.cluster_node_timeout.times(factor);
        let shard = self.myself().shard;
        let now = turn.now;

        let ranks_ahead = |id: &NodeId| {
            let node = self.node(*id);
            *id != self.me
                && node.is_failed()
                && node.is_voting_primary()
                && node.shard < shard
                && (factor == 0 || now.since(node.failed_at) <= max_age)
        };

        let primaries = self.nodes.iter().filter_map(|node| node.replicaof);
        primaries.filter(ranks_ahead).collect::<BTreeSet<_>>().len() as u64
    }

    /// Returns whether this is the best replica (9.1): it has rank zero and data, and all siblings
    /// report that the primary has failed (`clusterAllReplicasThinkPrimaryIsFail`).
    pub(super) fn is_best_ranked(&self, rank: ReplicaRank, rules: &ClusterRules) -> bool {
        rules.best_replica_at_once
            && self.manual.end.is_none()
            && rank == ReplicaRank::BEST
            && self.server_view.replica_offset != 0
            && self.myself().primary_failed
            && self
                .sibling_replicas()
                .all(|sibling| self.node(sibling).primary_failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::Base;

    #[test]
    fn delays_are_those_of_the_version() {
        let second = ReplicaRank {
            replicas: 1,
            primaries: 1,
        };
        let wait =
            |rules: &ClusterRules, secs| ElectionDelayTerms::new(rules, Duration::secs(secs));
        let of = |rules, secs| {
            let wait = wait(rules, secs).expect("no crash");
            [
                wait.base_delay(),
                wait.delay_for_rank(second),
                wait.without_data(0),
            ]
            .map(|part| part.0 / 1_000_000)
        };
        assert_eq!(of(&Base::V8_1.behaviour().cluster, 2), [500, 1_500, 0]);
        assert_eq!(of(&Base::V9_0.behaviour().cluster, 2), [66, 198, 500]);
        assert_eq!(of(&Base::V9_0.behaviour().cluster, 5), [166, 498, 500]);
        assert_eq!(of(&Base::V9_0.behaviour().cluster, 15), [500, 1_500, 500]);
        assert_eq!(of(&Base::V9_0.behaviour().cluster, 60), [500, 1_500, 500]);
    }

    /// Measured: `CLUSTER FAILOVER` with a node timeout of 29 ms crashes 9.0.0, but not 9.1.2.
    #[test]
    fn a_tiny_node_timeout_kills_only_early_patches_of_9_0() {
        let tiny = Duration::millis(29);
        let affected = &crate::valkey::Behaviour::named("9.0.4").unwrap().cluster;
        assert_eq!(ElectionDelayTerms::new(affected, tiny), None);
        assert!(ElectionDelayTerms::new(affected, Duration::millis(30)).is_some());
        assert!(ElectionDelayTerms::new(&Base::V9_0.behaviour().cluster, tiny).is_some());
        assert!(ElectionDelayTerms::new(&Base::V9_1.behaviour().cluster, tiny).is_some());
        assert!(ElectionDelayTerms::new(&Base::V8_1.behaviour().cluster, tiny).is_some());
    }
}
