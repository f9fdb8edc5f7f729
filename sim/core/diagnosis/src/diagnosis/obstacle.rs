//! The reasons why a client's request cannot succeed at one instant.

use rebound_client::CommandOutcome;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::ReadOrWrite;
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::{Addr, CommandKind, NodeId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::attempts::{AttemptFailure, FailureCount};
use super::knowledge::StaleKnowledge;
use super::redirects::DiagnosedLeg;
use super::sentinel::SentinelRefusal;
use super::servers::{NodeCondition, ServerObstacle};
use crate::state::ReplicaOfSender;

/// The kind of obstacle in a phase of an outage.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OutagePhaseCause {
    /// No node could serve the request.
    NoPrimary,
    /// A node could serve it, but the client used another one.
    StaleClient,
    /// The client could not reach the node that could serve it.
    Unreachable,
    /// The client knew that node, and was connecting, backing off or idle.
    ClientDelay,
    /// Rebound could not attribute the time.
    Unexplained,
    /// A node could serve it, but redirects led the client in a circle.
    RedirectLoop,
    /// The client could have been served, but its workload had no such request.
    Idle,
}

/// The diagnosis of one phase of an outage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    Servers(ServerObstacle),
    /// A node that should serve the client has answered with errors.
    Rejected(AttemptFailure, FailureCount),
    /// This many commands were caught in a loop.
    Loop(u64, Vec<DiagnosedLeg>),
    Lookup(Addr, LookupProblem),
    Stale(Staleness),
    Unreachable(PathProblem),
    Delay(ClientActivity),
    /// The client was subscribed at this node, and got no messages.
    Undelivered(NodeId, DeliveryProblem),
    /// The client waited for this node, and the run does not show why.
    Unknown(NodeId),
    /// A node could serve, and the recording has no room for what the client did.
    Unrecorded,
}

impl Obstacle {
    pub(crate) fn has_wrong_slot_map(&self) -> bool {
        matches!(
            self,
            Obstacle::Stale(Staleness::Stays {
                reason: Some(StayReason::WrongSlotMap(..)),
                ..
            })
        )
    }

    /// Sets the number of failed attempts that it quotes.
    pub(super) fn set_count(&mut self, count: impl Fn(&AttemptFailure) -> FailureCount) {
        use Obstacle::*;
        match self {
            Rejected(failure, total)
            | Unreachable(PathProblem::Failing(failure, total))
            | Stale(Staleness::Stays {
                evidence: Some((failure, total)),
                ..
            }) => *total = count(failure),
            Stale(Staleness::UnsyncedReplica(_, failure, total)) => *total = count(failure).all,
            Delay(ClientActivity::FailingUnsent(total)) => {
                *total = count(&AttemptFailure::Unsent).all
            }
            Loop(total, legs) => {
                let failure =
                    AttemptFailure::Looped(legs.iter().map(|diagnosed| diagnosed.leg).collect());
                *total = count(&failure).all;
            }
            Servers(_) | Lookup(..) | Stale(_) | Unreachable(_) | Delay(_) | Undelivered(..)
            | Unknown(..) | Unrecorded => {}
        }
    }

    pub(crate) fn cause(&self) -> OutagePhaseCause {
        match self {
            Obstacle::Servers(ServerObstacle::Unavailable(_, NodeCondition::CutOff, _))
            | Obstacle::Lookup(_, LookupProblem::Unanswered | LookupProblem::Slow)
            | Obstacle::Undelivered(
                _,
                DeliveryProblem::DisruptedConnection | DeliveryProblem::NotForwarded(_),
            )
            | Obstacle::Unreachable(_) => OutagePhaseCause::Unreachable,
            Obstacle::Servers(_) | Obstacle::Rejected(..) => OutagePhaseCause::NoPrimary,
            Obstacle::Loop(..) => OutagePhaseCause::RedirectLoop,
            Obstacle::Lookup(..) | Obstacle::Stale(_) | Obstacle::Undelivered(..) => {
                OutagePhaseCause::StaleClient
            }
            Obstacle::Delay(ClientActivity::ThinkTime(_)) => OutagePhaseCause::Idle,
            Obstacle::Delay(_) => OutagePhaseCause::ClientDelay,
            Obstacle::Unknown(..) | Obstacle::Unrecorded => OutagePhaseCause::Unexplained,
        }
    }
}

/// The reason why a subscriber gets no messages from its node.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryProblem {
    Unresponsive,
    /// Another node is the primary.
    NotPrimary,
    /// The node is reachable again, but the connection has been through a fault.
    DisruptedConnection,
    /// The subscription is in order. The field is the node that accepted the messages, if another did.
    NotForwarded(Option<NodeId>),
}

/// The fault in the last lookup of a name.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum LookupProblem {
    Unanswered,
    Slow,
    NoRecord,
    OldAddress,
}

/// The occupation of a client that nothing else holds up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientActivity {
    Idle,
    /// It has made no attempt since this failure, whose cause is gone.
    IdleAfter(AttemptFailure),
    /// The workload of a modelled client has no command of this kind for the shard.
    NoDemand(ReadOrWrite),
    /// Like `NoDemand`, for so long that it measures the workload and not the recovery.
    ThinkTime(ReadOrWrite),
    /// Nothing fails any more, and its consumer never waits again.
    ConsumerStopped,
    /// Like `ConsumerStopped`, while the client keeps dialling a Sentinel that is down.
    DiallingDeadSentinel {
        sentinel: SentinelId,
        tries_others: bool,
    },
    ConnectingOrSending,
    Connecting(NodeId),
    Sending(NodeId),
    /// A command is briefly at another node of the shard.
    StillUsing(NodeId),
    FetchingSlotMap,
    AskingSentinels,
    SentinelBackoff,
    RedirectBackoff,
    RetryBackoff,
    DialBackoff(NodeId),
    InTransaction,
    /// Its library has failed this many commands without sending them.
    FailingUnsent(u64),
}

/// The reason why a client does not get through to a host that it rightly uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PathProblem {
    NoSentinel,
    /// This proxy has marked all nodes down, including this available primary.
    NoHealthyBackend(Addr, NodeId),
    UnansweredDiscovery(HostId),
    Unanswered(HostId),
    RefusesConnections(NodeId),
    Failing(AttemptFailure, FailureCount),
    Slow(NodeId),
    LossyDial(NodeId),
    LossyReply(NodeId),
    MissedDial(NodeId),
    Retransmitting {
        to: NodeId,
        lacks_timeout: bool,
    },
}

/// A host that cannot serve the client, or an address at which nothing listens.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum StaleTarget {
    Host(HostId),
    Vacant(Addr),
}

/// The way in which a client misses the node that could serve it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Staleness {
    Searching,
    Misled(WrongAdvice),
    DiallingSilent(StaleTarget),
    AwaitingSilent {
        old: StaleTarget,
        lacks_timeout: bool,
    },
    /// A running node has not answered.
    Held(NodeId, Option<HoldReason>),
    /// The host has moved. A real client may have the old address from an old slot map.
    OldAddress(HostId, Option<StaleKnowledge>),
    /// The replica has answered `MASTERDOWN` this many times.
    UnsyncedReplica(NodeId, AttemptFailure, u64),
    UnavailableReplica(NodeId, ServerObstacle),
    /// A real client keeps trying to read from this replica, which is down.
    LostReplica(NodeId),
    /// A real client asks this frozen Sentinel for the primary, and no other.
    FrozenSentinel(SentinelId),
    Stays {
        old: StaleTarget,
        /// The way in which its attempts there fail.
        evidence: Option<(AttemptFailure, FailureCount)>,
        reason: Option<StayReason>,
    },
}

/// The state of a node that holds a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum HoldReason {
    Failover,
    Pause,
    Replica,
}

/// A Sentinel's last answer, which was wrong and would be the same now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WrongAdvice {
    /// This Sentinel, or all of them, had a working primary marked down.
    MarkedDown(Option<SentinelId>, NodeId, Option<SentinelRefusal>),
    /// It named a former primary, which this party may have demoted.
    OldPrimary(SentinelId, NodeId, Option<(ReplicaOfSender, Time)>),
    /// It led the failover, and names the old primary until that ends.
    LeaderNotSwitched(SentinelId, NodeId),
}

/// The reason why a client stays at a node that cannot serve it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StayReason {
    NotAskedAgain(StaleKnowledge),
    Misled(WrongAdvice),
    /// It has fetched no slot map since, and its policy fetches none after this outcome.
    OldSlotMap(Option<CommandOutcome>),
    /// It has fetched a slot map, and stays all the same.
    UselessSlotMap,
    /// It has fetched a slot map with this command, which listed this former owner, or none.
    WrongSlotMap(CommandKind, Option<NodeId>),
    NameLeadsThere(Addr),
    Lookup(Addr, LookupProblem),
    /// Its connection is older than the last change of this name.
    KeptConnection(Addr),
    IgnoresSwitches,
    SwitchNotReceived,
    SwitchNotApplied,
}
