//! The stage of a Sentinel failover, derived from the events that each Sentinel logs.

use rebound_net::HostId;
use rebound_scenario::scenario::SentinelPlan;
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::{LinkState, NodeId};

use crate::state::{DeploymentState, FailoverAttempt, SentinelStall};

/// The reason why the Sentinels have not replaced a primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SentinelStage {
    ImpossibleQuorum,
    BelowQuorum {
        running: usize,
    },
    BelowMajority {
        running: usize,
    },
    Unmonitored,
    /// Too few Sentinels have an unanswered PING, which starts `down-after-milliseconds`.
    NotPinged,
    NotMarkedDown,
    /// `down-after-milliseconds` is running on a quorum of the Sentinels.
    TimingOut,
    AwaitingReports,
    Tilt(Option<SentinelStall>),
    Electing(Option<ElectionHandicap>),
    NotElected(Option<ElectionHandicap>),
    /// The primary is objectively down, and no Sentinel attempts a failover.
    Backoff,
    Selecting,
    NoRunningReplica,
    OnlyPriorityZero,
    OutdatedReplicas,
    /// The last leader has rejected each replica, some of them for known reasons.
    NoGoodReplica(SentinelId, Vec<(NodeId, ReplicaObjection)>),
    Promoting,
    PromotionRefused,
    ChosenReplicaIsDown(NodeId),
}

/// Something that keeps a candidate from a majority.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ElectionHandicap {
    CutOff(SentinelId),
    /// Each running Sentinel voted for itself.
    SplitVote,
    StaleIds {
        of: SentinelId,
        known: u64,
        reached: u64,
    },
}

/// A Sentinel's reason to pass over a running replica.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaObjection {
    MarkedDown { has_moved: bool },
    Unlisted,
    NeverSynced,
}

/// A process, and the error with which it has answered a Sentinel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SentinelRefusal(pub(crate) HostId, pub(crate) String);

impl DeploymentState {
    pub(super) fn refusal_by(&self, host: HostId) -> Option<SentinelRefusal> {
        let error = self.sentinel_refusals.get(&host)?;
        Some(SentinelRefusal(host, error.clone()))
    }

    /// Returns why the first candidate that cannot reach a majority of the Sentinels cannot.
    fn election_handicap(&self) -> Option<ElectionHandicap> {
        let plan = &self.plan;
        let mut candidates = self
            .running_sentinels()
            .filter(|(_, sentinel)| sentinel.attempt.is_some());
        candidates.find_map(|(id, sentinel)| {
            let reached = self
                .running_sentinels()
                .filter(|(peer, _)| !self.is_cut(plan.sentinel_host(id), plan.sentinel_host(*peer)))
                .count() as u64;
            let all = self.sentinels.len() as u64;
            let known = all + sentinel.replaced_peers;

            if reached <= all / 2 {
                Some(ElectionHandicap::CutOff(id))
            } else {
                (reached <= known / 2).then_some(ElectionHandicap::StaleIds {
                    of: id,
                    known,
                    reached,
                })
            }
        })
    }

    fn split_sentinel_vote(&self) -> Option<ElectionHandicap> {
        let is_split = self
            .running_sentinels()
            .all(|(id, sentinel)| sentinel.vote == Some(InstanceId::Sentinel(id)));
        is_split.then_some(ElectionHandicap::SplitVote)
    }

    /// Returns the refusal of a replica that a leader has chosen, or else any other.
    pub(super) fn last_refusal(&self) -> Option<SentinelRefusal> {
        let chosen = self.running_sentinels().filter_map(|(_, sentinel)| {
            let FailoverAttempt::Promoting(replica) = sentinel.attempt? else {
                return None;
            };
            Some(self.plan.node_host(replica))
        });
        let mut hosts = chosen.chain(self.sentinel_refusals.keys().copied());
        hosts.find_map(|host| self.refusal_by(host))
    }

    /// Returns why `leader` would not promote the replica `id`.
    fn objection(&self, leader: SentinelId, id: NodeId) -> Option<ReplicaObjection> {
        let leader = &self.sentinels[usize::from(leader.0)];
        let node = self.node(id);
        if leader.sdown_nodes.contains(&id) {
            let has_moved = node.moved_to.is_some();
            Some(ReplicaObjection::MarkedDown { has_moved })
        } else if leader.may_list(id) {
            let is_unsynced = node.history.is_as_restarted
                && node.is.primary.is_some()
                && node.is.link != LinkState::Up
                && node.history.link_lost_at.is_none();
            is_unsynced.then_some(ReplicaObjection::NeverSynced)
        } else {
            Some(ReplicaObjection::Unlisted)
        }
    }

    /// Says how far the Sentinels have come in replacing `primary`.
    pub(super) fn sentinel_stage(&self, plan: &SentinelPlan, primary: NodeId) -> SentinelStage {
        // A leader that has been elected decides the stage alone.
        let mut aborts = Vec::new();
        let mut is_electing = false;
        let has_refused = |node| self.refusal_by(self.plan.node_host(node)).is_some();
        for (id, sentinel) in self.running_sentinels() {
            match sentinel.attempt {
                Some(FailoverAttempt::Selecting) => return SentinelStage::Selecting,
                Some(FailoverAttempt::Promoting(replica)) if !self.is_running(replica) => {
                    return SentinelStage::ChosenReplicaIsDown(replica);
                }
                Some(FailoverAttempt::Promoting(replica)) if has_refused(replica) => {
                    return SentinelStage::PromotionRefused;
                }
                Some(FailoverAttempt::Promoting(_)) => return SentinelStage::Promoting,
                Some(FailoverAttempt::Electing) => is_electing = true,
                Some(FailoverAttempt::Aborted(how, at)) => aborts.push((how, at, id)),
                None => {}
            }
        }

        let running = self.running_sentinels().count();
        let all = self.sentinels.len();
        let quorum = self.plan.lowest_quorum() as usize;
        let watchers: Vec<_> = self
            .running_sentinels()
            .map(|(_, sentinel)| sentinel)
            .filter(|sentinel| sentinel.primary == Some(primary))
            .collect();
        let tilted: Vec<_> = watchers
            .iter()
            .filter(|sentinel| sentinel.is_in_tilt)
            .collect();
        let reports = watchers
            .iter()
            .filter(|sentinel| sentinel.sdown_nodes.contains(&primary));
        let is_odown = watchers.iter().any(|sentinel| sentinel.has_odown);

        let last_abort = if is_odown {
            // Another Sentinel's lost election does not help a leader that has found no replica.
            aborts
                .into_iter()
                .max_by_key(|(how, at, _)| (*how == SentinelEvent::NoGoodReplica, *at))
        } else {
            None
        };

        match last_abort {
            _ if all < quorum => SentinelStage::ImpossibleQuorum,
            // No quorum lets a minority elect a leader.
            _ if running <= all / 2 => SentinelStage::BelowMajority { running },
            _ if running < quorum => SentinelStage::BelowQuorum { running },
            _ if watchers.is_empty() => SentinelStage::Unmonitored,
            Some((SentinelEvent::NoGoodReplica, _, leader)) => {
                let leader_plan = self.plan.sentinel_plan(leader);
                self.why_no_good_replica(leader_plan.as_ref().unwrap_or(plan), primary, leader)
            }
            _ if is_electing => SentinelStage::Electing(self.election_handicap()),
            Some((SentinelEvent::NotElected, ..)) => SentinelStage::NotElected(
                self.election_handicap()
                    .or_else(|| self.split_sentinel_vote()),
            ),
            _ if !tilted.is_empty() && watchers.len() - tilted.len() < quorum => {
                SentinelStage::Tilt(tilted.iter().find_map(|sentinel| sentinel.stall))
            }
            _ if is_odown => SentinelStage::Backoff,
            _ if reports.count() >= quorum => SentinelStage::AwaitingReports,
            _ => SentinelStage::NotMarkedDown,
        }
    }

    /// Follows the conditions of `sentinelSelectReplica` (`sentinel.c`, 9.1).
    fn why_no_good_replica(
        &self,
        plan: &SentinelPlan,
        primary: NodeId,
        leader: SentinelId,
    ) -> SentinelStage {
        let replicas = self.nodes().map(|(id, _)| id).filter(|id| *id != primary);
        let running: Vec<NodeId> = replicas.filter(|id| self.is_running(*id)).collect();
        let is_excluded =
            |id: &NodeId| self.plan.nodes[usize::from(id.0)].config.replica_priority == 0;

        // Only the leader's own SDOWN counts, although another Sentinel's may be much older.
        let own_view = &self.sentinels[usize::from(leader.0)];
        let is_down = own_view.sdown_nodes.contains(&primary);
        let down_at = is_down.then_some(own_view.primary_down_at);
        let is_outdated = |id: &NodeId| {
            let node = self.node(*id);
            if node.is.link == LinkState::Up {
                return false;
            }
            // Sentinel tolerates a link that was lost up to ten `down-after` periods before SDOWN.
            (node.history.link_lost_at.zip(down_at))
                .is_some_and(|(lost, down)| lost + plan.config.down_after.times(10) < down)
        };

        if running.is_empty() {
            SentinelStage::NoRunningReplica
        } else if running.iter().all(is_excluded) {
            SentinelStage::OnlyPriorityZero
        } else if running.iter().all(|id| is_excluded(id) || is_outdated(id)) {
            SentinelStage::OutdatedReplicas
        } else {
            let objections = running
                .iter()
                .filter_map(|id| Some((*id, self.objection(leader, *id)?)));
            SentinelStage::NoGoodReplica(leader, objections.take(2).collect())
        }
    }
}
