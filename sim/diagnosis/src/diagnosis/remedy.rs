//! The change to a client that removes a diagnosed obstacle or finding.

use rebound_scenario::results::{Cause, CheckId, Finding, Owner};
use rebound_scenario::scenario::Plan;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::attempts::AttemptFailure;
use super::knowledge::KnowledgeSource;
use super::obstacle::{ClientActivity, Obstacle, PathProblem, Staleness, StayReason};
use super::redirects::LegReason;
use crate::events::ClientOutage;
use crate::report::ExplainedOutage;

/// A change to a client or its settings. It displays as one imperative sentence.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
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
    /// It resent a write that had taken effect.
    MakeIdempotent,
    /// It lost the reply to a pop.
    ReliableQueue,
    /// It did not follow a redirect properly.
    FollowRedirects,
    /// It paused before an attempt that would have succeeded.
    RetrySooner,
    /// It called a script that the server did not have.
    ReloadScripts,
    /// It opened too many connections.
    ReuseConnections,
}

use ClientRemedy::*;

impl ClientRemedy {
    /// Returns the remedies for a finding that a client owns, as far as its run shows any.
    pub fn of_finding(finding: &Finding, plan: &Plan, outages: &[ExplainedOutage]) -> Vec<Self> {
        let Some(data) = (finding.data.as_ref()).filter(|data| data.owner == Owner::Client) else {
            return Vec::new();
        };
        let error = (plan.visit.as_ref())
            .and_then(|clients| clients.command_error(data.client?, data.command?.0));
        let proven = match (finding.check, data.cause) {
            (_, Cause::EffectAgain) => Some(MakeIdempotent),
            (_, Cause::LostPop) => Some(ReliableQueue),
            (_, Cause::ByClient) => Some(ReuseConnections),
            // A client owns these only if it mishandled a redirect, or ignored a switch.
            (CheckId::Bounce, _) | (_, Cause::Error("REDIRECT")) => Some(FollowRedirects),
            (CheckId::LostWrite, cause) if cause != Cause::NeverExecuted => Some(AskSentinelAgain),
            _ if error.is_some_and(|text| text.starts_with("NOSCRIPT")) => Some(ReloadScripts),
            _ => None,
        };
        // Any other finding is a symptom of the outage that the client had at that time.
        let at = finding.at_ns;
        let (since, until) = data
            .period
            .map_or((at, at), |(since, until)| (since.0, until.0));
        let has_stopped = data.cause == Cause::NeverResumed;
        let outage = (outages.iter())
            .filter(|it| finding.client.as_ref() == Some(&it.client))
            .filter(|it| it.since_ns <= until && since <= it.until_ns)
            .max_by_key(|it| (it.of_consumer == has_stopped, it.owned_ns(Owner::Client)));
        match (proven, outage.map(ExplainedOutage::remedies)) {
            (Some(remedy), _) => vec![remedy],
            (None, Some(remedies)) if !remedies.is_empty() => remedies,
            (None, _) => Vec::from_iter(has_stopped.then_some(RestartConsumer)),
        }
    }
}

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
            Loop(_, legs) => (legs.iter())
                .any(|leg| leg.reason == LegReason::WithoutAsking)
                .then_some(FollowRedirects),
            Delay(ConsumerStopped) if outage.has_ended => Some(RetrySooner),
            Delay(ConsumerStopped) => Some(RestartConsumer),
            Delay(IdleAfter(_) | FailingUnsent(_)) if !outage.has_ended => Some(Reconnect),
            Delay(IdleAfter(_) | SentinelBackoff | RetryBackoff | DialBackoff(_)) => {
                Some(RetrySooner)
            }
            Servers(_) | Rejected(..) | Lookup(..) | Unknown(..) => None,
            Stale(_) | Unreachable(_) | Delay(_) => None,
        }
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
        (Some(failure), Some(KeptConnection { .. })) if failure.is_error("READONLY") => {
            Some(ReconnectOnReadonly)
        }
        (_, Some(KeptConnection { .. })) => Some(Reconnect),
        (Some(AttemptFailure::NotAccepted(_)), None) => Some(SetTimeout),
        _ => None,
    }
}
