//! `check --server` and `--retest`: the model's kept seeds on a real build.

use std::process::Command;

use serde_json::json;

use super::{Workspace, server};

/// Clients in a blocking pop get `UNBLOCKED` in a failover, until 9.0 redirects them.
const BLOCKED: &str = "\
name: blocked
version: 8.0.1
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: app, count: 2, library: valkey-go-redirect, workload: {mix: {blpop: 1}}}]
timeline: [{at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 5000]}}}]
phases: {faults_until: 2s, load_until: 3s}
";

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_seed_of_the_model_tells_a_build_with_the_fix_from_one_without() {
    let workspace = Workspace::new();
    workspace.write("blocked.yaml", BLOCKED);
    let kept = Command::new(crate::support::program::binary())
        .current_dir(workspace.path())
        .args(["check", "blocked.yaml", "--keep", "--seed", "1"])
        .output();
    assert!(kept.unwrap().status.success());

    let check = "check --seeds-per-scenario 1";
    let fixed = workspace.json(check, &server("9.1.0"));
    assert_eq!(fixed["retested"][0]["gone"], json!(["error-surfaced"]));
    assert_eq!(fixed["totals"]["passed"], 1);
    let broken = workspace.json(check, &server("8.1.1"));
    assert_eq!(
        broken["retested"][0]["remaining"],
        json!(["error-surfaced"])
    );
    assert_eq!(broken["totals"]["failed"], 1);

    // With an expectation to check, `--server` alone checks the model's seeds on the model.
    let expecting = format!("{BLOCKED}expect: [{{verdict: clean}}]\n");
    workspace.write("scenarios/expecting.yaml", &expecting);
    let recorded = workspace.json(check, &server("9.1.0"));
    assert_eq!(recorded["items"][0]["kind"], "regression");
    assert_eq!(recorded["items"][0]["outcome"], "passed");
    assert_eq!(recorded["items"][1]["kind"], "expectation");
    let retested = workspace.json(&format!("{check} --retest"), &server("9.1.0"));
    assert_eq!(retested, fixed);
}
