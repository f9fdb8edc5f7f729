//! The steps that change a setting of running servers or Sentinels.

use itertools::Itertools;
use rebound_sim::scenario::Plan;

use super::rollout::PendingRollout;
use super::runbook::RunbookTarget::{Configuration, EachNode, EachSentinel};
use super::runbook::{Runbook, RunbookAction, await_reply, confirm, run};
use super::site::ChangeSite;

/// The fields of `INFO persistence` that show a complete and current AOF.
const CURRENT_AOF: [&str; 4] = [
    "aof_enabled:1",
    "aof_rewrite_in_progress:0",
    "aof_rewrite_scheduled:0",
    "aof_last_bgrewrite_status:ok",
];

/// The names of some settings, and their new values.
type NewValues = [(&'static str, String)];

/// Sets `values` on each node, and then in its configuration.
pub(crate) fn set_on_nodes(values: &NewValues, site: &ChangeSite, runbook: &mut Runbook) {
    let mut commands = Vec::new();
    let mut checks = Vec::new();
    for (name, value) in values {
        commands.push(run(format!("CONFIG SET {name} {value}")));
        let query = format!("CONFIG GET {name}");
        checks.push(confirm(EachNode, &query, &[&as_reported(value)]));
    }

    runbook.add(EachNode, commands);
    save_on_nodes(values, checks, site, runbook);
}

/// Returns a value as `CONFIG GET` reports it, which gives a size in bytes.
fn as_reported(value: &str) -> String {
    let megabytes = value.strip_suffix("mb").map(str::parse::<u64>);
    match megabytes {
        Some(Ok(megabytes)) => (megabytes << 20).to_string(),
        Some(Err(_)) | None => value.to_owned(),
    }
}

/// With `appendonly yes`, `loadDataFromDisk` ignores the snapshot, even if the AOF is missing or is left
/// from before a restart that turned it off.
pub(crate) fn turn_on_aof(site: &ChangeSite, runbook: &mut Runbook) -> PendingRollout {
    runbook.require(
        "Do not begin by editing the file: a node that restarts with `appendonly yes` loads only its \
         AOF. If that is missing or stale, it loses data, and so do its replicas.",
    );
    runbook.require(
        "Each node has its own `dir`, with room for two more copies of the data. Nodes that share one \
         would overwrite each other's AOF.",
    );

    let commands = vec![
        run("CONFIG SET appendonly yes"),
        await_reply("INFO persistence", &CURRENT_AOF),
    ];
    let mut pending = PendingRollout::of(site);
    pending.guard.clone_from(&commands);

    runbook.add(EachNode, commands);
    let check = confirm(EachNode, "INFO persistence", &CURRENT_AOF);
    save_on_nodes(
        &[("appendonly", "yes".to_owned())],
        vec![check],
        site,
        runbook,
    );
    pending
}

/// A restart undoes `CONFIG SET` on a node without a writable file, so the edit begins with `checks`.
fn save_on_nodes(
    values: &NewValues,
    checks: Vec<RunbookAction>,
    site: &ChangeSite,
    runbook: &mut Runbook,
) {
    runbook.add(EachNode, [run("CONFIG REWRITE")]);
    runbook.add(Configuration, checks);

    let mut lines = values
        .iter()
        .map(|(name, value)| format!("`{name} {value}`"));
    let edit = site.edit_or(format!(
        "Only now, set {} in any file, template or command line that configures the nodes.",
        lines.join(" and ")
    ));
    runbook.add(Configuration, [edit]);
}

pub(crate) fn set_on_sentinels(plan: &Plan, name: &str, value: &str, runbook: &mut Runbook) {
    let service = plan.sentinel_service();
    let command = run(format!("SENTINEL SET {service} {name} {value}"));
    runbook.add(EachSentinel, [command]);
}

/// Begins the step in which the Sentinels' configuration is edited.
pub(crate) fn confirm_on_sentinels(plan: &Plan, name: &str, value: &str, runbook: &mut Runbook) {
    let query = format!("SENTINEL MASTER {}", plan.sentinel_service());
    let check = confirm(EachSentinel, &query, &[&format!("{name} {value}")]);
    runbook.add(Configuration, [check]);
}

pub(crate) fn save_on_sentinels(
    plan: &Plan,
    name: &str,
    value: &str,
    site: &ChangeSite,
    runbook: &mut Runbook,
) {
    let edit = site.edit_or(format!(
        "If a template generates sentinel.conf, set `sentinel {name} {} {value}` there.",
        plan.sentinel_service()
    ));
    runbook.add(Configuration, [edit]);
}
