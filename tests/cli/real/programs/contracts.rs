//! The moments that `rebound test` tries, and the contract that a user states for time and keys.

use serde_json::json;

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s --extra-runs 0";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("app.py", include_str!("contracts.py"));
    lab
}

#[track_caller]
fn test(lab: &Lab, options: &str, habit: &str, code: i32) -> String {
    let command = format!("{TEST} {options} -- python3 -S app.py {habit}");
    output(lab, &command, code)
}

#[test]
fn a_crash_before_the_reply_finds_a_retry_with_a_new_id() {
    let lab = Lab::empty();
    let client = include_str!("../../../ground_truth/retries_client.py");
    lab.write("shop.py", client);
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    let command = |variant| {
        format!(
            "{TEST} --failover crash -- python3 -S shop.py new-id {variant} 0.5 resends cart order read"
        )
    };

    let failed = output(&lab, &command("wrong"), 1);
    assert_in_order(
        &failed,
        &["before the reply to SET {b}order:*", "confirmed"],
    );

    let passed = output(&lab, &command("right"), 0);
    assert_in_order(
        &passed,
        &[
            "The primary failed before and after it executed SET {b}cart:*, SET {b}order:*:*",
            "Not tested: a failure of the primary before it executed GET {b}price.",
        ],
    );
}

#[test]
fn the_limit_for_time_excuses_a_slow_recovery_but_not_an_endless_wait() {
    let lab = lab();
    let slow = test(&lab, "--failover restart", "rests", 1);
    assert_in_order(&slow, &["stuck-client", "state that: --max-outage 40s"]);
    assert!(!slow.contains("never recovered"), "{slow}");
    test(&lab, "--failover restart --max-outage 40s", "rests", 0);
    test(&lab, "--failover restart --max-outage 25s", "rests", 1);

    let options = "--failover silent-host --max-outage 40s";
    let accepted = format!("{options} --accept silent-host:stuck-client,silent-host:max-outage");
    let endless = test(&lab, &accepted, "hangs", 1);
    assert_in_order(&endless, &["--accept silent-host:no-recovery"]);
}

#[test]
fn the_limit_for_time_does_not_count_an_imposed_outage() {
    let lab = lab();
    test(&lab, "--failover long-outage --max-outage 5s", "plain", 0);
}

#[test]
fn a_statement_accepts_only_its_own_keys() {
    let lab = lab();
    let options = "--failover lost-reply --accept 'duplicate-write:stats:v2:*'";
    let text = test(&lab, options, "pushes", 1);
    assert_in_order(&text, &["state that: --accept duplicate-write:orders"]);

    let both = format!("{options},duplicate-write:orders");
    assert_in_order(&test(&lab, &both, "pushes", 0), &["1 accepted"]);
}

#[test]
fn many_disposable_writes_do_not_hide_a_lost_order() {
    let lab = lab();
    let options = "--failover lagging-replica --max-lost-writes 0 --accept 'lost-write:cache:*'";
    test(&lab, options, "caches", 1);
    test(
        &lab,
        &format!("{options},'lost-write:order:*'"),
        "caches",
        0,
    );
}

#[test]
fn more_traffic_in_the_same_loss_is_no_regression() {
    let lab = lab();
    let options = "--failover lagging-replica";
    test(
        &lab,
        &format!("{options} --json --out base.json"),
        "plain",
        0,
    );
    test(&lab, &format!("{options} --since base.json"), "caches", 0);
}

#[test]
fn a_repeated_cache_fill_is_a_note() {
    let text = test(&lab(), "--failover lost-reply", "fills", 0);
    assert_in_order(&text, &["answered nil instead of +OK"]);
}

#[test]
fn two_equal_calls_are_no_certain_duplicate() {
    let lab = lab();
    let text = test(&lab, "--failover lost-reply", "counts-twice", 3);
    assert_in_order(&text, &["a resend or a second call"]);

    let on_request = |options: &str, code| {
        let command = format!("test --version 9.1 --on-request {options}");
        output(
            &lab,
            &format!("{command} -- python3 -S app.py counts-twice"),
            code,
        )
    };
    assert_in_order(&on_request("", 3), &["--accept 'duplicate-write:rate:*'"]);
    on_request("--accept 'duplicate-write:rate:*'", 0);
    on_request("--accept 'duplicate-write:other'", 3);
    on_request("--accept lost-reply", 2);
}

#[test]
fn a_test_that_the_fault_has_hit_may_end_before_the_recovery() {
    let command = "test --version 9.1 --on-request --max-outage 10s";
    output(
        &lab(),
        &format!("{command} -- python3 -S app.py fails-open"),
        0,
    );
}

#[test]
fn a_pattern_without_a_match_lists_the_requests_that_came() {
    let command = "test --version 9.1 --on-request -- python3 -S app.py mistypes";
    let text = output(&lab(), command, 1);
    assert_in_order(&text, &["these came: INCRBY stock:tea"]);
}

#[test]
fn a_lasting_change_is_a_harm_whose_details_need_no_run() {
    let lab = lab();
    let plain = test(&lab, "--failover planned", "plain", 0);
    assert!(!plain.contains("keeps"), "{plain}");

    let text = test(&lab, "--failover planned", "redials", 0);
    assert_in_order(&text, &["keeps opening connections"]);

    lab.write("app.py", "raise SystemExit(1)");
    let (_, rest) = text.split_once("Details: rebound ").unwrap();
    let command = rest.split_inclusive(".json").next().unwrap();
    assert_in_order(
        &output(&lab, command, 0),
        &["new connections in its last 5s", "wrote reports/out/"],
    );
}

#[test]
fn a_loop_without_a_fault_is_a_result_that_nothing_accepts() {
    let lab = lab();
    let text = test(&lab, "--mode cluster", "loops", 1);
    assert_in_order(
        &text,
        &["no-fault: bounce", "-MOVED", "No failover was run"],
    );
    assert!(!text.contains("needs a cluster client"), "{text}");
    test(&lab, "--mode cluster --accept no-fault", "loops", 3);
}

#[test]
fn the_further_runs_try_new_error_paths_of_writes_first() {
    let command = "test --version 9.1 --duration 5s --failover crash,silent-host,partition \
                   --extra-runs 1 -- python3 -S app.py fills";
    let result = report(&lab(), command);
    let rows = result["programs"][0]["failovers"]
        .as_array()
        .unwrap()
        .iter();
    let runs: Vec<_> = rows.map(|row| [&row["runs"], &row["placements"]]).collect();
    assert_eq!(json!(runs), json!([[2, 3], [2, 3], [1, 3]]));
}
