//! `test` and `test --on-request` judge one client alike.

use std::collections::BTreeSet;

use rebound_engine::Duration;
use rebound_trial::catalogue::{FailoverKind, TrialCommand};
use serde_json::Value;

use super::{assert_in_order, output, report};
use crate::sampling::one_in;
use crate::support::program::Lab;

const FOLLOWER: &str = "-- python3 -S follower.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("follower.py", include_str!("follower.py"));
    lab
}

/// Returns the rows of `test` and of `--on-request`, whose failover meets the same request.
fn rows(lab: &Lab, options: &str, failover: &str) -> (Value, Value) {
    let stage = match failover {
        "crash" => "AFTER",
        "lost-reply" | "closed-connection" => "DURING",
        _ => "BEFORE",
    };

    let command = format!("test {options} --max-time 0 --failover {failover} {FOLLOWER}");
    let placed = report(lab, &command)["programs"][0]["failovers"][0].take();

    // Some counts grow for as long as the program runs. It starts after one second.
    let load_until = placed["scenario"]["phases"]["load_until"].clone();
    let end = serde_json::from_value::<Duration>(load_until)
        .unwrap()
        .as_nanos()
        / 1_000_000_000
        - 1;

    let command = format!("test {options} --on-request {FOLLOWER} {failover} {stage} 1 {end}");
    (placed, report(lab, &command)["failovers"][0].take())
}

/// Asserts that both commands report the same harm, and returns the row of `--on-request`.
#[track_caller]
fn same_harm(lab: &Lab, options: &str, failover: &str) -> Value {
    let (placed, requested) = rows(lab, options, failover);
    let context = format!("{options} {failover}: {} and {requested}", placed["worst"]);

    // The runs differ in their random delays, which can move a figure by one timeout or election.
    for (figure, tolerance) in [
        ("outage_ns", 1_200_000_000),
        ("lost_writes", 2),
        ("duplicates", 0),
        ("bounces", 2),
    ] {
        let expected = placed["worst"][figure].as_u64();
        let found = requested["figures"][figure].as_u64();
        let difference = expected.unwrap_or(0).abs_diff(found.unwrap_or(0));
        assert_eq!(expected.is_some(), found.is_some(), "{figure} of {context}");
        assert!(difference <= tolerance, "{figure} of {context}");
    }

    assert_eq!(requested["result"], placed["result"], "{context}");

    let list = |row: &Value, field: &str| row[field].as_array().cloned().unwrap_or_default();
    let mut expected = BTreeSet::new();
    for harm in list(&placed, "harms") {
        expected.extend(harm["summary"].as_str().map(str::to_owned));
    }
    for failure in list(&placed, "failures") {
        let checks = list(&requested, "checks");
        assert!(checks.contains(&failure["check"]), "{context}");
    }

    // The other phrases quote figures, which were compared above.
    let without_figure = [
        "not checked",
        "commands bounce",
        "does not follow",
        "connection storm",
        "times out too early",
    ];
    let has_no_figure = |harm: &str| without_figure.iter().any(|start| harm.starts_with(start));
    let found: BTreeSet<String> = list(&requested, "harms")
        .iter()
        .map(|harm| harm.as_str().unwrap().to_owned())
        .filter(|harm| harm.contains(": ") || has_no_figure(harm))
        .collect();
    assert_eq!(found, expected, "{context}");

    requested
}

/// Compares the commands in every `step`th failover. A scenario's own timeline cannot be requested,
/// and `routing` tests the failovers that need host names or replica reads.
pub fn check_every_failover(servers: &str, step: usize) {
    let lab = lab();
    let left_out = [FailoverKind::MovedName, FailoverKind::ReplicaLoss];
    let all = FailoverKind::all_of(TrialCommand::Test)
        .filter(|kind| kind.properties().is_on_request && !left_out.contains(kind));

    for failover in one_in(step, all.map(FailoverKind::name)) {
        let mode = match failover {
            "slot-migration" | "retired-node" | "split-brain" => "cluster",
            "silent-host-and-sentinel" | "frozen-sentinel" | "planned-failover" => "sentinel",
            "planned-readonly" => "dns --platform memorystore",
            _ => "dns",
        };
        same_harm(&lab, &format!("{servers} --mode {mode}"), failover);
    }
}

#[test]
#[ignore = "large: runs every failover with both commands"]
fn every_failover_has_the_same_harm_on_request() {
    check_every_failover("--version 9.1", 1);
}

#[test]
fn a_redirect_loop_is_harm_on_request() {
    let row = same_harm(
        &lab(),
        "--mode standalone --version 8.0.0-rc1",
        "slow-hand-over",
    );

    assert_eq!(row["result"], "harm");
    assert_in_order(&row["harms"].to_string(), &["servers: bounce"]);
}

#[test]
fn a_check_that_is_off_is_not_ok_on_request() {
    let lab = lab();
    lab.write(
        "s.yaml",
        "name: s\nnodes: [{name: a}]\nchecks: {lost-write: {enabled: false}}\n",
    );
    let row = same_harm(&lab, "s.yaml --version 9.1", "lost-reply");

    assert_eq!(row["harms"][0], "not checked for lost-write");
}

#[test]
fn a_loss_of_old_data_is_named_on_request() {
    let lab = lab();
    lab.write(
        "s.yaml",
        "name: s\nnodes: [{name: a}]\nconfig: {persistence: none}\n",
    );

    for (seconds, is_old) in [(1, false), (5, true)] {
        let command =
            format!("test s.yaml --version 9.1 --on-request {FOLLOWER} crash AFTER {seconds} 15");
        let row = report(&lab, &command)["failovers"][0].take();

        assert_eq!(row["figures"]["lost_writes"], seconds * 10 + 1);
        assert_eq!(row["figures"]["loses_old_data"] == true, is_old);
    }
}

#[test]
fn a_relapse_in_the_longer_run_is_not_taken_for_the_first_outage() {
    let command = format!("test --version 9.1 --max-time 0 --failover planned {FOLLOWER} relapses");
    let row = report(&lab(), &command)["programs"][0]["failovers"][0].take();

    assert_eq!(row["result"], "failed");
    assert_eq!(row["worst"]["write_outage"], "never-ends");
    assert_eq!(
        row["failures"][0]["diagnosis"].get("followed_ns"),
        Some(&Value::Null)
    );
}

/// The model has no expiry, so this needs real servers.
pub fn check_pause_for_a_lock(servers: &str) {
    let command = format!("test {servers} --max-time 0 --failover crash");
    let pause = ["sends no RPUSH reports for 30"];

    assert_in_order(
        &output(&lab(), &format!("{command} {FOLLOWER} locks"), 0),
        &pause,
    );

    let limited = format!("{command} --max-outage 10s {FOLLOWER} locks");
    assert_in_order(&output(&lab(), &limited, 3), &pause);
}

pub fn check_resent_lock(servers: &str) {
    let command = format!("test {servers} --failover lost-reply {FOLLOWER}");

    let waits = output(&lab(), &format!("{command} waits"), 0);
    assert_in_order(&waits, &["sends no DEL lock for 5"]);

    let skips = output(&lab(), &format!("{command} skips"), 1);
    assert_in_order(&skips, &["FAILED: duplicate-write, SET lock"]);
}
