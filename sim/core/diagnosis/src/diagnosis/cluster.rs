//! The stage of a cluster failover, and the reason why a node considers its cluster down.

use rebound_engine::CompactSort;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{CannotFailOver, ClusterHealth, LinkState, NodeId, VoteRefusal};

use super::servers::ServerObstacle;
use crate::state::{DeploymentState, ElectionState, FailureFlag};

/// The reason why a cluster has not replaced a primary. The node is its most promising replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClusterStage {
    NoReplica,
    /// The nodes do not use gossip, and Rebound does not know the stages of their protocol.
    OtherProtocol,
    TooFewVoters {
        running: usize,
        all: usize,
    },
    /// These voters have forgotten the primary.
    Forgotten(Vec<NodeId>),
    OptedOut,
    /// Too few voters have an unanswered PING, which starts the node timeout.
    NotPinged,
    NotMarkedFailed,
    /// The node timeout is running on a majority of the voters.
    TimingOut,
    /// The node timeout has passed for a majority of the voters.
    AwaitingReports,
    NotStarted(NodeId),
    Delaying(NodeId),
    Standing(NodeId),
    Lost(NodeId),
    /// In this epoch, these candidates each got fewer votes than this majority.
    SplitVote(u64, Vec<(NodeId, usize)>, usize),
    Refused(NodeId, (NodeId, VoteRefusal)),
    Barred(NodeId, CannotFailOver),
    /// Like `Barred`, during a full resync.
    Resyncing(NodeId, CannotFailOver),
}

/// The reason why a running node answers `CLUSTERDOWN`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClusterDownReason {
    LostVolume,
    JustStarted,
    /// Some slots have no working owner, and this is why if that owner is silent.
    Uncovered(Option<Box<ServerObstacle>>),
    Minority,
}

impl DeploymentState {
    /// Returns the newest primary of each shard that has slots.
    pub(super) fn voting_primaries(&self) -> Vec<NodeId> {
        let mut voters: Vec<NodeId> = (self.nodes())
            .filter(|(_, node)| node.is.primary.is_none() && !node.membership.is_empty)
            .map(|(id, _)| id)
            .collect();
        let key = |id: &NodeId| (self.node(*id).shard, self.node(*id).promoted_at);
        voters.compact_sort_by_key(|id| std::cmp::Reverse(key(id)));
        voters.dedup_by_key(|id| self.node(*id).shard);
        voters.sort_unstable();
        voters
    }

    /// Says why no replica has replaced `primary`.
    pub(super) fn cluster_stage(&self, primary: NodeId) -> ClusterStage {
        let members = self.shard_members(self.node(primary).shard);
        let replicas: Vec<NodeId> = members
            .filter(|(id, node)| node.is.primary.is_some() && self.is_running(*id))
            .map(|(id, _)| id)
            .collect();

        // The replica whose election has come furthest stands for all of them.
        let progress = |id: &&NodeId| match self.node(**id).membership.election {
            ElectionState::Idle => 0,
            ElectionState::Barred(_) => 1,
            ElectionState::Lost => 2,
            ElectionState::Planned => 3,
            ElectionState::Asks { .. } => 4,
        };
        let Some(&replica) = replicas.iter().max_by_key(progress) else {
            return ClusterStage::NoReplica;
        };

        if !self.plan.uses_gossip() {
            return ClusterStage::OtherProtocol;
        }
        if let Some(stage) = self.why_no_majority(primary) {
            return stage;
        }
        let config = |id: &NodeId| &self.plan.nodes[usize::from(id.0)].config;
        if (replicas.iter()).all(|id| config(id).cluster_replica_no_failover) {
            return ClusterStage::OptedOut;
        }

        let node = self.node(replica);
        let flags = &self.node(primary).membership.flagged_by;
        let is_failed = flags.contains(&(replica, FailureFlag::Failed));
        let is_resyncing = node.is.link == LinkState::Sync;
        match (node.membership.election, node.membership.refusal) {
            (ElectionState::Idle, _) if is_failed => ClusterStage::NotStarted(replica),
            (ElectionState::Idle, _) => ClusterStage::NotMarkedFailed,
            (ElectionState::Barred(why), _) if is_resyncing => {
                ClusterStage::Resyncing(replica, why)
            }
            (ElectionState::Barred(why), _) => ClusterStage::Barred(replica, why),
            (ElectionState::Planned, _) => ClusterStage::Delaying(replica),
            (ElectionState::Asks { .. }, None) => ClusterStage::Standing(replica),
            (_, Some(refusal)) => {
                (self.split_vote(replica)).unwrap_or(ClusterStage::Refused(replica, refusal))
            }
            (ElectionState::Lost, None) => {
                (self.split_vote(replica)).unwrap_or(ClusterStage::Lost(replica))
            }
        }
    }

    /// Describes the last election of `replica`, if rivals have shared the votes so that none can win.
    fn split_vote(&self, replica: NodeId) -> Option<ClusterStage> {
        let tally = |id| &self.node(id).membership.votes_by_epoch;
        let (epoch, _) = tally(replica).last_key_value()?;
        let votes_in_epoch = |(id, _)| Some((id, *tally(id).get(epoch)?));
        let results: Vec<_> = self.nodes().filter_map(votes_in_epoch).collect();

        let voters = self.voting_primaries();
        let needed = voters.len() / 2 + 1;
        let cast: usize = results.iter().map(|(_, votes)| votes).sum();
        let most = results.iter().map(|(_, votes)| *votes).max()?;

        let running = voters.iter().filter(|id| self.is_running(**id)).count();
        let is_over =
            cast >= running || self.node(replica).membership.election == ElectionState::Lost;
        // If one candidate has every vote that was cast, it lacks voters and has no rival.
        let is_split = most < needed && most < cast;
        (is_over && is_split).then_some(ClusterStage::SplitVote(*epoch, results, needed))
    }

    /// Says why too few primaries can report `primary` as failed and vote, if that is so.
    fn why_no_majority(&self, primary: NodeId) -> Option<ClusterStage> {
        let voters = self.voting_primaries();
        let all = voters.len();
        let needed = all / 2 + 1;

        let running = voters
            .into_iter()
            .filter(|id| *id != primary && self.is_running(*id));
        let (unaware, aware): (Vec<NodeId>, Vec<NodeId>) =
            running.partition(|id| self.node(*id).membership.forgotten.contains(&primary));

        let running = aware.len() + unaware.len();
        if running < needed {
            Some(ClusterStage::TooFewVoters { running, all })
        } else {
            (aware.len() < needed).then_some(ClusterStage::Forgotten(unaware))
        }
    }

    /// Says why a running node answers `CLUSTERDOWN`, if it does.
    pub(super) fn why_cluster_is_down(&self, id: NodeId) -> Option<ServerObstacle> {
        let membership = &self.node(id).membership;
        let reason = match membership.health {
            ClusterHealth::Ok => return None,
            ClusterHealth::Starting
                if membership.is_empty && self.plan.loses_volume(InstanceId::Node(id), false) =>
            {
                ClusterDownReason::LostVolume
            }
            ClusterHealth::Starting => ClusterDownReason::JustStarted,
            ClusterHealth::NotCovered => {
                let mut owners = self.voting_primaries().into_iter();
                ClusterDownReason::Uncovered(
                    owners.find_map(|id| self.silence_of(id).map(Box::new)),
                )
            }
            ClusterHealth::InMinority => ClusterDownReason::Minority,
        };
        Some(ServerObstacle::ClusterDown(id, reason))
    }
}
