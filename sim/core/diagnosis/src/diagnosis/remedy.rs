//! The change to a client that removes a diagnosed obstacle or finding.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::attempts::AttemptFailure;
use super::knowledge::KnowledgeSource;
use super::obstacle::{
    ClientActivity, DeliveryProblem, Obstacle, PathProblem, Staleness, StayReason,
};
use super::redirects::{DiagnosedLeg, LegReason};
use crate::events::ClientOutage;

/// A change to a client or its settings.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ClientRemedy {
    /// The client waited for a host that did not answer.
    SetTimeout,
    /// It kept its connection to a demoted primary.
    ReconnectOnReadonly,
    /// It did not replace a connection that had failed.
    Reconnect,
    /// It relied on an old answer of a Sentinel.
    AskSentinelAgain,
    /// It relied on an old slot map.
    RefreshSlotMap,
    /// It relied on an expired DNS answer.
    ResolveAgain,
    /// Its consumer stopped after a failure.
    RestartConsumer,
    /// Its consumer kept dialling a node that was down.
    MoveConsumer,
    /// It did not follow a redirect properly.
    FollowRedirects,
    /// It paused before an attempt that would have succeeded.
    RetrySooner,
    /// Its subscriber waited on a connection that had gone silent.
    PingSubscription,
    /// Its subscriber stayed at a node that did not get the primary's messages.
    SubscribeAtPrimary,
    /// It asked only a Sentinel that was down or frozen.
    TryOtherSentinels,
    /// It followed a redirect to a name, but stayed with a node to which the name no longer led.
    ReconnectOnSelfRedirect,
    /// It kept writing to a demoted primary, and followed no name, Sentinel or redirect.
    FindPrimary,
    /// It kept reading from a replica that was down.
    ReadElsewhere,
}

use ClientRemedy::*;

impl Obstacle {
    /// Returns the remedy for a phase of `outage` that the client owns.
    pub(crate) fn remedy(&self, outage: &ClientOutage) -> Option<ClientRemedy> {
        use {ClientActivity::*, Obstacle::*, PathProblem::*, Staleness::*};
        match self {
            Stale(DiallingSilent(_) | AwaitingSilent { .. } | Held(..))
            | Unreachable(UnansweredDiscovery(_) | Unanswered(_))
            | Unreachable(MissedDial(_) | Retransmitting { .. }) => Some(SetTimeout),
            Stale(Stays {
                evidence, reason, ..
            }) => {
                let failure = evidence.as_ref().map(|(failure, _)| failure);
                let redials = outage.of_consumer && failure.is_some_and(AttemptFailure::is_dial);
                remedy_for_staying(failure, reason.as_ref()).or(redials.then_some(MoveConsumer))
            }
            Stale(OldAddress(_, Some(_))) => Some(RefreshSlotMap),
            Stale(LostReplica(_)) => Some(ReadElsewhere),
            Stale(FrozenSentinel(_)) => Some(TryOtherSentinels),
            Loop(_, legs) => remedy_for_loop(legs),
            Undelivered(_, problem) => match problem {
                DeliveryProblem::Unresponsive | DeliveryProblem::DisruptedConnection => {
                    Some(PingSubscription)
                }
                DeliveryProblem::NotPrimary => Some(SubscribeAtPrimary),
                DeliveryProblem::NotForwarded(_) => None,
            },
            Delay(DiallingDeadSentinel {
                tries_others: false,
                ..
            }) => Some(TryOtherSentinels),
            Delay(ConsumerStopped | DiallingDeadSentinel { .. }) if outage.has_ended => {
                Some(RetrySooner)
            }
            Delay(ConsumerStopped | DiallingDeadSentinel { .. }) => Some(RestartConsumer),
            Delay(IdleAfter(_) | FailingUnsent(_)) if !outage.has_ended => Some(Reconnect),
            Delay(IdleAfter(_) | SentinelBackoff | RetryBackoff | DialBackoff(_)) => {
                Some(RetrySooner)
            }
            Servers(_) | Rejected(..) | Lookup(..) | Unknown(..) | Unrecorded => None,
            Stale(_) | Unreachable(_) | Delay(_) => None,
        }
    }
}

fn remedy_for_loop(legs: &[DiagnosedLeg]) -> Option<ClientRemedy> {
    if legs
        .iter()
        .any(|leg| leg.reason == LegReason::WithoutAsking)
    {
        Some(FollowRedirects)
    } else if legs.iter().any(DiagnosedLeg::misses_target) {
        Some(ReconnectOnSelfRedirect)
    } else {
        None
    }
}

fn remedy_for_staying(
    failure: Option<&AttemptFailure>,
    reason: Option<&StayReason>,
) -> Option<ClientRemedy> {
    use StayReason::*;
    match (failure, reason) {
        (Some(AttemptFailure::Redirected(_)), _) => Some(FollowRedirects),
        (_, Some(NotAskedAgain(knowledge))) => Some(match knowledge.source {
            KnowledgeSource::Sentinel => AskSentinelAgain,
            KnowledgeSource::SlotMap => RefreshSlotMap,
            KnowledgeSource::Name(_) => ResolveAgain,
        }),
        (_, Some(OldSlotMap(_))) => Some(RefreshSlotMap),
        (_, Some(IgnoresSwitches | SwitchNotReceived | SwitchNotApplied)) => Some(AskSentinelAgain),
        (Some(failure), Some(KeptConnection(_))) if failure.is_error("READONLY") => {
            Some(ReconnectOnReadonly)
        }
        (_, Some(KeptConnection(_))) => Some(Reconnect),
        (Some(failure), None) if failure.is_error("READONLY") => Some(FindPrimary),
        (Some(AttemptFailure::NotAccepted(_)), None) => Some(SetTimeout),
        _ => None,
    }
}
