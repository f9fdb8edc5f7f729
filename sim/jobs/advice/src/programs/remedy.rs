//! The remedies for a failure of a program.
//!
//! Each follows from a fact of the run, such as an error reply or a repeated write. None names an
//! option of a library, because the traffic does not show which options a program lacks.

use rebound_diagnosis::report::{ClientRemedy, ExplainedOutage};
use rebound_recipes::RecipeSymptom;
use rebound_sim::results::{Cause, CheckId, Finding, Owner};
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::valkey::NodeId;
use rebound_trial::facts::FindingFact;
use rebound_trial::judge::{ReasonKind, TrialReason};
use rebound_trial::limits::LimitKind;
use rebound_trial::observation::TrialRun;
use rebound_trial::rhythm::RequestLog;
use rebound_trial::site::replicas_of;

use super::ClientProfile;
use crate::client_sentences::general_sentence;

pub const AUTHENTICATE: &str = "A server answered NOAUTH. Give the client the password in \
    REBOUND_PASSWORD, so that it authenticates on every new connection.";

const BACK_OFF: &str = "Wait before each further attempt. If the loop is inside a library, look \
    for its retry options.";

const CATCH_ERROR: &str = "The program exited before it was served again. If one of its calls \
    raised the error, catch it and retry: even a well-configured client can fail a call in a \
    failover. Repeat a write only if it may run twice.";

const MAKE_REQUESTS_UNIQUE: &str = "Make each request unique, or report the calls in \
    REBOUND_CALLS, so that a resend differs from the next call.";

const KEEP_JOB: &str = "Keep a popped job until its work is done, and retry that work after an \
    error. To survive a crash of the worker too, take jobs with BLMOVE or XREADGROUP.";

const CONFIRM_WITH_WAIT: &str = "Confirm each write that must survive with WAIT and a timeout. If \
    no replica has the write, it may or may not survive, so repeat it only if it is idempotent. \
    Until a replica is back, each WAIT holds up its connection for the whole timeout.";

const ADD_REPLICA: &str = "The shard has no replica to spare, so min-replicas-to-write refuses all \
    writes once a node is lost. Add a replica. The built-in deployments have only one for each \
    primary, so test with a drill or a scenario that has as many as you run.";

const UPGRADE_FOR_PAUSE: &str = "Upgrade the servers to the latest patch of Redis 6.2, or to a \
    later series. Before 6.2.8, a manual failover holds the paused writes for 10 s.";

const REPLACE_SERVERS: &str = "The client did fetch the slot map, but the server's answer was \
    wrong. Repeat the test with another release of the server.";

const WITHOUT_RECIPE: &str = "Rebound has no recipe for this client. \
    docs/programs.md#configure-your-client lists the settings that any client needs.";

/// Returns the symptom under which the scorecard would count a failure of this kind, in a run with
/// these `outages`.
pub fn recipe_symptom(kind: ReasonKind, outages: &[ExplainedOutage]) -> Option<RecipeSymptom> {
    let is_stuck = kind == ReasonKind::Check(CheckId::StuckClient);
    let phases = outages.iter().flat_map(|outage| &outage.phases);
    let longest = phases.max_by_key(|phase| phase.length_ns);
    let lacks_timeout = longest.is_some_and(|phase| phase.remedy == Some(ClientRemedy::SetTimeout));

    if is_stuck && lacks_timeout {
        Some(RecipeSymptom::Unanswered)
    } else if is_stuck {
        Some(RecipeSymptom::Stuck)
    } else if kind == ReasonKind::Check(CheckId::DuplicateWrite) {
        Some(RecipeSymptom::RepeatedWrite)
    } else {
        None
    }
}

/// Returns the remedies for one `reason` why a failover does not pass. The list may be empty.
pub fn program_remedies(
    run: &TrialRun,
    reason: &TrialReason,
    profile: &ClientProfile,
) -> Vec<String> {
    if let Some(remedy) = remove_obstacle(run, reason) {
        return vec![remedy];
    }

    let mut remedies = Vec::new();
    if let Some(remedy) = change_code(run, reason) {
        remedies.push(remedy.to_owned());
    }

    let is_stuck = reason.kind() == ReasonKind::Check(CheckId::StuckClient);
    if is_stuck && has_fetched_wrong_map(run, reason) {
        remedies.push(REPLACE_SERVERS.to_owned());
    }
    if is_stuck && remedies.is_empty() && profile.recipes().is_empty() {
        remedies.push(WITHOUT_RECIPE.to_owned());
    }
    remedies
}

/// Returns the remedy for a program that was not served, if no recipe could have helped it.
fn remove_obstacle(run: &TrialRun, reason: &TrialReason) -> Option<String> {
    let is_unserved = matches!(
        reason.kind(),
        ReasonKind::Check(CheckId::StuckClient | CheckId::ErrorSurfaced)
            | ReasonKind::StoppedEarly
            | ReasonKind::Limit(LimitKind::Outage | LimitKind::FailedCalls | LimitKind::Errors)
    );
    if !is_unserved && !is_exit(reason) {
        return None;
    }

    let mut executions = run.executions();
    if let Some(warning) = executions.find_map(|one| one.dependencies.tls_obstacle.as_ref()) {
        return Some(format!("Correct the program's TLS settings: {warning}."));
    }

    let remedy = if was_last_refused_with(&run.plan, "NOAUTH") {
        AUTHENTICATE
    } else if lacks_spare_replica(&run.plan) {
        ADD_REPLICA
    } else if run.has_leftover_pause {
        UPGRADE_FOR_PAUSE
    } else {
        return None;
    };
    Some(remedy.to_owned())
}

/// Returns the change to the program's own code.
fn change_code(run: &TrialRun, reason: &TrialReason) -> Option<&'static str> {
    let has_exited_in_outage = is_exit(reason) && run.exits_during_outage();

    if reason.is_busy_loop() {
        Some(BACK_OFF)
    } else if has_exited_in_outage || matches!(reason, TrialReason::EndedUnserved(_)) {
        Some(CATCH_ERROR)
    } else if matches!(reason, TrialReason::DroppedJob(_)) {
        Some(KEEP_JOB)
    } else if reason.cause() == Cause::IdenticalRequests.name()
        || matches!(reason, TrialReason::EqualCalls(_))
    {
        Some(MAKE_REQUESTS_UNIQUE)
    } else if let Some(remedy) = prevent_loss(run, reason) {
        Some(remedy)
    } else {
        proven_remedy(&reason.fact()?.finding, &run.plan, &run.outages)
    }
}

/// Returns the change to a program that the traffic of a finding proves to be missing. The other
/// diagnosed remedies guess at the inside of a library, which may already do what they ask.
pub(crate) fn proven_remedy(
    finding: &Finding,
    plan: &Plan,
    outages: &[ExplainedOutage],
) -> Option<&'static str> {
    let mut diagnosed = ClientRemedy::of_finding(finding, plan, outages).into_iter();
    let proven = diagnosed.find(|remedy| {
        matches!(
            remedy,
            ClientRemedy::MakeIdempotent
                | ClientRemedy::RepeatFirstReply
                | ClientRemedy::ReliableQueue
                | ClientRemedy::ReloadScripts
                | ClientRemedy::ReconnectOnReadonly
                | ClientRemedy::ReconnectOnSelfRedirect
        )
    });
    proven.map(general_sentence)
}

/// Returns the remedy for lost writes that the program did not cause.
fn prevent_loss(run: &TrialRun, reason: &TrialReason) -> Option<&'static str> {
    let is_blameless_loss = reason.fact().is_some_and(|fact| {
        fact.finding.check == CheckId::LostWrite
            && matches!(fact.finding.owner(), Owner::Scenario | Owner::Servers)
    });
    let is_loss = is_blameless_loss || reason.kind() == ReasonKind::Limit(LimitKind::LostWrites);

    // Without a replica, `WAIT` never succeeds, and the program would retry its write indefinitely.
    let has_replica = run.plan.nodes.iter().any(|node| node.replica_of.is_some());
    (is_loss && has_replica).then_some(CONFIRM_WITH_WAIT)
}

/// Returns whether a server's wrong slot map explains the longest phase of an outage of the
/// finding's client. That defect explains nothing about a client that never fetched the map.
fn has_fetched_wrong_map(run: &TrialRun, reason: &TrialReason) -> bool {
    let Some(FindingFact { finding, .. }) = reason.fact() else {
        return false;
    };

    run.outages
        .iter()
        .filter(|outage| finding.client.as_ref() == Some(&outage.client))
        .filter_map(|outage| outage.phases.iter().max_by_key(|phase| phase.length_ns))
        .any(|phase| phase.has_wrong_slot_map)
}

fn is_exit(reason: &TrialReason) -> bool {
    reason.fact().is_some_and(|fact| fact.exit.is_some())
}

/// Returns whether the program's last refused request got this error, and its node has served no
/// such command since. An error that the program has overcome explains no later failure.
pub fn was_last_refused_with(plan: &Plan, code: &str) -> bool {
    let log = RequestLog::of(plan);
    let requests = log.requests();
    let Some(index) = requests.iter().rposition(|request| request.is_refused) else {
        return false;
    };

    let refused = &requests[index];
    let is_overcome = requests[index + 1..].iter().any(|later| {
        !later.failed_or_empty && later.node == refused.node && later.command == refused.command
    });
    refused.failed_with(code) && !is_overcome
}

/// Returns whether a run ends with `NOREPLICAS` in a shard that needs all of its replicas.
fn lacks_spare_replica(plan: &Plan) -> bool {
    let needs_all = |(id, node): (NodeId, &NodePlan)| {
        let needed = node.config.min_replicas_to_write as usize;
        node.replica_of.is_none() && needed > 0 && replicas_of(plan, id).count() <= needed
    };

    let mut nodes = (0..).map(NodeId).zip(&plan.nodes);
    nodes.any(needs_all) && was_last_refused_with(plan, "NOREPLICAS")
}
