//! The sentences that explain each reason.

use std::fmt;

use itertools::Itertools;
use rebound_diagnosis::words::{self, short_span};
use rebound_engine::Time;
use rebound_scenario::results::{Cause, CheckId, Owner};
use rebound_scenario::scenario::programs::requests::DroppedJob;
use rebound_scenario::scenario::truncate;

use super::recovery::RecoveryDoubt;
use super::{SessionProblem, TrialReason, UnknownFigure};
use crate::facts::{ExitExcuse, FindingFact, TrialMiss};
use crate::figures::OutageLength;
use crate::limits::{LimitEvidence, LimitKind, UnmetLimit};
use crate::output::{MessageHarm, NewMessage};
use crate::tally::MeasuredOutage;

const CHECK_QUORUM: &str = "Check the quorum, and that a replica may be promoted.";

impl TrialReason {
    /// Returns the explanation, in sentences.
    pub fn why(&self) -> String {
        match self {
            Self::ExcusedExit(fact, ExitExcuse::LostWrites) => {
                let failure = &fact.finding.why;
                format!("The servers lost writes of the program first. {failure}")
            }
            Self::Finding(fact) | Self::ExcusedExit(fact, _) => fact.finding.why.clone(),
            Self::EqualCalls(fact) => format!(
                "{} was executed again after a failure. The traffic does not show whether \
                 that was a resend or a second call.",
                fact.request.as_deref().unwrap_or("A write")
            ),
            Self::SlowRecovery { outage, length, .. } => describe_slow_recovery(outage, *length),
            Self::WaitedForFault(wait) => format!(
                "The client only waited out the fault: a correct client would have been served for \
                 {} of that time.",
                short_span(wait.0)
            ),
            Self::UnshownRecovery(doubt) => describe_recovery_doubt(*doubt),
            Self::UnexplainedOutage => {
                "A long part of the outage is unexplained, so the client may be at fault.".into()
            }
            Self::ProgramStopped(at) => format!(
                "The program neither had a connection nor tried for one after {at}, and did not \
                 fail then. Without a fault, it goes on working."
            ),
            Self::Unfinished(time) => format!(
                "Rebound stopped the program {time} after REBOUND_SECONDS, so any final check of \
                 it did not finish. Without a fault, it ends by itself. Let it exit with an error \
                 if it still waits for something by then."
            ),
            Self::WorkStopped { .. } | Self::WorkPaused { .. } => format!(
                "The program {}. Without the fault, it keeps sending that request.",
                self.summary().unwrap_or_default()
            ),
            Self::ChangedDatabase(change) => change.why.clone(),
            Self::Bounced { count, example } => describe_bounces(*count, example.as_ref()),
            Self::IgnoredRedirects {
                count,
                request,
                redirect,
            } => format!(
                "The client did not follow {}: {request} got \"{redirect}\", and no resend was recognized.",
                words::count(*count, "redirect")
            ),
            Self::RedirectedReads { count, .. } => format!(
                "A replica redirected {} of one connection to its primary.",
                words::count(*count, "read")
            ),
            Self::DialStorm(dials) => format!(
                "The program made {} in one second of the outage, far more than its work needs.",
                words::count(*dials, "connection attempt")
            ),
            Self::BusyLoop(found) => found.to_string(),
            Self::LastingChange(change) => change.to_string(),
            Self::DroppedJob(job) => describe_dropped_job(job),
            Self::GaveUpInStall(timeouts) => format!(
                "The node only stalled, but the program gave up at least {}, after {} or less. The \
                 node can still execute such a command.",
                words::count(timeouts.count, "command"),
                short_span(timeouts.longest_wait.0)
            ),
            Self::EndedUnserved(obstacle) => {
                format!("The test ended before its client was served again: {obstacle}.")
            }
            Self::Limit(limit) => describe_limit(limit),
            Self::TestFailed(message) => format!("The test failed: {message}"),
            Self::NeverFired(predicate) => format!("The failover {predicate}."),
            Self::Missed(miss) => format!("The failover proved nothing, because {miss}."),
            Self::NotPromoted { .. } => format!(
                "No replica was promoted, so no client was tested through a failover. \
                 {CHECK_QUORUM}"
            ),
            Self::NoPrimary { .. } => {
                format!("The servers did not recover, so no client could. {CHECK_QUORUM}")
            }
            Self::RecentWritesLost { .. } => "Writes from around the fault were lost.".into(),
            Self::OldDataLost => "Writes from long before the fault were lost.".into(),
            Self::NoRecovery { .. } => "The service stays down until someone repairs it.".into(),
            Self::Unknown(figure) => describe_unknown(*figure).into(),
            Self::NotMeasured { why, .. } => why.clone(),
            Self::ChecksOff(checks) => format!("The scenario turns off {}.", list(checks)),
            Self::OutlastedFault => {
                "The outage ended only after the fault did, and a real fault can last longer."
                    .into()
            }
            Self::MeasuredHarm {
                longest,
                is_cut_short,
            } => describe_outage(longest.as_ref(), *is_cut_short),
            Self::NewErrors { example, harm, .. } => describe_new_errors(example, *harm),
            Self::Session(problem) => describe_session(problem),
        }
    }

    /// Returns the harm in a few words, unless it is no harm or the figures state it.
    pub fn summary(&self) -> Option<String> {
        match self {
            Self::ExcusedExit(_, ExitExcuse::Starting) => {
                Some("a fault during its start ends the program".into())
            }
            Self::Finding(fact) | Self::ExcusedExit(fact, _) => summarize_finding(fact),
            Self::SlowRecovery { .. } | Self::WaitedForFault(_) => {
                Some("client: stuck-client".into())
            }
            Self::EqualCalls(_) => Some("may repeat a write".into()),
            Self::UnshownRecovery(_) => Some("the client may be stuck".into()),
            Self::UnexplainedOutage => Some("the outage is unexplained".into()),
            Self::WorkStopped { request, at, .. } if *at == Time::ZERO => {
                Some(format!("never sends {request}"))
            }
            Self::WorkStopped { request, at, .. } => {
                Some(format!("sends no {request} after {}", short_span(at.0)))
            }
            Self::WorkPaused { request, length } => {
                Some(format!("sends no {request} for {}", short_span(length.0)))
            }
            Self::ChangedDatabase(_) => Some("changes its database".into()),
            Self::Bounced { .. } => Some("commands bounce".into()),
            Self::IgnoredRedirects { .. } => Some("does not follow a redirect".into()),
            Self::RedirectedReads { count, .. } => Some(format!(
                "a replica redirects {} without READONLY",
                words::count(*count, "read")
            )),
            Self::DialStorm(_) => Some("connection storm".into()),
            Self::BusyLoop(_) => Some("retries without a pause".into()),
            Self::LastingChange(change) => Some(change.kind.summary().into()),
            Self::DroppedJob(_) => Some("leaves a popped job unfinished".into()),
            Self::GaveUpInStall(_) => Some("times out too early".into()),
            Self::EndedUnserved(_) => Some("ends before it recovers".into()),
            Self::ChecksOff(checks) => Some(format!("not checked for {}", list(checks))),
            Self::OutlastedFault => Some("recovers only after the fault".into()),
            Self::NewErrors {
                harm,
                count: errors,
                ..
            } => Some(match harm {
                MessageHarm::Continues => format!(
                    "prints {}, also after the recovery",
                    words::count(*errors, "error")
                ),
                MessageHarm::Needless => {
                    format!("prints {}", words::count(*errors, "needless error"))
                }
            }),
            Self::ProgramStopped(_)
            | Self::Unfinished(_)
            | Self::Limit(_)
            | Self::TestFailed(_)
            | Self::NeverFired(_)
            | Self::Missed(_)
            | Self::NotPromoted { .. }
            | Self::NoPrimary { .. }
            | Self::RecentWritesLost { .. }
            | Self::OldDataLost
            | Self::NoRecovery { .. }
            | Self::Unknown(_)
            | Self::NotMeasured { .. }
            | Self::MeasuredHarm { .. }
            | Self::Session(_) => None,
        }
    }
}

fn list(checks: &[CheckId]) -> String {
    checks.iter().map(|check| check.name()).join(", ")
}

fn summarize_finding(fact: &FindingFact) -> Option<String> {
    if let Some(exit) = &fact.exit {
        return Some(match &exit.last_message {
            Some(message) => format!("the program fails: {}", truncate(message, 60)),
            None => "the program fails".into(),
        });
    }

    let cause = Cause::named(fact.finding.check, &fact.finding.cause);
    if matches!(cause, Some(Cause::IdenticalRequests | Cause::UnseenEffect)) {
        return Some("may repeat a write".into());
    }

    match (fact.finding.owner(), fact.finding.check) {
        (Owner::Scenario, CheckId::LostWrite | CheckId::LostMessage) => None,
        (owner, check) => Some(format!("{}: {}", owner.name(), check.name())),
    }
}

fn describe_bounces(count: u64, example: Option<&FindingFact>) -> String {
    let total = format!(
        "The client's commands bounced, with {}.",
        words::count(count, "repeated redirect")
    );
    match example {
        Some(fact) => format!("{total} {}", fact.finding.why),
        None => total,
    }
}

fn describe_slow_recovery(outage: &MeasuredOutage, length: OutageLength) -> String {
    let lasted = if length.ends_with_fault() {
        length.to_string()
    } else {
        format!("for {}", short_span(outage.observed_ns))
    };

    format!(
        "{} was not served {lasted}, although a primary was available: a correct client would \
         have been served for {} of that time.",
        outage.client,
        short_span(outage.client_ns)
    )
}

fn describe_recovery_doubt(doubt: RecoveryDoubt) -> String {
    match doubt {
        RecoveryDoubt::FaultEndedFirst(wait) => format!(
            "The client may be stuck: it had needlessly waited for {} when the fault ended. Send \
             the test's request earlier, so that a timeout can fire during the fault.",
            short_span(wait.0)
        ),
        RecoveryDoubt::TestEndedFirst(wait) => format!(
            "The client may be stuck: it had needlessly waited for {} when the test ended. Let \
             the test go on until the client is served again.",
            short_span(wait.0)
        ),
        RecoveryDoubt::DialsOldPrimary => {
            "The client may be stuck: after the failover, it dialled only the old primary. Let \
             the test go on until the client is served again."
                .into()
        }
    }
}

fn describe_outage(outage: Option<&MeasuredOutage>, is_cut_short: bool) -> String {
    let Some(outage) = outage else {
        return "The figures show harm, although no client had an outage.".into();
    };

    let length = short_span(outage.observed_ns);
    let mut text = format!("{} was not served for {length}.", outage.client);
    if let Some((nanos, obstacle)) = &outage.main_obstacle {
        text += &format!(" For {}, {obstacle}.", short_span(*nanos));
    }
    if is_cut_short {
        text += " The test ended before a request like the failed one was served.";
    }
    text
}

fn describe_dropped_job(job: &DroppedJob) -> String {
    format!(
        "A worker popped a job from {} at {}, and popped again without a {} that took effect. It \
         sent one for each of its {}.",
        job.queue,
        short_span(job.popped_at.0),
        job.missing_command,
        words::count(job.other_jobs, "other job")
    )
}

fn describe_new_errors(example: &NewMessage, harm: MessageHarm) -> String {
    let circumstance = match harm {
        MessageHarm::Continues => "After the servers had recovered, the program kept printing",
        MessageHarm::Needless => {
            "The servers only redirected or briefly delayed the program, and yet it printed"
        }
    };

    format!(
        "{circumstance} this new error: {}",
        truncate(&example.text, 160)
    )
}

fn describe_limit(unmet: &UnmetLimit) -> String {
    use LimitEvidence::*;

    let figure = match unmet.kind {
        LimitKind::Outage => "outage",
        LimitKind::FailedCalls => "number of failed calls",
        LimitKind::LostWrites => "number of lost writes",
        LimitKind::Errors => "number of errors that were needless or outlasted the failover",
    };

    let fact = match unmet.evidence {
        LongOutage(length) | OpenOutage(length) => format!("The {figure} lasts {length}"),
        HighCount(count) => format!("The {figure} was {count}"),
        HighCountInLongerRun { count, .. } => {
            format!("A longer fault raised the {figure} to {count}")
        }
        DialsOldPrimary => "The test dialled only the old primary".into(),
        UnknownCount => format!("The {figure} was unknown"),
        GrowingCount => "Calls can fail for as long as the fault lasts".into(),
        WritesAtRisk(writes) => format!(
            "The run ended before the roles had settled, with {} at risk",
            words::count(writes, "acknowledged write")
        ),
        ProbeLoss => "A probe lost writes, and busier clients (--clients) would too".into(),
    };

    if unmet.is_exceeded() {
        format!("{fact}, and the limit is {}.", unmet.limit)
    } else {
        format!("{fact}, so the limit may be exceeded.")
    }
}

fn describe_unknown(figure: UnknownFigure) -> &'static str {
    match figure {
        UnknownFigure::Outage => {
            "No run shows how long the outage lasts. Keep the clients busy until the load ends, in \
             a scenario of well under an hour."
        }
        UnknownFigure::SubscriberOutage => {
            "The program last subscribed at a host that is down, and no missed message shows \
             whether it still waits there. Publish in the test, and give the subscriber a health \
             check."
        }
        UnknownFigure::PendingLoss => {
            "Two primaries are left at the end, so acknowledged writes may still be lost. Raise \
             phases.load_until, or demote one."
        }
        UnknownFigure::LostWrites => {
            "Lost writes were not judged. `rebound run` on the scenario says why."
        }
    }
}

fn describe_session(problem: &SessionProblem) -> String {
    match problem {
        SessionProblem::Failure { test, message, .. } => match test {
            Some(test) => format!("{test} failed: {message}"),
            None => message.clone(),
        },
        SessionProblem::StillRunning { test, limit } => format!(
            "{} was still running after {limit} of virtual time. Give its client a timeout, or \
             split a long suite.",
            test.as_deref().unwrap_or("The command")
        ),
        SessionProblem::NotRepaired { test, why } => format!("{test} ended, but {why}."),
        SessionProblem::NoFailover => {
            "The command started no failover. It must send FAILOVER to REBOUND_CONTROL.".into()
        }
        SessionProblem::Refusal(why) => format!("A request was refused: {why}."),
    }
}

/// Formats it as a clause that follows "because", with the remedy.
impl fmt::Display for TrialMiss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BudgetExhausted(setting) => {
                return write!(f, "the run stopped early: raise {setting}");
            }
            Self::StepFailed { action, reason } => {
                write!(f, "the step \"{action}\" did not take effect")?;
                if let Some(reason) = reason {
                    write!(f, " ({reason})")?;
                }
                return Ok(());
            }
            Self::Incomplete(why) => return write!(f, "it did not complete: {why}"),
            Self::RequestNotRepeated => {
                "the request did not occur again: let the program repeat its work"
            }
            Self::Untouched => {
                "no request met the failover: keep the program busy on that shard for \
                 REBOUND_SECONDS"
            }
            Self::NeverServed => "no write succeeded, even before the fault",
            Self::RunEndedFirst => {
                "the run ended before the failover did: keep the program busy for REBOUND_SECONDS"
            }
            Self::ProgramEndedFirst => {
                "the program ended before the failover did: keep it busy for REBOUND_SECONDS"
            }
            Self::FailedAtStart => "the program failed after a fault during its start",
            Self::NoDisturbance => {
                "the timeline disturbed nothing: add a fault, or select others with --failover"
            }
            Self::StillRecovering => "the run ended before the servers had recovered",
            Self::NoDataRequest => {
                "the test sent no data request: check that the application uses the simulated \
                 servers, and not a mock or a cache in memory"
            }
            Self::OtherShards => {
                "the test used only other shards: pass one of its keys to FAILOVER, with any prefix"
            }
            Self::UnrelatedErrors => {
                "each request got an error that needs no failover, such as CROSSSLOT or NOAUTH: \
                 check the command, and that new connections authenticate"
            }
            Self::SlotNotFollowed => {
                "no request had to leave the slot's old owner: use the slot while or after it moves"
            }
            Self::NoReplicaRead => "the program does not keep reading from a replica",
            Self::SentinelNotUsed => "the program did not use the frozen Sentinel",
            Self::TestEndedFirst => {
                "the test ended before the failover affected it: send a request after it has begun"
            }
        })
    }
}
