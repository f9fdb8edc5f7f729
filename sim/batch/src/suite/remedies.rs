//! The remedies for a program's failure, with the settings that apply them in its library.

use std::collections::BTreeSet;

use rebound_diagnosis::report::ClientRemedy::{
    self, ReconnectOnReadonly, ResolveAgain, SetTimeout,
};
use rebound_sim::results::{Cause, CheckId, Owner};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::requests::RequestRisk;
use rebound_trial::judge::{OUTAGE, STOPPED_EARLY, TrialRemark, TrialResult};
use rebound_trial::observation::TrialRun;

use super::placement::Placement;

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
    placement: &Placement<'_>,
) -> Option<&'static str> {
    let has_exited =
        remark.check == CheckId::ProgramFailed.name() && remark.result == TrialResult::Failed;
    let is_loss = remark.check == CheckId::LostWrite.name() && remark.result == TrialResult::Harm;
    let is_unserved =
        [CheckId::StuckClient.name(), CheckId::ErrorSurfaced.name()].contains(&remark.check);
    if (has_exited || is_unserved) && was_last_refused_with(&run.plan, "NOAUTH") {
        Some(AUTHENTICATE)
    } else if has_exited && run.exits_during_outage() {
        Some(
            "The program exited before it was served again. Catch the error, and retry on a new connection.",
        )
    } else if has_exited
        && placement.kind.example.risk == RequestRisk::Consumes
        && run.outages.iter().all(|it| it.ended)
    {
        Some(
            "The fault met a pop. If a job is missing, keep each job on the server until it is done, with LMOVE or a consumer group, and read the unfinished ones again after an error.",
        )
    } else if remark.check == STOPPED_EARLY {
        Some("Catch errors inside the loop that does this work, or restart it when it ends.")
    } else if is_loss || remark.check == "--max-lost-writes" && remark.result == TrialResult::Failed
    {
        Some("Confirm each write that must survive with WAIT, and repeat it if no replica has it.")
    } else {
        None
    }
}

/// Returns the remedies for a remark. The list is empty if the diagnosis proves none.
pub(super) fn sentences(
    remark: &TrialRemark,
    run: &TrialRun,
    placement: &Placement<'_>,
) -> Vec<String> {
    let mut remedies = remark.finding.as_ref().map_or(Vec::new(), |it| {
        ClientRemedy::of_finding(it, &run.plan, &run.outages)
    });
    let is_about_time = [
        CheckId::StuckClient.name(),
        OUTAGE,
        "--max-outage",
        "--max-failed-calls",
    ]
    .contains(&remark.check);
    let has_got_readonly = was_last_refused_with(&run.plan, "READONLY")
        || run
            .report
            .findings
            .iter()
            .flat_map(|it| &it.data)
            .any(|it| it.cause == Cause::Error("READONLY"));
    if remark.check == CheckId::ProgramFailed.name()
        && run.exits_during_outage()
        && has_got_readonly
        && remedies.is_empty()
    {
        remedies.push(ReconnectOnReadonly);
    }
    // The remedy for a much shorter delay would not change the result.
    let delays = run.outages.iter().map(|it| it.owned_ns(Owner::Client));
    let least = delays.max().unwrap_or(0) / 5;
    for remedy in run
        .outages
        .iter()
        .filter(|it| is_about_time && it.owned_ns(Owner::Client) >= least)
        .flat_map(|it| it.remedies())
    {
        if !remedies.contains(&remedy) {
            remedies.push(remedy);
        }
    }
    let diagnosed = remedies.into_iter().map(|it| with_settings(it, run));
    diagnosed
        .chain(of_rule(remark, run, placement).map(str::to_owned))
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
