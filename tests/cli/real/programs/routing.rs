//! The failovers that test a client's routing and timeouts. Each faulty program is tested again with
//! its remedy, and its own counts are the truth.

use serde_json::Value;

use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const MODEL: &str = "--version 9.1";
const ROUTER: &str = "-- python3 -S router.py";
const UNHARMED: &str = "truth: 0 rounds were cut short, and 0 counted twice";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("router.py", include_str!("router.py"));
    let names = include_str!("../../../../docs/examples/on-request/shard-names.yaml");
    lab.write("shard-names.yaml", names);
    lab
}

/// Tests the program with these `habits`, and checks the exit code and the verbose report.
#[track_caller]
fn assert_test(lab: &Lab, options: &str, habits: &str, code: i32, parts: &[&str]) {
    let command = format!("test -v --max-time 0 --duration 5s {options} {ROUTER} {habits}");
    assert_in_order(&output(lab, &command, code), parts);
}

/// Keeps the only saved scenario, which `faulty` must reproduce and `fixed` must not.
#[track_caller]
fn assert_keeps(lab: &Lab, servers: &str, faulty: &str, fixed: &str) {
    // The scenario names its modelled version.
    let servers = if servers == MODEL { "" } else { servers };
    let keep = format!("check --keep rebound-test/*.json {servers} {ROUTER} {faulty}");
    output(lab, &keep, 0);

    let check = format!("rebound check rebound-test {servers} {ROUTER}");
    let same = lab.shell(&format!("{check} {faulty}"));
    assert_eq!(same.code, 0, "{}{}", same.stdout, same.stderr);
    let changed = lab.shell(&format!("{check} {fixed}"));
    assert_eq!(changed.code, 1, "{}{}", changed.stdout, changed.stderr);
}

pub fn check_moved_name(servers: &str) {
    let lab = lab();
    let options = format!("{servers} --mode cluster --failover moved-name");

    let parts = ["FAILED", "reused its connection to `b`"];
    assert_test(&lab, &options, "moved=reuses", 1, &parts);
    assert_keeps(&lab, servers, "moved=reuses", "");
    assert_test(&lab, &options, "", 0, &["1 failover: ok", UNHARMED]);
}

#[test]
#[ignore = "large: tests a cluster twice, keeps the failure and checks it twice"]
fn a_moved_name_traps_a_client_that_keeps_its_connection() {
    check_moved_name(MODEL);
}

#[test]
fn a_name_moves_only_in_a_cluster_that_can_have_host_names() {
    let lab = lab();
    let test = |deployment| format!("{MODEL} {deployment} --failover moved-name");

    let elasticache = test("--mode cluster --platform elasticache");
    assert_test(&lab, &elasticache, "moved=reuses pause=0.9", 1, &["FAILED"]);
    for deployment in ["--mode dns", "--mode cluster --platform azure"] {
        assert_test(&lab, &test(deployment), "", 2, &["cannot have moved-name"]);
    }
}

pub fn check_replica_loss(servers: &str, mode: &str) {
    let lab = lab();
    let options = format!("{servers} --mode {mode} --failover replica-loss");

    let parts = ["FAILED", "waited for the unresponsive"];
    assert_test(&lab, &options, "replica=leaves read=none", 1, &parts);

    let parts = ["FAILED", "read from the replica"];
    assert_test(&lab, &options, "replica=stays read=1", 1, &parts);

    let parts = ["1 failover: ok", "truth: 1 rounds"];
    assert_test(&lab, &options, "replica=leaves read=1", 0, &parts);
}

#[test]
fn a_lost_replica_stops_a_reader_that_does_not_leave_it() {
    for mode in each_in_ci(2, ["sentinel", "cluster"]) {
        check_replica_loss(MODEL, mode);
    }
}

#[test]
#[ignore = "large: shrinks the run of a program, keeps it and checks it twice"]
fn a_lost_replica_can_be_kept_and_shrunk() {
    let lab = lab();
    let faulty = "replica=leaves read=none";
    assert_test(
        &lab,
        &format!("{MODEL} --failover replica-loss"),
        faulty,
        1,
        &[],
    );

    let shrink = format!("rebound shrink rebound-test/*.json {MODEL} -o s.json {ROUTER} {faulty}");
    let ended = lab.shell(&shrink);
    assert!(lab.read("s.json").contains("host_down"), "{}", ended.stderr);

    assert_keeps(&lab, MODEL, faulty, "replica=leaves read=1");
}

#[test]
fn a_named_replica_loss_is_not_tested_without_replica_reads() {
    let lab = lab();
    let named = format!("{MODEL} --failover replica-loss");
    assert_test(
        &lab,
        &named,
        "",
        3,
        &["not tested", "reading from a replica"],
    );
}

#[test]
#[ignore = "large: runs every failover with two programs"]
fn a_program_without_replica_reads_skips_their_loss_unless_it_is_named() {
    let lab = lab();
    let reader = "--program 'reader=python3 -S router.py replica=leaves read=1'";
    let writer = "--program 'writer=python3 -S router.py'";
    let command = format!("test {MODEL} --max-time 0 --duration 5s {writer} {reader}");
    let parts = ["replica-loss skipped ok", "Skipped replica-loss"];
    assert_in_order(&output(&lab, &command, 0), &parts);
}

pub fn check_frozen_sentinel(servers: &str) {
    let lab = lab();
    let options = format!("{servers} --mode sentinel --failover frozen-sentinel");

    // The first Sentinel is of no use to this program, so another one must freeze.
    let parts = ["FAILED", "asked only sentinel/2"];
    assert_test(&lab, &options, "knows=2", 1, &parts);
    assert_keeps(&lab, servers, "knows=2", "first=2");

    let parts = ["FAILED", "sentinel/0"];
    assert_test(&lab, &options, "sentinel=none", 1, &parts);
    assert_test(&lab, &options, "", 0, &["1 failover: ok"]);
}

#[test]
#[ignore = "large: tests three clients, keeps a failure and checks it twice"]
fn a_frozen_sentinel_stops_a_client_that_asks_no_other() {
    check_frozen_sentinel(MODEL);
}

pub fn check_slow_server(servers: &str, mode: &str) {
    let lab = lab();
    let options = format!("{servers} --mode {mode} --failover slow-server");

    let parts = ["FAILED: duplicate-write", "1 counted twice"];
    assert_test(&lab, &options, "read=1 resend=yes", 1, &parts);

    let parts = [
        "times out too early",
        "gave up at least 1 command, after 1s",
        "truth: 2 rounds",
    ];
    assert_test(&lab, &options, "read=1", 0, &parts);

    assert_test(
        &lab,
        &options,
        "read=3 resend=yes",
        0,
        &["1 failover: ok", UNHARMED],
    );
}

#[test]
fn a_stall_harms_only_a_client_with_a_tight_timeout() {
    for mode in each_in_ci(3, ["dns", "sentinel", "cluster"]) {
        check_slow_server(MODEL, mode);
    }
}

#[test]
fn a_program_that_starts_during_a_hand_over_meets_the_loop() {
    let lab = lab();
    let row = |version: &str| -> Value {
        let options = format!("--version {version} --mode standalone --failover slow-hand-over");
        let command = format!("test --max-time 0 --duration 5s {options} {ROUTER}");
        report(&lab, &command)["programs"][0]["failovers"][0].take()
    };

    let fixed = row("9.1");
    assert_eq!(fixed["runs"], 2);
    assert_eq!(fixed["worst"]["bounces"], 0, "{fixed}");

    let affected = row("8.0.0-rc1");
    assert!(
        affected["worst"]["bounces"].as_u64() > Some(0),
        "{affected}"
    );
    let why = "The fault began before the program's first request.";
    assert_in_order(&affected["harms"].to_string(), &["bounce", why]);
}

#[test]
fn a_test_can_request_them_where_the_deployment_allows_it() {
    let lab = lab();
    let run = |deployment: &str, habits: &str, code, parts: &[&str]| {
        let command = format!("test {MODEL} {deployment} --on-request {ROUTER} {habits}");
        assert_in_order(&output(&lab, &command, code), parts);
    };

    run("shard-names.yaml", "request=moved-name", 0, &[UNHARMED]);
    run(
        "shard-names.yaml",
        "request=moved-name moved=reuses",
        1,
        &["the client came back to `b`"],
    );
    run(
        "--mode cluster",
        "request=moved-name",
        1,
        &["share a \"hostname\""],
    );

    run(
        "--mode cluster",
        "request=replica-loss replica=stays",
        1,
        &["read from the replica `b2`"],
    );
    run(
        "--mode cluster",
        "request=replica-loss",
        3,
        &["reading from a replica"],
    );
    run(
        "--mode sentinel",
        "request=frozen-sentinel knows=0",
        1,
        &["asked only sentinel/0"],
    );
    run(
        "--mode sentinel",
        "request=slow-server read=1",
        0,
        &["times out too early"],
    );
}

#[test]
fn a_pair_that_needs_its_only_replica_has_its_refusals_quoted() {
    let lab = lab();
    let options = format!("{MODEL} --mode sentinel --set min-replicas-to-write=1 --failover");

    assert_test(
        &lab,
        &format!("{options} crash --max-outage 5s"),
        "pause=0.9",
        1,
        &["-NOREPLICAS"],
    );
}

#[test]
fn a_plain_test_and_all_leave_out_no_failover() {
    for selection in ["", "--failover all"] {
        // A small shard lists every row, and has only one run.
        let options = format!("{MODEL} --mode sentinel --shard 1/40 --resume s.json {selection}");
        let result = report(&lab(), &format!("test --duration 5s {options} {ROUTER}"));

        assert_eq!(result.get("left_out"), None, "{selection}");
        let rows = result["programs"][0]["failovers"].to_string();
        assert_in_order(&rows, &["planned-failover", "split-brain", "long-outage"]);
    }
}

#[test]
fn an_uncoordinated_sentinel_failover_loses_writes() {
    let options = format!("{MODEL} --mode sentinel --failover planned-failover");
    let command = format!("test --max-time 0 {options} {ROUTER}");
    let row = report(&lab(), &command)["programs"][0]["failovers"][0].take();

    assert!(row["worst"]["lost_writes"].as_u64() > Some(0), "{row}");
}
