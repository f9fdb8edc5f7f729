//! Writes the runbook of each change for servers without a file, which `tests/system/runbooks.py`
//! then follows on plain servers.

use std::collections::BTreeMap;
use std::process::Command;

use rebound_batch::advice::server::ServerChange::{self, Procedure, Setting, Topology};
use rebound_batch::advice::server::{
    HandOverProcedure, RunbookAction, RunbookStep, RunbookTarget, SettingChange, TopologyChange,
};
use serde::Serialize;
use strum::{IntoEnumIterator, VariantArray};

use crate::{OwnerProject, REPOSITORY, input};

/// The script documents these fields.
#[derive(Clone, Default, Serialize)]
struct PlainRunbookCase {
    name: String,
    steps: Vec<RunbookStep>,
    is_cluster: bool,
    sentinels: usize,
    has_new_node: bool,
    has_failed_over: bool,
    node_settings: BTreeMap<&'static str, String>,
    sentinel_settings: BTreeMap<&'static str, String>,
    edits_apply_at_once: bool,
    must_lose: bool,
}

/// Returns each change that a drill can recommend.
fn all_changes() -> Vec<ServerChange> {
    use SettingChange::{DownAfter, NodeTimeout, RequireReplicas};

    let mut settings: Vec<_> = SettingChange::iter().collect();
    for setting in &mut settings {
        if let DownAfter { millis } | NodeTimeout { millis } = setting {
            *millis = 5_000;
        } else if let RequireReplicas { count, lag_seconds } = setting {
            *count = 1;
            *lag_seconds = 3;
        }
    }

    let mut all: Vec<_> = settings.into_iter().map(Setting).collect();
    all.extend(HandOverProcedure::VARIANTS.iter().copied().map(Procedure));
    all.extend(TopologyChange::VARIANTS.iter().copied().map(Topology));
    all.retain(|change| change.suits_deployments());
    all
}

fn case_of(change: ServerChange) -> PlainRunbookCase {
    use {SettingChange::*, TopologyChange::*};

    let is_cluster = matches!(
        change,
        Setting(NodeTimeout { .. } | FailoverOnSigterm | ReplicaFailover | AnyReplicaAge)
            | Procedure(HandOverProcedure::ClusterBeforeStop)
            | Topology(ReadinessProbe | FirstReplica)
    );
    let compose = input("arguments.yaml").replace("shop", "mymaster");
    let text = if is_cluster {
        input("redis-image.yaml")
    } else if change == Topology(FirstSentinels) {
        compose[..compose.find("  s1:").unwrap()].to_owned()
    } else if change == Topology(SentinelMajority) {
        compose.replace("  s3:", "# s3:")
    } else {
        compose
    };

    let project = OwnerProject::new(&text);
    let steps = project.runbooks(&[change]).remove(0).steps;
    let mut case = PlainRunbookCase {
        name: format!("{change:?}"),
        is_cluster,
        sentinels: project.import().1.sentinels().count(),
        has_new_node: matches!(change, Topology(FirstReplica | SecondReplica)),
        has_failed_over: steps
            .iter()
            .any(|step| step.on == RunbookTarget::ConfiguredPrimary),
        steps,
        ..PlainRunbookCase::default()
    };

    match change {
        Setting(setting) if setting.is_for_sentinels() => {
            case.sentinel_settings.extend(setting.values())
        }
        Setting(setting) => case.node_settings.extend(setting.values()),
        Topology(PersistentVolume) => case.node_settings.extend(AppendOnly.values()),
        Topology(_) | Procedure(_) => {}
    }
    case
}

/// Returns the steps for an AOF with a mounted file, and a control that trusts the first step to last.
fn further_aof_cases() -> [PlainRunbookCase; 2] {
    let mounted = PlainRunbookCase {
        name: "AppendOnly in a read-only file".to_owned(),
        edits_apply_at_once: true,
        has_failed_over: false,
        ..case_of(Setting(SettingChange::AppendOnly))
    };

    let mut control = PlainRunbookCase {
        name: "AppendOnly without its check".to_owned(),
        must_lose: true,
        ..mounted.clone()
    };
    control.steps.truncate(2);
    control.steps[1]
        .actions
        .retain(|action| !matches!(action, RunbookAction::Confirm { .. }));
    [mounted, control]
}

#[test]
#[ignore = "slow: waits for plain servers of REBOUND_SERVERS in real time"]
fn each_runbook_survives_a_restart_between_any_two_steps() {
    let mut cases: Vec<_> = all_changes().into_iter().map(case_of).collect();
    cases.extend(further_aof_cases());
    let file = concat!(env!("CARGO_TARGET_TMPDIR"), "/plain-runbooks.json");
    std::fs::write(file, serde_json::to_string(&cases).unwrap()).unwrap();

    let servers = std::env::var_os("REBOUND_SERVERS").expect("REBOUND_SERVERS names the servers");
    let server = std::env::split_paths(&servers)
        .next()
        .expect("the first server is Valkey 9.0 or later");

    let script = format!("{REPOSITORY}/tests/system/runbooks.py");
    assert!(
        Command::new(script)
            .arg(file)
            .arg(server)
            .status()
            .unwrap()
            .success()
    );
}
