//! `rebound test --on-request`. The assertions of `asks.py` are the independent truth.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::sampling::{each_in_ci, one_in};
use crate::support::program::Lab;

const MODEL: &str = "--version 9.1";

pub(super) fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("asks.py", include_str!("asks.py"));
    lab.write(
        "rebound_valkey.py",
        include_str!("../../../../integrations/python/rebound_valkey/__init__.py"),
    );
    lab
}

pub(super) fn command(options: &str, arguments: &str) -> String {
    format!("test --on-request {options} -- python3 -S asks.py {arguments}")
}

#[track_caller]
fn passed(options: &str, arguments: &str) -> Value {
    let result = report(&lab(), &command(options, arguments));
    assert_eq!(result["verdict"], "clean", "{options}: {result}");
    result
}

fn column(result: &Value, pointer: &str) -> Value {
    let rows = result["failovers"].as_array().unwrap().iter();
    rows.map(|row| row.pointer(pointer).cloned()).collect()
}

#[track_caller]
pub(super) fn assert_prints(options: &str, arguments: &str, code: i32, parts: &[&str]) {
    let command = command(&format!("{MODEL} {options}"), arguments);
    assert_in_order(&output(&lab(), &command, code), parts);
}

pub fn check_every_failover(servers: &str) {
    for (mode, rows) in one_in(
        4,
        [
            ("dns", 24),
            ("standalone", 22),
            ("sentinel", 28),
            ("cluster", 28),
        ],
    ) {
        let result = passed(
            &format!("{servers} --mode {mode} --max-lost-writes 0"),
            "each",
        );
        assert_eq!(column(&result, "/test"), column(&result, "/failover"));
        assert_eq!(result["failovers"].as_array().unwrap().len(), rows);
    }
}

pub fn check_election_time(servers: &str) {
    passed(&format!("{servers} --mode cluster"), "cluster_down");
}

pub fn check_losses(servers: &str) {
    let options = format!("{servers} --set persistence=none");
    let result = passed(
        &options,
        "losses lagging-replica crash lagging-replica reset crash reset restart",
    );
    assert_eq!(result["output"], json!(["2", "0", "4", "0", "1"]));
    assert_eq!(
        column(&result, "/figures/lost_writes"),
        json!([2, 0, 4, 0, 1])
    );
}

#[test]
#[ignore = "slow: ninety failovers"]
fn every_failover_can_be_repeated_in_every_mode() {
    check_every_failover(MODEL);
}

#[test]
fn a_second_crash_strikes_the_new_primary() {
    let result = passed(&format!("{MODEL} --mode sentinel"), "each crash");
    let faults = column(&result, "/remarks/0/why").to_string();
    assert_in_order(&faults, &["on `old`", "on `new`"]);
    assert_eq!(column(&result, "/result"), json!(["ok", "ok"]));
}

#[test]
fn each_lost_write_counts_for_the_failover_that_lost_it() {
    check_losses(MODEL);
}

#[test]
fn an_armed_failover_meets_its_request_at_each_stage() {
    let result = passed(MODEL, "stages");
    // The next test repeats the request whose reply was lost, but that is no resend.
    assert_eq!(column(&result, "/figures/duplicates"), json!([0, 0, 0]));
    assert_eq!(
        column(&result, "/failover"),
        json!(["crash", "lost-reply", "crash"])
    );
}

#[test]
fn parallel_tests_get_their_own_names_and_cannot_overlap() {
    let both = "parallel 'a:TEST first' 'b:TEST second'";
    let overlapping = passed(
        MODEL,
        &format!(
            "{both} data 'b:FAILOVER crash' 'a:FAILOVER planned' a:RESET b:WAIT-RECOVERED b:RESET"
        ),
    );
    let refusal = r#"-ERR the test \"first\" overlaps the failovers of \"second\""#;
    assert_in_order(&overlapping["output"].to_string(), &[refusal, refusal]);
    assert_eq!(column(&overlapping, "/test"), json!(["second"]));

    let in_turn = passed(
        MODEL,
        &format!(
            "{both} 'a:FAILOVER crash' a:WAIT-RECOVERED data a:RESET 'b:FAILOVER planned' b:WAIT-RECOVERED data"
        ),
    );
    assert_eq!(column(&in_turn, "/test"), json!(["first", "second"]));
}

#[test]
fn a_command_after_quit_is_not_executed() {
    let result = passed(MODEL, "after_quit");
    assert_eq!(column(&result, "/failover"), json!(["crash"]));
}

#[test]
fn a_refusal_says_what_is_expected() {
    let lines = "inline 'FAILOVER crush' 'FAILOVER retired-node' 'FAILOVER lost-reply AFTER GET' 'FAILOVER crash BEFORE' '*x'";
    assert_prints(
        "",
        lines,
        3,
        &[
            "expected planned, slow-hand-over, crash",
            "needs a cluster: expected planned",
            "expected DURING",
            "expected FAILOVER NAME [KEY]",
            "-ERR invalid multibulk",
            "not tested",
        ],
    );
}

#[test]
fn a_failover_that_never_fires_fails_even_if_the_error_is_ignored() {
    let arm = "inline 'FAILOVER crash AFTER SET'";
    assert_prints("", arm, 1, &["FAILED", "no request has matched"]);
    assert_prints(
        "",
        &format!("{arm} RESET"),
        1,
        &["-ERR crash was armed", "FAILED"],
    );
}

#[test]
fn servers_that_do_not_recover_are_an_error_and_no_pass() {
    let lines = "inline 'FAILOVER crash' WAIT-RECOVERED";
    let cases = [
        (
            "--mode sentinel --set replica-priority=0",
            "no replica was promoted",
        ),
        ("--set min-replicas-to-write=1", "no client can write"),
    ];
    for (options, why) in each_in_ci(2, cases) {
        assert_prints(
            options,
            lines,
            3,
            &["-ERR the servers did not recover", why, "not tested"],
        );
    }
}

#[test]
fn a_test_that_only_waits_has_the_outage_of_the_servers() {
    assert_prints(
        "--max-outage 1s",
        "inline 'data GET a' 'FAILOVER crash' WAIT-RECOVERED",
        1,
        &["crash 2.0s", "the limit is 1s"],
    );
}

#[test]
fn an_outage_that_needs_the_end_of_the_fault_meets_no_limit() {
    assert_prints(
        "--mode standalone --max-outage 1m",
        "reads frozen-primary 0",
        3,
        &[">4.0s", "only after the fault did"],
    );
}

#[test]
fn a_failover_that_misses_the_test_is_not_tested() {
    let cases = [
        (
            "'data GET a' 'FAILOVER planned' 'data GET b' 'data DBSIZE'",
            "only other shards",
        ),
        (
            "'FAILOVER planned c' WAIT-RECOVERED 'data GET a'",
            "only other shards",
        ),
        (
            "'FAILOVER lagging-replica a' 'data GET a' RESET",
            "before the failover affected it",
        ),
        (
            "'FAILOVER lagging-replica a' 'data LPOP a' RESET",
            "before the failover affected it",
        ),
        (
            "'data INCR a' 'FAILOVER slot-migration d' WAIT-RECOVERED 'data GET b'",
            "old owner",
        ),
        (
            "'FAILOVER crash AFTER INCR' 'data INCR a'",
            "before the failover affected it",
        ),
    ];
    for (lines, why) in each_in_ci(4, cases) {
        assert_prints(
            "--mode cluster",
            &format!("inline {lines}"),
            3,
            &["not tested", why],
        );
    }
}

#[test]
fn an_invalid_request_does_not_meet_the_failover() {
    let lines = "inline 'FAILOVER lagging-replica a' 'data MGET a b' RESET";
    assert_prints("--mode cluster", lines, 3, &["not tested", "CROSSSLOT"]);
    assert_prints("", "aborts_transaction", 3, &["needs no failover"]);
}

#[test]
fn only_the_body_of_a_test_meets_the_failover() {
    let cases = [
        ("'FAILOVER crash' WAIT-RECOVERED TEARDOWN", 0, "ok"),
        ("'FAILOVER crash' TEARDOWN WAIT-RECOVERED", 3, "not tested"),
        (
            "'FAILOVER crash AFTER INCR' TEARDOWN",
            1,
            "no request has matched",
        ),
    ];
    for (lines, code, text) in each_in_ci(2, cases) {
        assert_prints(
            "",
            &format!("inline 'data GET a' {lines} 'data INCR a'"),
            code,
            &[text],
        );
    }
}

#[test]
fn a_clean_up_does_not_end_an_outage() {
    let texts = [">0.3s", "ends before it recovers"];
    assert_prints("--max-outage 5s", "recovers_only_in_teardown", 0, &texts);
}

#[test]
fn a_client_that_stays_with_the_dead_primary_meets_no_limit() {
    assert_prints(
        "--max-outage 5s",
        "never_reconnects",
        1,
        &["the limit is 5s"],
    );
    assert_prints(
        "--max-outage 5s",
        "deaf_subscriber",
        1,
        &["missed 2 of 2 messages"],
    );
}

#[test]
fn a_client_that_never_follows_the_failover_does_not_pass() {
    let cases = [
        ("writes_to_old_primary", 1, "the limit is 5s"),
        ("dials_old_primary", 3, "dialled only the old primary"),
        ("writes_to_replica", 3, "before the failover affected"),
        ("subscribes_at_replica", 3, "before the failover affected"),
    ];
    for (program, code, text) in each_in_ci(2, cases) {
        assert_prints("--max-outage 5s", program, code, &[text]);
    }
}

#[test]
fn a_test_of_the_outage_itself_need_not_wait() {
    passed(MODEL, "refused");
}

#[test]
fn no_write_of_a_test_arrives_after_its_reset() {
    passed(&format!("{MODEL} --mode standalone"), "late_write");
}

#[test]
fn harm_after_a_reset_counts_for_the_latest_failover() {
    assert_prints(
        "--max-outage 5s",
        "kept_connection",
        1,
        &["planned 10.0s", "the limit is 5s"],
    );
}

#[test]
fn a_seed_reproduces_the_run_and_names_stay_text() {
    let (lab, options) = (
        lab(),
        format!("{MODEL} --seed 5 --html p.html --junit j.xml"),
    );
    let result = report(
        &lab,
        &command(
            &options,
            "inline 'TEST <b>' 'FAILOVER crash' 'FAILED wrong' RESET",
        ),
    );
    assert_eq!(result["verdict"], "flagged");
    for file in ["p.html", "j.xml"] {
        assert_in_order(&lab.read(file), &["&lt;b&gt;", "The test failed: wrong"]);
    }
    let replay = result["replay"].as_str().unwrap();
    assert_in_order(
        &lab.shell(replay).stdout,
        &["FAILOVER crash", "REPLICAOF", "FLUSHALL"],
    );
    assert_eq!(
        report(&lab, &replay.replace("rebound replay", "run"))["trace_hash"],
        result["trace_hash"]
    );
}

#[test]
fn only_a_run_on_request_has_the_address() {
    assert_in_order(
        &output(&lab(), &format!("test {MODEL} -- python3 -S asks.py"), 2),
        &["KeyError: 'REBOUND_CONTROL'"],
    );
}
