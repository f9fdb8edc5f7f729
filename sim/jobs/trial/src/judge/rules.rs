//! The rules, each of which turns facts into reasons.

use rebound_scenario::results::{Cause, CheckId, Finding, Owner};

use super::recovery::unshown_recovery;
use super::{TrialPolicy, TrialReason, TrialResult, UnknownFigure};
use crate::facts::{HiddenOutage, ProgramOutcome, ServerOutcome, TrialFacts, TrialMiss};
use crate::figures::OutageLength;
use crate::output::{MessageHarm, NewMessage};
use crate::rhythm::RequestSilence;

type TrialRule = fn(&TrialFacts, &TrialPolicy) -> Vec<TrialReason>;

/// The rules. Their order decides no result, but reports explain the first reason first.
pub(super) const ALL: [TrialRule; 25] = [
    slow_recovery,
    unshown_recovery,
    findings,
    changed_databases,
    stopped_work,
    busy_loop,
    dropped_job,
    bounces,
    ignored_redirects,
    redirected_reads,
    dial_storm,
    lasting_changes,
    tight_timeout,
    unserved_test,
    missed_fault,
    limits,
    grave_harm,
    failed_hand_over,
    missing_failover,
    unfinished_program,
    unknown_outage,
    unknown_loss,
    measured_harm,
    new_errors,
    failed_test,
];

/// A client must follow the servers soon after they have recovered.
///
/// The check `stuck-client` counts only from the end of the faults, so it misses a client that hangs
/// while another node could serve it. A client that waits for the end of a prolonged fault is one.
fn slow_recovery(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let mut reasons = Vec::new();

    for (index, run) in facts.runs.iter().enumerate() {
        // The check's own finding is the better reason, because it says what the client waited for.
        let mut findings = facts.findings.iter();
        if findings.any(|fact| fact.run == index && fact.is_stuck_client()) {
            continue;
        }

        let slowest = run.outages.iter().max_by_key(|outage| outage.client_ns);
        if let Some(outage) = slowest
            && facts.is_too_slow(outage.client_ns)
        {
            reasons.push(TrialReason::SlowRecovery {
                run: index,
                outage: outage.clone(),
                length: facts.figures.outage(),
            });
        }
    }

    reasons
}

/// Each finding of a check is a reason, whose severity follows from its owner.
fn findings(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    facts
        .findings
        .iter()
        .filter(|fact| !shows_only_short_run(&fact.finding, facts))
        .map(|fact| match facts.excuse_for(fact) {
            Some(excuse) => TrialReason::ExcusedExit(fact.clone(), excuse),
            None if fact.may_be_two_calls => TrialReason::EqualCalls(fact.clone()),
            None => TrialReason::Finding(fact.clone()),
        })
        .collect()
}

/// Returns whether a finding says no more than that the clients missed a part of the failover.
fn shows_only_short_run(finding: &Finding, facts: &TrialFacts) -> bool {
    use CheckId::{BudgetExceeded, LostWrite, NotSimulated, StuckClient};

    if finding.owner() != Owner::Unknown {
        return false;
    }

    if facts.miss.is_some() {
        // A miss explains neither a loss nor a gap in the model.
        return !matches!(finding.check, LostWrite | NotSimulated);
    }

    facts.may_end_early() && matches!(finding.check, StuckClient | BudgetExceeded)
}

/// A request in another database succeeds, so neither an error nor a lost write shows the harm.
fn changed_databases(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let churn = facts.churn.iter();
    let changes = churn.flat_map(|churn| &churn.database_changes);
    changes.cloned().map(TrialReason::ChangedDatabase).collect()
}

/// A program must go on with its work. One that stops has no failed request to show for it.
fn stopped_work(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    if let Some(time) = facts.stopped_silently_at() {
        return vec![TrialReason::ProgramStopped(time)];
    }

    facts
        .neglected_work()
        .iter()
        .cloned()
        .map(|(request, silence)| match silence {
            RequestSilence::Stopped(at) => TrialReason::WorkStopped {
                request,
                at,
                is_at_start: facts.is_at_start,
            },
            RequestSilence::Paused(length) => TrialReason::WorkPaused { request, length },
        })
        .collect()
}

/// A loop that ends with the failover fails nothing, but it loads the servers while they recover.
fn busy_loop(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let churn = facts.churn.as_ref();
    let found = churn.and_then(|churn| churn.busy_loop.clone());
    found.map(TrialReason::BusyLoop).into_iter().collect()
}

/// A job that is dropped after its pop fails no request, and no check misses it in the data.
fn dropped_job(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let churn = facts.churn.as_ref();
    let found = churn.and_then(|churn| churn.dropped_job.clone());
    found.map(TrialReason::DroppedJob).into_iter().collect()
}

/// A program's bounce is harm, even if the fault made it unavoidable.
fn bounces(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let count = facts.figures.bounces;
    if facts.churn.is_none() || count == 0 {
        return Vec::new();
    }

    // A finding with any other owner is a reason already.
    let mut found = facts
        .findings
        .iter()
        .filter(|fact| fact.finding.check == CheckId::Bounce);
    if found
        .clone()
        .any(|fact| fact.finding.owner() != Owner::Scenario)
    {
        return Vec::new();
    }

    let example = found.next().cloned();
    vec![TrialReason::Bounced { count, example }]
}

/// A redirect says where to send the request, so its caller need not get an error. The check excuses
/// one that comes just after a change, because it cannot tell whether the client has tried.
fn ignored_redirects(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let ignored = facts
        .churn
        .as_ref()
        .map_or(&[][..], |churn| &churn.ignored_redirects);
    let Some(first) = ignored.first() else {
        return Vec::new();
    };

    // A client that follows a redirect to a stalled node can time out in its handshake.
    if facts.stall_timeouts.is_some() {
        return Vec::new();
    }

    // Without a finding, the user ignores this error, or the program has reported no failed call.
    let owners: Vec<Owner> = facts
        .findings
        .iter()
        .filter(|fact| fact.finding.cause == Cause::Error("REDIRECT").name())
        .map(|fact| fact.finding.owner())
        .collect();
    if owners.is_empty() || owners.iter().any(|owner| *owner != Owner::Scenario) {
        return Vec::new();
    }

    vec![TrialReason::IgnoredRedirects {
        count: ignored.len() as u64,
        request: first.label(&first.key),
        redirect: first
            .error
            .clone()
            .unwrap_or_else(|| "a redirect".to_owned()),
    }]
}

/// A read that follows its redirect succeeds, but takes two round trips and loads the primary.
fn redirected_reads(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let churn = facts.churn.as_ref();
    match churn.and_then(|churn| churn.redirected_reads.clone()) {
        Some((request, count)) => vec![TrialReason::RedirectedReads { request, count }],
        None => Vec::new(),
    }
}

/// A storm below the limit of `connection-storm` still loads the servers while they recover.
fn dial_storm(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let mut findings = facts.findings.iter();
    if findings.any(|fact| fact.finding.cause == Cause::ByClient.name()) {
        return Vec::new();
    }

    let storm = facts.churn.as_ref().and_then(|churn| churn.storm);
    storm.map(TrialReason::DialStorm).into_iter().collect()
}

/// A program that is served again may still do needless work for as long as it runs.
fn lasting_changes(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let changes = facts.lasting_changes.iter().copied();
    changes.map(TrialReason::LastingChange).collect()
}

/// An outage excuses the errors in it, but a client could have waited for the end of a brief stall.
fn tight_timeout(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    match facts.stall_timeouts {
        Some(timeouts) => vec![TrialReason::GaveUpInStall(timeouts)],
        None => Vec::new(),
    }
}

/// A test that ends at its first error has almost no outage, so no figure points to the cause.
fn unserved_test(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let obstacle = facts.final_obstacle.clone();
    obstacle
        .map(TrialReason::EndedUnserved)
        .into_iter()
        .collect()
}

/// A fault that did not strike the clients at their work proves nothing about them.
fn missed_fault(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let mut reasons = Vec::new();

    if facts.has_failed_to_start() {
        reasons.push(TrialReason::Missed(TrialMiss::FailedAtStart));
    }
    if let Some(miss) = &facts.miss {
        reasons.push(TrialReason::Missed(miss.clone()));
    }

    reasons
}

/// Each limit must be shown to hold, whoever caused the harm.
fn limits(facts: &TrialFacts, policy: &TrialPolicy) -> Vec<TrialReason> {
    // A fault that missed the clients leaves every figure open, and another placement may not.
    let must_be_known = facts.has_met_fault() || fails_for_good(facts, policy);

    policy
        .limits
        .unmet_by(facts)
        .into_iter()
        .filter(|limit| must_be_known || limit.is_exceeded())
        .map(TrialReason::Limit)
        .collect()
}

/// Nobody expects a failover to lose data or to leave the service down, so these need no limit.
fn grave_harm(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let mut reasons = Vec::new();

    if facts.figures.loses_writes() && facts.figures.loses_old_data {
        reasons.push(TrialReason::OldDataLost);
    } else if facts.figures.loses_writes() {
        let is_unavoidable = facts.unavoidable.loss;
        reasons.push(TrialReason::RecentWritesLost { is_unavoidable });
    }
    if facts.figures.outage().needs_repair() {
        let is_unavoidable = facts.unavoidable.outage;
        reasons.push(TrialReason::NoRecovery { is_unavoidable });
    }

    reasons
}

/// Clients that never had to find a new primary have not shown that they can.
fn missing_failover(facts: &TrialFacts, policy: &TrialPolicy) -> Vec<TrialReason> {
    if !facts.has_met_fault() {
        // A step that waits for a promotion is a miss, unless its cause has a worse result.
        if facts.lacks_promotion && policy.no_failover > TrialResult::NotTested {
            return vec![TrialReason::NotPromoted { stays_down: false }];
        }
        return Vec::new();
    }

    if facts.has_ended_before_failover() {
        return vec![TrialReason::Missed(TrialMiss::ProgramEndedFirst)];
    }

    let stays_down = facts.figures.outage().needs_repair();
    match facts.servers {
        ServerOutcome::NotPromoted => vec![TrialReason::NotPromoted { stays_down }],
        ServerOutcome::NoPrimary => vec![TrialReason::NoPrimary { stays_down }],
        ServerOutcome::Undisturbed => vec![TrialReason::Missed(TrialMiss::NoDisturbance)],
        ServerOutcome::Recovered | ServerOutcome::TwoPrimaries => Vec::new(),
    }
}

fn failed_hand_over(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let check = CheckId::NotJudged;
    let doubt = |why| TrialReason::NotMeasured { check, why };
    facts.failed_hand_over.iter().cloned().map(doubt).collect()
}

/// A final check waits longest when something is missing, so a program that was stopped has not passed.
fn unfinished_program(facts: &TrialFacts, policy: &TrialPolicy) -> Vec<TrialReason> {
    match facts.stopped_after {
        Some(time) if needs_figures(facts, policy) => vec![TrialReason::Unfinished(time)],
        Some(_) | None => Vec::new(),
    }
}

/// "ok" claims that the clients recovered promptly, so the run must show that.
fn unknown_outage(facts: &TrialFacts, policy: &TrialPolicy) -> Vec<TrialReason> {
    let mut reasons = Vec::new();
    if !needs_figures(facts, policy) {
        return reasons;
    }

    if !facts.may_end_early() {
        // Work that has stopped has an outage to the end, and a changed database is its own reason.
        let outage = facts.reported_figures().outage();
        if matches!(outage, OutageLength::AtLeastNs(_)) && !facts.waits_in_other_database() {
            reasons.push(TrialReason::Unknown(UnknownFigure::Outage));
        }
        if facts.may_hide(HiddenOutage::SubscribedAtDeadHost) {
            reasons.push(TrialReason::Unknown(UnknownFigure::SubscriberOutage));
        }
    }

    let may_be_slow = facts.own_outages().iter().any(|outage| {
        let at_most = outage.client_ns + outage.unexplained_ns;
        !facts.is_too_slow(outage.client_ns) && facts.is_too_slow(at_most)
    });
    if may_be_slow {
        reasons.push(TrialReason::UnexplainedOutage);
    }

    reasons
}

/// "ok" also claims that nothing was lost, so every check must have looked at the final data.
fn unknown_loss(facts: &TrialFacts, policy: &TrialPolicy) -> Vec<TrialReason> {
    let mut reasons = Vec::new();
    if !needs_figures(facts, policy) {
        return reasons;
    }

    if facts.servers == ServerOutcome::TwoPrimaries {
        reasons.push(TrialReason::Unknown(UnknownFigure::PendingLoss));
    }
    if facts.figures.harm.lost_writes.is_none() && !facts.checks_off.contains(&CheckId::LostWrite) {
        reasons.push(TrialReason::Unknown(UnknownFigure::LostWrites));
    }
    if !facts.checks_off.is_empty() {
        reasons.push(TrialReason::ChecksOff(facts.checks_off.clone()));
    }

    reasons
}

/// The figures can show harm for which no check has a finding, such as a long outage.
fn measured_harm(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let mut reasons = Vec::new();

    if facts.may_hide(HiddenOutage::OutlastedFault) {
        reasons.push(TrialReason::OutlastedFault);
    }

    if facts.figures.shows_harm() {
        let outages = facts.own_outages().iter();
        reasons.push(TrialReason::MeasuredHarm {
            longest: outages.max_by_key(|outage| outage.observed_ns).cloned(),
            is_cut_short: facts.may_end_early() && !facts.figures.recovered,
        });
    }

    reasons
}

/// Most services log an error and carry on, so neither their traffic nor their exit code shows it.
fn new_errors(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let Some(output) = facts.output.as_ref().filter(|_| facts.has_met_fault()) else {
        return Vec::new();
    };

    // The rules for outages and for timeouts have judged the cause of the other errors.
    let is_unexplained = |message: &&NewMessage| match message.harm {
        Some(MessageHarm::Continues) => !output.explains(message),
        Some(MessageHarm::Needless) => facts.stall_timeouts.is_none(),
        None => false,
    };
    let unexplained = output.harmful().find(is_unexplained);

    if let Some(example) = unexplained.or(output.harmful().next())
        && let Some(harm) = example.harm
    {
        return vec![TrialReason::NewErrors {
            example: example.clone(),
            harm,
            count: output.harmful_count(),
            is_explained: unexplained.is_none(),
        }];
    }

    Vec::new()
}

/// A test's own assertion sees effects that the traffic does not show.
fn failed_test(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    if let ProgramOutcome::TestEnded { failure } = &facts.program
        && let Some(message) = failure
    {
        return vec![TrialReason::TestFailed(message.clone())];
    }

    Vec::new()
}

/// Returns whether a missing figure is a reason of its own. Only a miss, or a client that is down for
/// good, explains one. No other failure may hide it, because the user can accept that failure.
fn needs_figures(facts: &TrialFacts, policy: &TrialPolicy) -> bool {
    facts.is_tested() && !fails_for_good(facts, policy)
}

/// Returns whether a client never came back by its own fault, and the policy fails it for that.
fn fails_for_good(facts: &TrialFacts, policy: &TrialPolicy) -> bool {
    let is_down = facts.is_stuck_or_dead() || facts.stopped_silently_at().is_some();
    is_down && policy.client_fault == TrialResult::Failed
}
