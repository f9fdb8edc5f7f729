//! The servers' logs: which run's are kept, and their folding and masking.

use serde_json::json;

use super::{Workspace, assert_has, server};
use crate::real::programs::secrets::assert_every_output_is_masked;

fn read_log(workspace: &Workspace, directory: &str) -> String {
    std::fs::read_to_string(workspace.path().join(directory).join("s-seed-1/b.log")).unwrap()
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn the_kept_logs_are_those_of_the_reported_run() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "workload": {"pace": {"closed": {"workers": 1, "think": "200ms"}}}}],
        "timeline": [{"at": "1s", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}}],
    });
    workspace.write("s.json", &scenario.to_string());
    for command in ["replay", "run", "report", "shrink"] {
        workspace.text(
            &format!("{command} s.json --seed 1 --logs {command}"),
            &server,
        );
        let log = read_log(&workspace, command);
        assert_has(&log, &["MODE enabled"]);
        assert_eq!(log, read_log(&workspace, "replay"), "{command}");
    }
    assert!(!workspace.path().join("shrink/s-seed-0").exists());
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn lines_that_repeat_are_counted_and_do_not_reach_the_limit() {
    let workspace = Workspace::new();
    // Each step logs 1 MB.
    let script = "for n = 1, 500 do redis.log(redis.LOG_WARNING, string.rep('x', 999)) \
                  redis.log(redis.LOG_WARNING, string.rep('y', 999)) end";
    let step = json!({"then": true, "after": "100ms", "do": {"send": {"node": "b", "run": [["EVAL", script, "0"]]}}});
    let scenario = json!({"name": "s", "nodes": [{"name": "b"}], "timeline": vec![step; 12]});
    workspace.write("s.json", &scenario.to_string());
    workspace.text("run s.json --logs out", &server("9.1.0"));
    let log = read_log(&workspace, "out");
    let shown = log.matches("xxx\n").count() + log.matches("yyy\n").count();
    let folded = log.lines().filter_map(|line| {
        line.strip_prefix('(')?
            .split_once(" repeated")?
            .0
            .parse::<usize>()
            .ok()
    });
    assert!(shown < 100, "{shown}");
    assert_eq!(shown + folded.sum::<usize>(), 12_000);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn no_log_or_reply_shows_a_secret() {
    assert_every_output_is_masked(&format!(
        "--plain-env REAL_SERVERS=1 --logs out --server '{}'",
        server("9.1.0").display()
    ));
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replica_that_retries_without_a_pause_gets_a_verdict() {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "server_config": {"requirepass": "example"},
        "phases": {"faults_until": "100ms", "load_until": "100ms", "settle_within": "100ms"},
    });
    workspace.write("s.json", &scenario.to_string());
    workspace.text("run s.json --logs out", &server("7.0.15"));
    let log = read_log(&workspace, "out");
    let (_, in_scenario) = log.split_once("The scenario starts here").unwrap();
    assert_has(in_scenario, &["NOAUTH", "repeated lines are left out"]);
}
