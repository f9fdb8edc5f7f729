//! The instructions for a program that cannot be judged as it is set up.
//!
//! Rebound cannot rerun a changed program, so it proposes no change against a failure. Only a recipe
//! that the scorecard has measured does that.

use rebound_diagnosis::report::{ClientRemedy, ExplainedOutage};
use rebound_recipes::RecipeSymptom;
use rebound_sim::results::{Cause, CheckId};
use rebound_sim::scenario::Plan;
use rebound_trial::judge::{ReasonKind, TrialReason};
use rebound_trial::limits::LimitKind;
use rebound_trial::observation::TrialRun;
use rebound_trial::rhythm::RequestLog;

pub const AUTHENTICATE: &str = "A server answered NOAUTH. Give the client the password in \
    REBOUND_PASSWORD, so that it authenticates on every new connection.";

const MAKE_REQUESTS_UNIQUE: &str = "Make each request unique, or report the calls in \
    REBOUND_CALLS, so that a resend differs from the next call.";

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

/// Returns the instruction for one `reason` why a failover does not pass, if that reason lies in
/// the setup of the test.
pub fn setup_instruction(run: &TrialRun, reason: &TrialReason) -> Option<String> {
    let has_equal_requests = reason.cause() == Cause::IdenticalRequests.name()
        || matches!(reason, TrialReason::EqualCalls(_));
    if has_equal_requests {
        return Some(MAKE_REQUESTS_UNIQUE.to_owned());
    }
    login_instruction(run, reason)
}

/// Returns the instruction for a program that was not served because it could not log in.
fn login_instruction(run: &TrialRun, reason: &TrialReason) -> Option<String> {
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

    was_last_refused_with(&run.plan, "NOAUTH").then(|| AUTHENTICATE.to_owned())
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
