//! The fixed phases of a failover, which group obstacles so that different runs can be compared.

use rebound_server::valkey::ErrorKind;
use schemars::JsonSchema;
use serde::Serialize;
use strum::{EnumCount, IntoStaticStr, VariantArray};

use super::attempts::AttemptFailure;
use super::cluster::{ClusterDownReason, ClusterStage};
use super::obstacle::{Obstacle, Staleness, StayReason};
use super::phases::DiagnosedOutage;
use super::sentinel::SentinelStage;
use super::servers::{FailoverStage, NodeCondition, ServerObstacle};

/// A step on the way from a fault to the next served command.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, EnumCount, IntoStaticStr, VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum FailoverPhase {
    /// Until a quorum has sent the primary a PING that stays unanswered.
    FirstPing,
    /// Until those timers expire. It is the whole detection if the run does not show their start.
    Timeout,
    /// Until the replica knows its primary as `FAIL`, or a Sentinel has it in `ODOWN`.
    Agreement,
    /// Until a candidate asks for votes.
    ElectionDelay,
    /// Until a candidate wins, including the waits after failed elections.
    Votes,
    /// Sentinel's leader selects and promotes a replica.
    Promotion,
    /// The primary pauses writes, or has demoted itself, for a planned failover or a shutdown.
    HandOver,
    /// A primary that nothing replaces is down, starting or loading.
    Restart,
    /// The new primary could serve, but the process that the client asks does not know that yet.
    Propagation,
    /// The client waits for its own timeout, backs off or reconnects.
    Client,
    /// Any other wait, such as at a primary in a minority, and time without an explanation.
    Other,
}

impl FailoverPhase {
    /// Returns its name in JSON.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl DiagnosedOutage {
    /// Returns the nanoseconds of each [`FailoverPhase`], from the first unserved command on.
    pub fn breakdown(&self) -> [u64; FailoverPhase::COUNT] {
        let mut nanos = [0; FailoverPhase::COUNT];
        for (period, obstacle, _) in &self.phases {
            let start = period.start.max(self.outage.since);
            nanos[phase_of(obstacle) as usize] += period.end.since(start).0;
        }
        nanos
    }
}

fn phase_of(obstacle: &Obstacle) -> FailoverPhase {
    match obstacle {
        Obstacle::Servers(obstacle) => phase_of_servers(obstacle),
        Obstacle::Loop(..)
        | Obstacle::Rejected(AttemptFailure::Rejected(_, ErrorKind::ClusterDown), _)
        | Obstacle::Stale(
            Staleness::Misled(_)
            | Staleness::Stays {
                evidence: Some((AttemptFailure::Rejected(_, ErrorKind::ClusterDown), _)),
                ..
            }
            | Staleness::Stays {
                reason: Some(StayReason::Misled(_)),
                ..
            },
        ) => FailoverPhase::Propagation,
        Obstacle::Stale(Staleness::Held(_, Some(_))) => FailoverPhase::HandOver,
        Obstacle::Stale(_)
        | Obstacle::Delay(_)
        | Obstacle::Unreachable(_)
        | Obstacle::Lookup(..) => FailoverPhase::Client,
        Obstacle::Rejected(..)
        | Obstacle::Undelivered(..)
        | Obstacle::Unknown(..)
        | Obstacle::Unrecorded => FailoverPhase::Other,
    }
}

fn phase_of_servers(obstacle: &ServerObstacle) -> FailoverPhase {
    use ClusterDownReason::{JustStarted, LostVolume, Minority, Uncovered};
    use NodeCondition::{CutOff, Down, Loading, Migrating, Starting, Stopped};
    use ServerObstacle::*;

    match obstacle {
        Unavailable(_, _, Some(FailoverStage::Cluster(stage))) => phase_in_cluster(stage),
        Unavailable(_, _, Some(FailoverStage::Sentinel(stage, _))) => phase_in_sentinel(stage),
        Unavailable(_, Down | Starting | Loading, _) | ClusterDown(_, JustStarted) => {
            FailoverPhase::Restart
        }
        ClusterDown(_, Uncovered(Some(owner))) => phase_of_servers(owner),
        ClusterDown(_, Uncovered(None)) => FailoverPhase::Propagation,
        Paused(..) | HandOver(..) | HandOverRetransmission(..) => FailoverPhase::HandOver,
        Unavailable(_, Stopped | Migrating(_) | CutOff, _)
        | ClusterDown(_, LostVolume | Minority)
        | TooFewReplicas(_)
        | ReplicationCycle(_)
        | Demoted(..)
        | Unknown => FailoverPhase::Other,
    }
}

fn phase_in_cluster(stage: &ClusterStage) -> FailoverPhase {
    use ClusterStage::*;

    match stage {
        NotPinged => FailoverPhase::FirstPing,
        NotMarkedFailed | TimingOut => FailoverPhase::Timeout,
        AwaitingReports => FailoverPhase::Agreement,
        NotStarted(_) | Delaying(_) => FailoverPhase::ElectionDelay,
        Standing(_) | Lost(_) | SplitVote(..) | Refused(..) => FailoverPhase::Votes,
        NoReplica
        | OtherProtocol
        | TooFewVoters { .. }
        | Forgotten(_)
        | OptedOut
        | Barred(..)
        | Resyncing(..) => FailoverPhase::Other,
    }
}

fn phase_in_sentinel(stage: &SentinelStage) -> FailoverPhase {
    use SentinelStage::*;

    match stage {
        NotPinged => FailoverPhase::FirstPing,
        NotMarkedDown | TimingOut => FailoverPhase::Timeout,
        AwaitingReports => FailoverPhase::Agreement,
        Backoff => FailoverPhase::ElectionDelay,
        Electing(_) | NotElected(_) => FailoverPhase::Votes,
        Selecting | Promoting | PromotionRefused | ChosenReplicaIsDown(_) => {
            FailoverPhase::Promotion
        }
        ImpossibleQuorum
        | BelowQuorum { .. }
        | BelowMajority { .. }
        | Unmonitored
        | Tilt(_)
        | NoRunningReplica
        | OnlyPriorityZero
        | OutdatedReplicas
        | NoGoodReplica(..) => FailoverPhase::Other,
    }
}
