//! Sentences that explain why the elections of a shard produced no primary.

use super::CheckState;
use super::role_log::RoleTransition;
use rebound_diagnosis::words::{count_votes, join_nodes};
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{ClusterEvent, NodeId};

/// The elections of one shard during a period without a primary.
pub(super) struct ShardElections<'a> {
    pub(super) plan: &'a Plan,
    pub(super) state: &'a CheckState,
    pub(super) shard: usize,
    pub(super) since: Time,
    pub(super) until: Time,
}

/// The most election attempts that are described for one replica.
const MAX_ATTEMPTS_SHOWN: usize = 3;

impl ShardElections<'_> {
    /// Describes what each replica of the shard did. Each sentence has a leading space.
    pub(super) fn describe(&self) -> String {
        let role_log = &self.state.role_log;
        let shards = self.state.primaries.shards();
        let demoted = self
            .state
            .primary_lost_at(self.since, self.shard)
            .filter(|entry| entry.became == RoleTransition::Replica)
            .map(|entry| entry.node);
        let mut replicas = shards
            .nodes_before(self.until, self.shard)
            .filter(|node| {
                demoted == Some(*node) || !role_log.was_primary_before(*node, self.since)
            })
            .peekable();
        if replicas.peek().is_none() {
            return " It has no replica.".to_owned();
        }
        replicas.map(|node| self.describe_attempts(node)).collect()
    }

    fn events(&self) -> impl Iterator<Item = &(Time, NodeId, ClusterEvent)> {
        self.state
            .role_log
            .elections_between(self.since, self.until)
    }

    /// Describes the election attempts of one replica.
    fn describe_attempts(&self, node: NodeId) -> String {
        let name = self.plan.node_name(node);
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
        let mut described: String = (tries.iter().take(MAX_ATTEMPTS_SHOWN))
            .map(|epoch| format!(" {name} {}.", self.describe_election(node, *epoch)))
            .collect();
        if tries.len() > MAX_ATTEMPTS_SHOWN {
            let more = tries.len() - MAX_ATTEMPTS_SHOWN;
            let noun = if more == 1 { "time" } else { "times" };
            described += &format!(" It tried {} more {noun}.", grouped(more as u64));
        }
        described
    }

    /// Describes the outcome of one election.
    fn describe_election(&self, node: NodeId, epoch: u64) -> String {
        let mut votes = 0;
        let mut refused = Vec::new();
        for (_, by, what) in self.events() {
            if *by == node && *what == (ClusterEvent::ElectionWon { epoch }) {
                return format!("won the election of epoch {epoch}");
            }
            if *what == (ClusterEvent::Voted { to: node, epoch }) {
                votes += 1;
            }
            if let ClusterEvent::VoteRefused {
                to,
                epoch: under,
                why,
            } = *what
                && (to, under) == (node, epoch)
            {
                refused.push(format!("{} ({})", self.plan.node_name(*by), why.describe()));
            }
        }
        let votes = count_votes(votes);
        let refused = if refused.is_empty() {
            String::new()
        } else {
            format!(", refused by {}", join_nodes(&refused))
        };
        format!("did not win the election of epoch {epoch}: {votes}{refused}")
    }

    /// Explains why a replica never requested votes.
    fn explain_no_election(&self, node: NodeId) -> String {
        let name = self.plan.node_name(node);
        let entries = self.state.role_log.changes_of(node).rev();
        let mut latest = entries.skip_while(|entry| entry.at > self.until);
        let last = latest.next();
        if last.is_none_or(|last| last.became == RoleTransition::Dead) {
            return format!(" {name} was down.");
        }
        if let Some(last) = last
            && last.became == RoleTransition::Primary
            && (latest.next()).is_some_and(|before| before.became == RoleTransition::Dead)
        {
            return format!(" {name} came back as a primary at {}.", last.at);
        }
        if self.plan.nodes[usize::from(node.0)]
            .config
            .cluster_replica_no_failover
        {
            return format!(" {name} is not allowed to fail over (cluster-replica-no-failover).");
        }
        let own = self.events().filter(|(_, by, _)| *by == node);
        let mut its_primary_failed = false;
        let mut planned = None;
        for (at, _, what) in own {
            if let ClusterEvent::CannotFailOver { why } = what {
                return format!(" {name} did not start an election: {}.", why.describe());
            }
            if let ClusterEvent::ElectionPlanned { delay, .. }
            | ClusterEvent::ElectionMoved { delay } = what
            {
                planned = Some(*at + *delay);
            }
            if let ClusterEvent::Failed { peer } = what {
                let shards = self.state.primaries.shards();
                its_primary_failed |= shards.shard_before(*at, *peer) == self.shard;
            }
        }
        match planned {
            Some(at) => format!(" {name} had scheduled an election for {at}."),
            None if its_primary_failed => format!(" {name} did not start an election."),
            None => format!(" {name} had not marked its primary as failed (FAIL)."),
        }
    }
}
