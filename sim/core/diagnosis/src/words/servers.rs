//! The clauses for obstacles on the side of the servers.

use rebound_server::valkey::{CannotFailOver, NodeId};

use super::{PhaseClause, Wording, clause, join_with_and, only_if};
use crate::diagnosis::cluster::{ClusterDownReason, ClusterStage};
use crate::diagnosis::sentinel::{
    ElectionHandicap, ReplicaObjection, SentinelRefusal, SentinelStage,
};
use crate::diagnosis::servers::{FailoverStage, NodeCondition, ServerObstacle, WritePause};
use crate::governing::GoverningSetting;
use crate::state::SentinelStall;

impl Wording<'_> {
    pub(super) fn server_obstacle(self, obstacle: &ServerObstacle) -> PhaseClause {
        use ServerObstacle::*;
        let names = self.0.names().quoted();
        let no_primary = |why: String| clause!("{why}, so there was no primary");
        match *obstacle {
            Unavailable(id, condition, ref stage) => {
                self.unavailable(id, condition, stage.as_ref())
            }
            ClusterDown(id, ref reason) => self.cluster_down(reason).after(&self.node(id)),
            Paused(id, pause) => self
                .pause(pause)
                .after(&format!("{} paused writes ", self.node(id))),
            TooFewReplicas(id) => clause!(" refused writes, because too few replicas were current")
                .after(&self.node(id))
                .governed_by(GoverningSetting::MinReplicasToWrite),
            HandOver(old, new) => clause!("{}", self.hand_over(old, &names.listener(new))),
            HandOverRetransmission(old, ref lost) => clause!(
                "{} had demoted itself, and its hand-over waited for a retransmission: {} was lost",
                self.node(old),
                self.lost_packet(&lost.loss)
            ),
            ReplicationCycle(ref nodes) => no_primary(match nodes[..] {
                [only] => format!("{} replicated itself", self.node(only)),
                _ => format!("{} replicated each other", self.nodes(nodes)),
            }),
            Demoted(id, primary) => no_primary(format!(
                "{} was a replica of {}",
                self.node(id),
                names.listener(primary)
            )),
            Unknown => no_primary("no primary was available, for an unknown reason".to_owned()),
        }
    }

    pub(super) fn hand_over(self, old: NodeId, new: &str) -> String {
        format!(
            "{} had demoted itself for a failover that was still in progress, and {new} had not \
             promoted itself yet",
            self.node(old)
        )
    }

    /// Describes an unavailable node, and the stage of its failover if it has one.
    fn unavailable(
        self,
        id: NodeId,
        condition: NodeCondition,
        stage: Option<&FailoverStage>,
    ) -> PhaseClause {
        let name = self.node(id);
        let condition = match condition {
            NodeCondition::Down => format!("{name} was down"),
            NodeCondition::Starting => format!("{name} was starting"),
            NodeCondition::Stopped => format!("{name} was stopped"),
            NodeCondition::Migrating(target) => {
                format!(
                    "{name} was blocked in the resharding's MIGRATE to {}",
                    self.node(target)
                )
            }
            NodeCondition::Loading => format!("{name} was loading its dataset"),
            NodeCondition::CutOff => format!("the client could not reach {name}"),
        };

        let Some(stage) = stage else {
            return clause!("{condition}");
        };
        let stage = match stage {
            FailoverStage::NotNeeded => {
                return clause!("the client could not reach the primary, {name}");
            }
            FailoverStage::Manual => clause!("no replica had been promoted"),
            FailoverStage::LoadingCountsAsAlive => {
                clause!("Sentinel counts a loading primary as alive")
            }
            FailoverStage::Cluster(stage) => self.cluster_stage(stage),
            FailoverStage::Sentinel(stage, refusal) => (self.sentinel_stage(stage))
                .with_detail(refusal.as_ref().map(|refusal| self.refusal(refusal))),
        };
        stage.after(&format!("{condition}, and "))
    }

    fn pause(self, pause: WritePause) -> PhaseClause {
        match pause {
            WritePause::Failover(target) => {
                let target = target.map_or("a replica".into(), |to| {
                    self.0.names().quoted().listener(to)
                });
                clause!("for FAILOVER until {target} acknowledged its offset")
            }
            WritePause::StalledFailover(replica) => clause!(
                "for FAILOVER although {} had every write: replication PINGs kept the offset ahead \
                 of its ACKs",
                self.node(replica)
            )
            .governed_by(GoverningSetting::FailoverPauseLimit),
            WritePause::ManualFailover(id) => {
                clause!("for the manual failover of {}", self.node(id))
            }
            WritePause::Leftover => clause!(
                "for a manual failover that had already ended: Redis lifts that pause only since \
                 6.2.8"
            ),
            WritePause::Shutdown => clause!("to let its replicas catch up before it shut down"),
            WritePause::ClientPause => clause!("for CLIENT PAUSE"),
        }
    }

    fn cluster_down(self, reason: &ClusterDownReason) -> PhaseClause {
        use ClusterDownReason::*;
        let because = |why: &str| clause!(" answered CLUSTERDOWN, because {why}");
        match reason {
            LostVolume => clause!(" had no volume, and had started with a new ID and no slots"),
            JustStarted => clause!(" had just started, and waited for news of a failover"),
            // Without a majority, the cluster is down whatever coverage it requires.
            Uncovered(Some(owner)) if owner.lacks_voters() => {
                because(&self.server_obstacle(owner).text)
            }
            Uncovered(Some(owner)) => because(&self.server_obstacle(owner).text)
                .governed_by(GoverningSetting::ClusterRequireFullCoverage),
            Uncovered(None) => because("it knew no working owner of some slots"),
            Minority => because("it had lost a majority of the primaries"),
        }
    }

    fn cluster_stage(self, stage: &ClusterStage) -> PhaseClause {
        use ClusterStage::*;
        let barred = |id: NodeId, why: CannotFailOver, state: &str| {
            let setting = if why == CannotFailOver::Empty {
                GoverningSetting::ClusterReplicaNoFailover
            } else {
                GoverningSetting::ClusterReplicaValidityFactor
            };
            clause!("{} could not fail over, because it {state}", self.node(id))
                .governed_by(setting)
        };

        match *stage {
            NoReplica => clause!("it had no running replica"),
            OtherProtocol => clause!("no replica had replaced it"),
            TooFewVoters { running, all } => clause!(
                "{running} of {all} primaries with slots could vote, while a failover needs {}",
                all / 2 + 1
            ),
            Forgotten(ref voters) => clause!(
                "CLUSTER FORGET had removed it from {}, which cost its replica their votes",
                self.nodes(voters)
            ),
            OptedOut => clause!("its replicas were not allowed to fail over")
                .governed_by(GoverningSetting::ClusterReplicaNoFailover),
            NotPinged => {
                clause!("too few primaries had sent it the PING that starts their timeout")
            }
            AwaitingReports => {
                clause!("enough primaries had timed out, but had not yet agreed on its failure")
            }
            Delaying(id) => clause!("{} was waiting out its election delay", self.node(id)),
            NotMarkedFailed => clause!("the other primaries had not marked it as failed"),
            TimingOut => clause!("the other primaries had not yet marked it as failed")
                .governed_by(GoverningSetting::ClusterNodeTimeout),
            NotStarted(id) => clause!("{} had not started an election yet", self.node(id)),
            Standing(id) => clause!("{} was standing for election", self.node(id)),
            Lost(id) => clause!("{} had not won its last election", self.node(id)),
            SplitVote(epoch, ref results, needed) => {
                let (names, votes): (Vec<_>, Vec<_>) = results
                    .iter()
                    .map(|(id, votes)| (self.node(*id), votes.to_string()))
                    .unzip();
                let names = join_with_and(&names);
                let votes = join_with_and(&votes);
                clause!(
                    "{names} stood in epoch {epoch}, and got {votes} of the {needed} votes needed"
                )
            }
            Refused(id, (voter, why)) => {
                let name = self.node(id);
                let voter = self.node(voter);
                let why = why.describe();
                clause!("{voter} had refused to vote for {name}, because {why}")
            }
            Barred(id, why) => barred(id, why, "had no recent data"),
            Resyncing(id, why) => barred(id, why, "had not finished a full resync"),
        }
    }

    fn sentinel_stage(self, stage: &SentinelStage) -> PhaseClause {
        use ElectionHandicap::{CutOff, StaleIds};
        use SentinelStage::*;
        let all = self.0.sentinels().count();
        let quorum = self.0.lowest_quorum();
        let only = |running: usize| match running {
            1 => format!("only 1 of {all} Sentinels was running"),
            _ => format!("only {running} of {all} Sentinels were running"),
        };

        match *stage {
            ImpossibleQuorum => {
                clause!("the quorum of {quorum} exceeds the number of Sentinels, {all}")
                    .governed_by(GoverningSetting::Quorum)
            }
            BelowQuorum { running } => {
                clause!("{}, fewer than the quorum of {quorum}", only(running))
                    .governed_by(GoverningSetting::Quorum)
            }
            BelowMajority { running } => clause!("{}, too few to elect a leader", only(running)),
            Unmonitored => clause!("no Sentinel monitored it as the primary"),
            NotPinged => clause!("too few Sentinels had started their timeout"),
            NotMarkedDown => clause!("too few Sentinels considered it down"),
            TimingOut => clause!("too few Sentinels had marked it down")
                .governed_by(GoverningSetting::DownAfterMilliseconds),
            AwaitingReports => {
                clause!("enough Sentinels had marked it down, but lacked each other's reports")
            }
            Tilt(None) => clause!("Sentinel was in TILT mode"),
            Tilt(Some(SentinelStall::Stopped)) => {
                clause!("Sentinel was in TILT mode, after its process had been stopped")
            }
            Tilt(Some(SentinelStall::UnansweredLookup)) => clause!(
                "Sentinel was in TILT mode, after a DNS lookup without an answer had blocked it"
            ),
            Electing(handicap) => {
                clause!("the Sentinels were electing a leader").with_detail(self.handicap(handicap))
            }
            // Such a handicap defeats any attempt, however soon it begins.
            NotElected(handicap @ Some(CutOff(_) | StaleIds { .. })) => {
                clause!("the Sentinels had elected no leader").with_detail(self.handicap(handicap))
            }
            NotElected(handicap) => {
                clause!("the Sentinels had elected no leader, and waited before the next attempt")
                    .with_detail(self.handicap(handicap))
                    .governed_by(GoverningSetting::FailoverTimeout)
            }
            Backoff => clause!("the Sentinels waited after an earlier failover attempt")
                .governed_by(GoverningSetting::FailoverTimeout),
            Selecting => clause!("Sentinel was looking for a replica"),
            NoRunningReplica => clause!("no replica was running for Sentinel to promote"),
            OnlyPriorityZero => clause!("every running replica had priority 0")
                .governed_by(GoverningSetting::ReplicaPriority),
            OutdatedReplicas => {
                clause!("its replicas had been disconnected for too long to be promoted")
            }
            NoGoodReplica(leader, ref objections) => {
                let reasons = objections.iter().map(|(id, why)| self.objection(*id, *why));
                let reasons = reasons.collect::<Vec<_>>().join(", and ");
                let view = format!("the leader {} {reasons}", self.sentinel(leader));
                clause!("Sentinel had found no replica that it could promote")
                    .with_detail((!objections.is_empty()).then_some(view))
            }
            Promoting => clause!("Sentinel was promoting a replica"),
            PromotionRefused => clause!("Sentinel waited for a promotion"),
            ChosenReplicaIsDown(id) => clause!(
                "Sentinel waited for {}, the replica that it had chosen",
                self.node(id)
            ),
        }
    }

    fn handicap(self, handicap: Option<ElectionHandicap>) -> Option<String> {
        Some(match handicap? {
            ElectionHandicap::CutOff(id) => self.sentinel(id) + " was cut off from a majority",
            ElectionHandicap::SplitVote => "each had voted for itself".to_owned(),
            ElectionHandicap::StaleIds { of, known, reached } => format!(
                "{} had known {known} Sentinel IDs, of which it could reach only {reached}",
                self.sentinel(of)
            ),
        })
    }

    fn objection(self, id: NodeId, objection: ReplicaObjection) -> String {
        use ReplicaObjection::*;
        let name = self.node(id);
        match objection {
            MarkedDown { has_moved } => format!("still had {}", self.marked_down(id, has_moved)),
            Unlisted => format!("did not list {name} as a replica"),
            NeverSynced => format!("knew {name}, which had not synced since its restart"),
        }
    }

    pub(super) fn marked_down(self, id: NodeId, has_moved: bool) -> String {
        let name = self.node(id);
        let place = only_if(has_moved, " at a new address");
        format!("{name} marked down, although {name} ran{place}")
    }

    pub(super) fn refusal(self, SentinelRefusal(host, error): &SentinelRefusal) -> String {
        format!(
            "{} had answered Sentinel with \"{error}\"",
            self.host(*host)
        )
    }
}
