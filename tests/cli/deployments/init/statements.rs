//! A drill's report states only what its inputs and runs show, and gives no harmful advice.

use itertools::Itertools;
use serde_json::Value;

use super::{cluster_nodes, init, lab, table, warnings};
use crate::support::deciding_facts::unwrapped;
use crate::support::program::Lab;

const ONE_RUN: &str = "--seeds 1 --clients 1 --no-variations";

/// Returns a folder with `sentinel.conf`, whose timeouts are in milliseconds, and `aof.conf`.
fn lab_with_timeouts(down_after: u32, failover: u32) -> Lab {
    let lab = Lab::empty();
    lab.write("aof.conf", "appendonly yes\n");
    lab.write(
        "sentinel.conf",
        &format!(
            "sentinel monitor m 10.0.0.1 6379 2\nsentinel down-after-milliseconds m {down_after}\n\
             sentinel failover-timeout m {failover}\n"
        ),
    );
    lab
}

fn risks(report: &Value) -> &[Value] {
    report["risks"].as_array().expect("a list")
}

#[test]
fn a_planned_failover_that_sentinel_aborts_is_not_ok() {
    let options = format!(
        "aof.conf sentinel.conf {ONE_RUN} --drill planned-failover --no-advice --max-lost-writes 100000"
    );

    let (code, aborted) = table(&lab_with_timeouts(5_000, 300), &options);
    assert_eq!(code, 3);
    let reason = aborted["drills"][0]["reason"].to_string();
    assert!(reason.contains("became a replica again"), "{reason}");

    assert_eq!(table(&lab_with_timeouts(5_000, 10_000), &options).0, 0);
}

#[test]
fn repeated_failovers_blame_no_sound_timeout_and_no_row_for_the_loss_of_another() {
    let lab = lab_with_timeouts(5_000, 500);
    let (_, report) = table(
        &lab,
        &format!("aof.conf sentinel.conf {ONE_RUN} --drill crash,split-brain"),
    );

    let repeated = risks(&report)
        .iter()
        .filter(|risk| risk["cause"]["kind"] == "repeated-failovers")
        .collect_vec();
    assert!(!repeated.is_empty(), "{}", report["risks"]);
    for risk in repeated {
        assert!(!risk["fix"].to_string().contains("5s or more"), "{risk}");
        let is_of_crash = risk["drills"].to_string().contains("crash");
        assert!(
            !is_of_crash || risk["kind"] == "repeated-failovers",
            "{risk}"
        );
    }
}

#[test]
fn a_value_with_a_warning_is_not_recommended_to_other_servers() {
    let lab = lab_with_timeouts(5_000, 10_000);
    lab.write("primary.conf", "min-replicas-to-write 1\n");
    lab.write("replica.conf", "replicaof 10.0.0.1 6379\n");

    for (replicas, is_safe) in [(1, false), (2, true)] {
        let inputs = format!("primary.conf replica.conf sentinel.conf --replicas {replicas}");
        let text = warnings(&init(&lab, &inputs));
        assert_eq!(text.contains("the setting of"), is_safe, "{text}");
        assert_eq!(text.contains("Lower the setting"), !is_safe, "{text}");
    }
}

#[test]
fn a_script_that_exits_at_a_restart_fails_and_its_server_never_returns() {
    let lab = lab();
    let (code, report) = table(
        &lab,
        &format!("second-start.yaml {ONE_RUN} --drill crash --junit out.xml"),
    );

    assert_eq!(code, 1);
    assert!(lab.read("out.xml").contains("<failure"));
    assert_eq!(report["servers"][0]["return_time"]["value"], "never");
    let why = report["risks"][0]["why"].as_str().unwrap();
    assert!(why.ends_with("never returns."), "{why}");
}

#[test]
fn a_missing_password_is_not_called_harmless_and_untried_fixes_are_noted_once() {
    let lab = lab_with_timeouts(5_000, 10_000);
    let server = "requirepass canary\n";
    lab.write("primary.conf", server);
    lab.write(
        "replica.conf",
        &format!("{server}masterauth canary\nreplicaof 10.0.0.1 6379\n"),
    );
    lab.write(
        "sentinel.conf",
        &(lab.read("sentinel.conf") + "sentinel auth-pass m canary\n"),
    );

    let ended = lab.shell(&format!(
        "PATH=${{PATH%%:*}} rebound drill primary.conf replica.conf sentinel.conf {ONE_RUN} \
         --drill planned-failover,split-brain"
    ));
    let text = unwrapped(&ended.stdout);
    assert!(text.contains("lacks access to another"), "{text}");
    assert!(
        text.contains("Risks 1, 2 and 3 fail the command."),
        "{text}"
    );
    assert!(!text.contains("No fix was found"), "{text}");
    assert_eq!(text.matches("No change was tried").count(), 1, "{text}");
}

#[test]
fn a_loss_at_any_restart_is_named_after_the_most_common_one() {
    let (_, report) = table(
        &lab_with_timeouts(5_000, 10_000),
        &format!(
            "sentinel.conf {ONE_RUN} --placement one-host --drill silent-host,quick-restart --no-advice"
        ),
    );

    let drills = &report["risks"][0]["drills"];
    assert_eq!(*drills, serde_json::json!(["quick-restart", "silent-host"]));
}

#[test]
fn a_compose_service_returns_by_hand_unless_it_has_a_restart_policy() {
    let lab = Lab::empty();
    for (policy, expected) in [("", "by hand, 10s"), (", restart: always", "10s")] {
        let compose = format!("services:\n  db: {{image: valkey/valkey{policy}}}\n");
        lab.write("c.yaml", &compose);
        let report = init(&lab, "c.yaml");
        assert_eq!(report["servers"][0]["return_time"]["value"], expected);
    }
}

#[test]
fn the_roles_in_a_cluster_are_assumed_without_its_list_of_nodes() {
    let lab = Lab::empty();
    lab.write("nodes", &cluster_nodes(3));
    let missing_input =
        |inputs| init(&lab, inputs)["servers"][0]["role_source"]["missing_input"].take();

    assert_eq!(missing_input("--mode cluster"), "CLUSTER NODES");
    assert_eq!(missing_input("nodes"), Value::Null);
}

#[test]
fn warnings_name_only_files_and_processes_that_the_deployment_has() {
    let lab = Lab::empty();
    lab.write("conf/node.conf", "cluster-enabled yes\n");
    lab.write(
        "c.yaml",
        "x-node: &node
  image: redis:8
  command: redis-server /conf/node.conf
  volumes: ['state:/data', './conf:/conf']
services: {a: *node, b: *node, c: *node}
volumes: {state: {}}
",
    );

    let text = warnings(&init(&lab, "c.yaml --drill crash"));
    assert!(text.contains("nodes.conf in the volume state"), "{text}");
    assert!(text.contains("--loadmodule"), "{text}");
    assert!(!text.contains("Sentinel"), "{text}");
}

#[test]
fn the_option_of_a_row_continues_below_its_result() {
    let lab = lab_with_timeouts(5_000, 10_000);
    lab.write("empty.conf", "save \"\"\n");
    let ended = lab.shell(
        "rebound drill empty.conf sentinel.conf --seeds 1 --clients 1 --no-advice \
         --placement one-host --drill rolling-restart,silent-host",
    );

    let column = |part| ended.stdout.lines().rev().find_map(|line| line.find(part));
    let mut lines = ended.stdout.lines();
    let continuation = lines.find(|line| line.starts_with(' ') && line.ends_with("boot)"));
    let indent = continuation.map(|line| line.len() - line.trim_start().len());
    assert!(indent.is_some(), "{}", ended.stdout);
    assert_eq!(indent, column("loss if servers"), "{}", ended.stdout);
}
