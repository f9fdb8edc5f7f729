//! Diagnoses why the elections of a shard produced no primary.

use super::CheckState;
use super::role_log::RoleTransition;
use rebound_diagnosis::diagnosis::findings::{Candidacy, ElectionResult};
use rebound_engine::Time;
use rebound_server::valkey::{ClusterEvent, NodeId};

/// The elections of one shard during a period without a primary.
pub(super) struct ShardElections<'a> {
    pub(super) state: &'a CheckState,
    pub(super) shard: usize,
    pub(super) since: Time,
    pub(super) until: Time,
}

/// The most election attempts that are described for one replica.
const MAX_ATTEMPTS_SHOWN: usize = 3;

impl ShardElections<'_> {
    /// Returns what each replica of the shard did.
    pub(super) fn diagnose(&self) -> Vec<(NodeId, Candidacy)> {
        let role_log = &self.state.role_log;
        let shards = self.state.primaries.shards();
        let demoted = self
            .state
            .primary_lost_at(self.since, self.shard)
            .filter(|entry| entry.became == RoleTransition::Replica)
            .map(|entry| entry.node);
        shards
            .nodes_before(self.until, self.shard)
            .filter(|node| {
                demoted == Some(*node) || !role_log.was_primary_before(*node, self.since)
            })
            .map(|node| (node, self.candidacy(node)))
            .collect()
    }

    fn events(&self) -> impl Iterator<Item = &(Time, NodeId, ClusterEvent)> {
        self.state
            .role_log
            .elections_between(self.since, self.until)
    }

    fn candidacy(&self, node: NodeId) -> Candidacy {
        let tries: Vec<u64> = self
            .events()
            .filter(|(_, by, _)| *by == node)
            .filter_map(|(_, _, what)| {
                let ClusterEvent::ElectionStarted { epoch } = what else {
                    return None;
                };
                Some(*epoch)
            })
            .collect();
        if tries.is_empty() {
            return self.explain_no_election(node);
        }
        let (shown, later) = tries.split_at(tries.len().min(MAX_ATTEMPTS_SHOWN));
        let results = shown.iter().map(|epoch| self.result(node, *epoch));
        Candidacy::Stood(results.collect(), later.len())
    }

    fn result(&self, node: NodeId, epoch: u64) -> ElectionResult {
        let mut result = ElectionResult {
            epoch,
            ..ElectionResult::default()
        };
        for (_, by, what) in self.events() {
            result.is_won |= *by == node && *what == ClusterEvent::ElectionWon { epoch };
            result.votes += usize::from(*what == ClusterEvent::Voted { to: node, epoch });
            if let ClusterEvent::VoteRefused {
                to,
                epoch: under,
                why,
            } = *what
                && (to, under) == (node, epoch)
            {
                result.refusals.push((*by, why));
            }
        }
        result
    }

    /// Explains why a replica never requested votes.
    fn explain_no_election(&self, node: NodeId) -> Candidacy {
        // First the reasons that lie in the node's role or configuration.
        let entries = self.state.role_log.changes_of(node).rev();
        let mut newest_first = entries.skip_while(|entry| entry.at > self.until);
        let last = newest_first.next();
        if last.is_none_or(|last| last.became == RoleTransition::Dead) {
            return Candidacy::Down;
        }
        if let Some(last) = last
            && last.became == RoleTransition::Primary
            && newest_first
                .next()
                .is_some_and(|before| before.became == RoleTransition::Dead)
        {
            return Candidacy::RestartedAsPrimary(last.at);
        }
        if self.state.plan.nodes[usize::from(node.0)]
            .config
            .cluster_replica_no_failover
        {
            return Candidacy::OptedOut;
        }

        // Otherwise the node's events show how far it got.
        let node_events = self.events().filter(|(_, by, _)| *by == node);
        let mut saw_primary_fail = false;
        let mut planned = None;
        for (at, _, what) in node_events {
            if let ClusterEvent::CannotFailOver { why } = what {
                return Candidacy::Barred(*why);
            }
            if let ClusterEvent::ElectionPlanned { delay, .. }
            | ClusterEvent::ElectionMoved { delay } = what
            {
                planned = Some(*at + *delay);
            }
            if let ClusterEvent::Failed { peer } = what {
                let shards = self.state.primaries.shards();
                saw_primary_fail |= shards.shard_before(*at, *peer) == self.shard;
            }
        }

        match planned {
            Some(at) => Candidacy::Scheduled(at),
            None if saw_primary_fail => Candidacy::NotStarted,
            None => Candidacy::NotMarkedFailed,
        }
    }
}
