//! The remedies for a program's failure, with the settings that apply them in its library.

use std::collections::BTreeSet;

use rebound_diagnosis::report::ClientRemedy::{
    self, ReconnectOnReadonly, ResolveAgain, SetTimeout,
};
use rebound_diagnosis::report::ExplainedOutage;
use rebound_sim::results::{Cause, CheckId, Owner};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::requests::RequestRisk;
use rebound_trial::judge::{ReasonKind, TrialReason, TrialRemark, TrialResult};
use rebound_trial::limits::LimitKind;
use rebound_trial::observation::TrialRun;

/// The settings with which reports/clients.md has tested libraries, by their `LIB-NAME`.
const TESTED_SETTINGS: [(&[&str], ClientRemedy, &str); 6] = [
    (
        &["redis-py", "valkey-py"],
        SetTimeout,
        "socket_timeout=1, socket_connect_timeout=1",
    ),
    (
        &["ioredis", "iovalkey"],
        SetTimeout,
        "socketTimeout: 1000, connectTimeout: 1000",
    ),
    (
        &["ioredis", "iovalkey"],
        ReconnectOnReadonly,
        "reconnectOnError: (error) => error.message.includes(\"READONLY\")",
    ),
    (
        &["node-redis"],
        SetTimeout,
        "socket: { socketTimeout: 1000, connectTimeout: 1000, reconnectStrategy: 100 }",
    ),
    (
        &["redis-rs"],
        SetTimeout,
        "response_timeout and connection_timeout of 1 s",
    ),
    (
        &["fred"],
        SetTimeout,
        "unresponsive.max_timeout, connection_timeout and internal_command_timeout of 1 s",
    ),
];

pub(super) const AUTHENTICATE: &str = "A server answered NOAUTH. Give the client the password in REBOUND_PASSWORD, so that it authenticates on every new connection.";

/// Returns whether the program's last refused request got this error, and its node has served no
/// such command since. An error that the program has overcome explains no later failure.
pub(super) fn was_last_refused_with(plan: &Plan, code: &str) -> bool {
    let requests = Vec::from_iter(plan.visit.iter().flat_map(|it| it.program_requests()));
    requests
        .iter()
        .rposition(|it| it.is_refused)
        .is_some_and(|index| {
            let refused = &requests[index];
            let is_overcome = requests[index + 1..].iter().any(|it| {
                !it.failed_or_empty && it.node == refused.node && it.command == refused.command
            });
            refused.failed_with(code) && !is_overcome
        })
}

fn tested_setting(remedy: ClientRemedy, library: &str) -> Option<String> {
    // A framework adds its own name, as in `redis-py(django-redis_v5)`.
    let name = library.split('(').next()?;
    let (.., setting) = TESTED_SETTINGS
        .iter()
        .find(|it| it.0.contains(&name) && it.1 == remedy)?;
    Some(format!(" Tested with {name}: {setting}."))
}

fn with_settings(remedy: ClientRemedy, run: &TrialRun) -> String {
    let used = || run.executions().map(|it| &it.dependencies);
    let libraries = used().flat_map(|it| &it.libraries);
    let mut text = remedy.to_string();
    text.extend(BTreeSet::from_iter(
        libraries.filter_map(|it| tested_setting(remedy, it)),
    ));
    let mut requests = run.plan.visit.iter().flat_map(|it| it.program_requests());
    if remedy == SetTimeout && requests.any(|it| it.risk == RequestRisk::Consumes) {
        text += " A job queue may override the read timeout of its blocking pop: shorten its own timeout too, or enable TCP keepalive.";
    }
    if remedy == ResolveAgain
        && used()
            .flat_map(|it| &it.files)
            .any(|it| it.ends_with("libjvm.so"))
    {
        text += " The JVM's DNS cache keeps an address for 30 s by default: set the security property \
            networkaddress.cache.ttl=1, or pass -Dsun.net.inetaddr.ttl=1.";
    }
    text
}

/// Returns the remedy that follows from the rule of a trial, and not from a phase of an outage.
fn of_rule(
    remark: &TrialRemark,
    run: &TrialRun,
    placed_at: Option<RequestRisk>,
) -> Option<&'static str> {
    let reason = &remark.reason;
    let has_failed = remark.result == TrialResult::Failed;

    let has_exited = has_failed && is_exit(reason);
    let is_unserved = matches!(
        reason.kind(),
        ReasonKind::Check(CheckId::StuckClient | CheckId::ErrorSurfaced)
    );
    let may_lack_job =
        placed_at == Some(RequestRisk::Consumes) && run.outages.iter().all(|outage| outage.ended);

    let is_blameless_loss = reason.fact().is_some_and(|fact| {
        fact.finding.check == CheckId::LostWrite
            && matches!(fact.finding.owner(), Owner::Scenario | Owner::Servers)
    });
    let is_excess_loss = has_failed && reason.kind() == ReasonKind::Limit(LimitKind::LostWrites);
    // Without a replica, `WAIT` never succeeds, and the program would retry its write indefinitely.
    let has_replica = run.plan.nodes.iter().any(|node| node.replica_of.is_some());

    if (has_exited || is_unserved) && was_last_refused_with(&run.plan, "NOAUTH") {
        Some(AUTHENTICATE)
    } else if has_exited && run.exits_during_outage() {
        Some(
            "The program exited before it was served again. Catch the error, and retry on a new connection.",
        )
    } else if has_exited && may_lack_job {
        Some(
            "The fault met a pop. If a job is missing, keep each job on the server until it is done, with LMOVE or a consumer group, and read the unfinished ones again after an error.",
        )
    } else if reason.cause() == Cause::IdenticalRequests.name() {
        Some(
            "Make each request unique, or report the calls in REBOUND_CALLS, so that a resend differs from the next call.",
        )
    } else if reason.kind() == ReasonKind::StoppedEarly {
        Some("Catch errors inside the loop that does this work, or restart it when it ends.")
    } else if (is_blameless_loss || is_excess_loss) && has_replica {
        Some("Confirm each write that must survive with WAIT, and repeat it if no replica has it.")
    } else {
        None
    }
}

fn is_exit(reason: &TrialReason) -> bool {
    reason.fact().is_some_and(|fact| fact.exit.is_some())
}

fn has_got_readonly(run: &TrialRun) -> bool {
    let mut findings = run.report.findings.iter().flat_map(|finding| &finding.data);
    was_last_refused_with(&run.plan, "READONLY")
        || findings.any(|data| data.cause == Cause::Error("READONLY"))
}

/// Returns the remedies for the longest delays. One for a much shorter delay would change no result.
fn of_delays(outages: &[ExplainedOutage]) -> impl Iterator<Item = ClientRemedy> {
    let delay = |outage: &ExplainedOutage| outage.owned_ns(Owner::Client);
    let least = outages.iter().map(delay).max().unwrap_or(0) / 5;

    outages
        .iter()
        .filter(move |outage| delay(outage) >= least)
        .flat_map(ExplainedOutage::remedies)
}

/// Returns the remedies for a remark on a failover with these `outages`, which was `placed_at` a
/// request with that risk. The list is empty if the diagnosis proves none.
pub(super) fn sentences(
    remark: &TrialRemark,
    run: &TrialRun,
    outages: &[ExplainedOutage],
    placed_at: Option<RequestRisk>,
) -> Vec<String> {
    let reason = &remark.reason;
    let mut remedies = match reason.fact() {
        Some(fact) => ClientRemedy::of_finding(&fact.finding, &run.plan, outages),
        None => Vec::new(),
    };

    if remedies.is_empty() && is_exit(reason) && run.exits_during_outage() && has_got_readonly(run)
    {
        remedies.push(ReconnectOnReadonly);
    }

    let is_about_time = matches!(
        reason.kind(),
        ReasonKind::Check(CheckId::StuckClient)
            | ReasonKind::Outage
            | ReasonKind::Limit(LimitKind::Outage | LimitKind::FailedCalls)
    );
    if is_about_time {
        for remedy in of_delays(outages) {
            if !remedies.contains(&remedy) {
                remedies.push(remedy);
            }
        }
    }

    remedies
        .into_iter()
        .map(|remedy| with_settings(remedy, run))
        .chain(of_rule(remark, run, placed_at).map(str::to_owned))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_is_in_the_scorecard() {
        let scorecard = std::fs::read_to_string("../../reports/clients.md").unwrap();
        for (libraries, _, setting) in TESTED_SETTINGS {
            for library in libraries {
                let row = scorecard
                    .lines()
                    .find(|it| it.starts_with(&format!("| {library} | `")))
                    .unwrap();
                let words = setting.split(|it: char| !it.is_alphanumeric() && it != '_');
                for word in words.filter(|it| !it.chars().all(char::is_lowercase)) {
                    assert!(row.contains(word), "{word} is not in {row}");
                }
            }
        }
    }
}
