//! The stage of a cluster failover, and the reason why a node considers its cluster down.

use rebound_engine::CompactSort;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{
    CannotFailOver, ClusterEvent, ClusterHealth, LinkState, NodeId, VoteRefusal,
};

use super::report::Obstacle;
use super::state::DeploymentState;

/// The progress of a replica towards replacing its primary.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ElectionState {
    #[default]
    Idle,
    Planned,
    /// It has asked for votes and has not won. The first voter that has refused is known.
    Started(Option<(NodeId, VoteRefusal)>),
    Barred(CannotFailOver),
}

impl ElectionState {
    pub(super) fn apply(&mut self, event: ClusterEvent) {
        *self = if let ClusterEvent::CannotFailOver { why } = event {
            match why {
                CannotFailOver::Expired => *self,
                CannotFailOver::DataTooOld | CannotFailOver::Empty => ElectionState::Barred(why),
            }
        } else if let ClusterEvent::ElectionStarted { .. } = event {
            ElectionState::Started(None)
        } else {
            ElectionState::Planned
        };
    }

    pub(super) fn record_refusal(&mut self, voter: NodeId, why: VoteRefusal) {
        if let ElectionState::Started(refusal) = self {
            refusal.get_or_insert((voter, why));
        }
    }
}

impl DeploymentState<'_> {
    /// Returns the newest primary of each shard that has slots.
    fn voting_primaries(&self) -> Vec<NodeId> {
        let mut voters: Vec<NodeId> = (self.nodes())
            .filter(|(_, node)| node.primary.is_none() && !node.is_empty)
            .map(|(id, _)| id)
            .collect();
        let key = |id: &NodeId| (self.node(*id).shard, self.node(*id).promoted_at);
        voters.compact_sort_by_key(|id| std::cmp::Reverse(key(id)));
        voters.dedup_by_key(|id| self.node(*id).shard);
        voters.sort_unstable();
        voters
    }

    /// Says why no replica has replaced `primary`.
    pub(super) fn cluster_stage(&self, primary: NodeId) -> Obstacle {
        let members = self.shard_members(self.node(primary).shard);
        let replicas: Vec<NodeId> = members
            .filter(|(id, node)| node.primary.is_some() && self.is_running(*id))
            .map(|(id, _)| id)
            .collect();
        if replicas.is_empty() {
            return Obstacle::describe_no_primary("it had no running replica");
        }
        if let Some(obstacle) = self.why_no_majority(primary) {
            return obstacle;
        }
        let is_opted_out = |id: &NodeId| {
            let config = &self.plan.nodes[usize::from(id.0)].config;
            config.cluster_replica_no_failover
        };
        if replicas.iter().all(is_opted_out) {
            return Obstacle::describe_no_primary("its replicas were not allowed to fail over")
                .governed_by("cluster-replica-no-failover");
        }
        let progress = |id: &NodeId| match self.node(*id).election {
            ElectionState::Idle => 0,
            ElectionState::Barred(_) => 1,
            ElectionState::Planned => 2,
            ElectionState::Started(_) => 3,
        };
        let replica = replicas.iter().copied().max_by_key(progress);
        let replica = replica.unwrap_or(primary);
        let (node, name) = (self.node(replica), self.name(replica));
        match node.election {
            ElectionState::Idle if !node.failed_nodes.contains(&primary) => {
                Obstacle::describe_no_primary("the other primaries had not yet marked it as failed")
                    .governed_by("cluster-node-timeout")
            }
            ElectionState::Idle => {
                Obstacle::describe_no_primary(format!("{name} had not started an election yet"))
            }
            ElectionState::Planned | ElectionState::Started(None) => {
                Obstacle::describe_no_primary(format!("{name} was standing for election"))
            }
            ElectionState::Started(Some((voter, why))) => {
                let (voter, why) = (self.name(voter), why.describe());
                let why = format!("{voter} had refused to vote for {name}, because {why}");
                Obstacle::describe_no_primary(why).governed_by("cluster-node-timeout")
            }
            ElectionState::Barred(why) => {
                let setting = if why == CannotFailOver::Empty {
                    "cluster-replica-no-failover"
                } else {
                    "cluster-replica-validity-factor"
                };
                let state = if node.link == LinkState::Sync {
                    "had not finished a full resync"
                } else {
                    "had no recent data"
                };
                Obstacle::describe_no_primary(format!(
                    "{name} could not fail over, because it {state}"
                ))
                .governed_by(setting)
            }
        }
    }

    /// Says why too few primaries can report `primary` as failed and vote, if that is so.
    fn why_no_majority(&self, primary: NodeId) -> Option<Obstacle> {
        let voters = self.voting_primaries();
        let (all, needed) = (voters.len(), voters.len() / 2 + 1);
        let running = voters
            .into_iter()
            .filter(|id| *id != primary && self.is_running(*id));
        let (unaware, aware): (Vec<NodeId>, Vec<NodeId>) =
            running.partition(|id| self.node(*id).forgotten.contains(&primary));
        let running = aware.len() + unaware.len();
        let why = if running < needed {
            format!(
                "{running} of {all} primaries with slots could vote, while a failover needs {needed}"
            )
        } else if aware.len() < needed {
            format!(
                "CLUSTER FORGET had removed it from {}, which cost its replica their votes",
                self.list(&unaware)
            )
        } else {
            return None;
        };
        Some(Obstacle::describe_no_primary(why))
    }

    /// Says why a running node answers `CLUSTERDOWN`.
    pub(super) fn why_cluster_is_down(&self, id: NodeId) -> Obstacle {
        let (node, name) = (self.node(id), self.name(id));
        let voters = self.voting_primaries();
        let silent = voters
            .iter()
            .find_map(|it| Some((*it, self.unresponsive_reason(*it)?)));
        match (node.health, silent) {
            (ClusterHealth::Starting, _)
                if node.is_empty && self.plan.loses_volume(InstanceId::Node(id), false) =>
            {
                Obstacle::describe_no_primary(format!(
                    "{name} had no volume, and had started with a new ID and no slots"
                ))
                .governed_by("persistence")
            }
            (ClusterHealth::Starting | ClusterHealth::Ok, _) => Obstacle::describe_no_primary(
                format!("{name} had just started, and waited for news of a failover"),
            ),
            (ClusterHealth::NotCovered, Some((other, silence))) => {
                let cause = self.awaiting_failover(other, &silence).why;
                Obstacle::describe_no_primary(format!(
                    "{name} answered CLUSTERDOWN, because {cause}"
                ))
                .governed_by("cluster-require-full-coverage")
            }
            (ClusterHealth::NotCovered, None) => Obstacle::describe_no_primary(format!(
                "{name} answered CLUSTERDOWN, because it knew no working owner of some slots"
            ))
            .governed_by("cluster-require-full-coverage"),
            (ClusterHealth::InMinority, _) => Obstacle::describe_no_primary(format!(
                "{name} answered CLUSTERDOWN, because it had lost a majority of the primaries"
            ))
            .governed_by("cluster-node-timeout"),
        }
    }
}
