//! The drills of a deployment end as they do on plain servers with the same files.

use std::process::Command;

use super::{Workspace, server};
use crate::sampling::one_in;

const LOAD: &str = "--no-variations --clients 1 --set pace.closed.think=200ms";

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn the_files_decide_whether_and_when_a_crashed_primary_is_replaced() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    // Without a failover, the outage lasts until the primary returns after 22 s.
    for (files, seconds) in one_in(
        3,
        [
            ("password-both.conf sentinel-fast.conf", 21..100),
            ("rename-config.conf sentinel-fast.conf", 21..100),
            (
                "sentinel-slow.conf sentinel-slow.conf sentinel-fast.conf",
                29..36,
            ),
            ("acl.conf sentinel-fast.conf", 1..8),
            ("cluster-replica.txt", 4..15),
        ],
    ) {
        let written = Command::new(crate::support::program::binary())
            .current_dir(concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/tests/cli/deployments/init/inputs"
            ))
            .args(format!("init {files} {LOAD} --drill crash").split(' '))
            .output();
        workspace.write(
            "drill.json",
            str::from_utf8(&written.unwrap().stdout).unwrap(),
        );
        let report = workspace.json("run drill.json", &server);
        let time = |field| report["outages"][0][field].as_u64().unwrap();
        let outage = time("until_ns") - time("since_ns");
        assert!(
            seconds.contains(&(outage / 1_000_000_000)),
            "{files}: {outage}"
        );
        assert!(!report.to_string().contains("canary"), "{files}");
    }
}

#[test]
#[ignore = "slow: runs a long drill"]
fn pods_without_volumes_lose_their_data_when_all_restart() {
    let workspace = Workspace::new();
    let chart = include_str!("../../deployments/init/inputs/chart.yaml");
    workspace.write(
        "chart.yaml",
        &chart
            .replace("replicas: 4", "replicas: 3")
            .replace("metadata: {name: data}", "{}"),
    );
    let report = workspace.json(
        &format!("drill chart.yaml {LOAD} --drill all-pods-restart --position 0 --max-lost-writes 0 --seeds 1 --no-advice"),
        &server("9.1.0"),
    );
    let restart = &report["drills"][0];
    assert_eq!(restart["drill"], "all-pods-restart");
    assert!(restart["reason"].is_null(), "{restart}");
    assert!(
        restart["figures"]["measured"]["lost_writes"].as_u64() > Some(0),
        "{restart}"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_known_problem_makes_a_real_run_inconclusive() {
    let workspace = Workspace::new();
    workspace.write(
        "drill.json",
        r#"{"name": "a", "nodes": [{"name": "a"}], "known_problems": ["Fix bind."]}"#,
    );
    let report = workspace.json("run drill.json", &server("9.1.0"));
    assert_eq!(report["verdict"], "inconclusive");
    assert_eq!(report["findings"][0]["cause"], "known-problem");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replica_that_keeps_reconnecting_stops_the_run() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    workspace.write("drill.yaml", "{name: a, nodes: [{name: a}, {name: b, replica_of: a}], server_config: {requirepass: x}, budget: {max_reconnects: 2}}");
    assert_eq!(
        workspace.json("run drill.yaml", &server)["stopped"]["setting"],
        "budget.max_reconnects"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_drill_with_accounts_uses_the_server_in_the_path() {
    let arguments = format!(
        "drill acl-state.txt acl-list.txt {LOAD} --drill crash --max-outage 15s --seeds 1 --no-advice -v"
    );
    let ended = Command::new(crate::support::program::binary())
        .current_dir(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/cli/deployments/init/inputs"
        ))
        .env(
            "PATH",
            std::path::Path::new(&server("9.1.0")).with_file_name(""),
        )
        .args(arguments.split(' '))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&ended.stdout);
    assert!(
        ended.status.success() && text.contains("from PATH"),
        "{text}"
    );
}
