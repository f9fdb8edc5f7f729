//! The phases of a program's outage, compared with the program's own counts.

use serde_json::{Value, json};

use super::{assert_in_order, lab_with, output, report};
use crate::support::explanations::input;

const RUN: &str = "s.json -- python3 -S stubborn.py";

/// Promotes `b` and applies `action`. Returns the phase that covers nine tenths of the outage.
fn main_phase(action: &Value) -> String {
    let lab = lab_with(json!([
        {"at": "510ms", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
        {"at": "520ms", "do": action},
    ]));
    lab.write("stubborn.py", include_str!("stubborn.py"));
    let run = report(&lab, &format!("run {RUN}"));
    let mut outages = run["outages"].as_array().unwrap().iter();
    let outage = outages.find(|outage| outage["group"] == "app").unwrap();
    let length = |phase: &Value| phase["length_ns"].as_u64().unwrap();
    let mut phases = outage["phases"].as_array().unwrap().iter();
    let total: u64 = phases.clone().map(length).sum();
    let main = phases.find(|phase| length(phase) > total / 10 * 9);
    main.unwrap_or_else(|| panic!("{outage}"))["why"].to_string()
}

#[test]
fn the_time_between_rejected_writes_is_charged_to_the_rejection() {
    let demote = json!({"command": {"node": "a", "run": ["REPLICAOF b 6379"]}});
    let why = main_phase(&demote);
    let expected = "app kept writing to `a`, which answered READONLY";
    assert!(why.contains(expected), "{why}");
    assert!(!why.contains("times"), "{why}");
}

#[test]
fn the_time_between_refused_connections_is_charged_to_the_refusal() {
    let why = main_phase(&json!({"crash": {"node": "a"}}));
    let expected = "app kept connecting to `a`, which refused the connection";
    assert!(why.contains(expected), "{why}");
}

#[test]
fn redirects_to_a_dead_node_are_not_called_correct() {
    let lab = lab_with(json!([]));
    lab.write("app.py", include_str!("redirected.py"));
    let run = report(
        &lab,
        "run cluster-primary-crash -- python3 -S app.py {b}key 90",
    );
    let causes = run["causes"]["bounce"].as_object().unwrap();
    assert_eq!(Vec::from_iter(causes.keys()), ["dead-target"]);
}

#[test]
fn a_redirect_that_is_not_followed_keeps_its_name() {
    let lab = lab_with(json!([]));
    lab.write("app.py", include_str!("redirected.py"));
    let arguments = format!("{} -- python3 -S app.py {{foo}}# 55", input("scale-out"));
    let log = lab
        .shell(&format!("rebound replay --kind log {arguments}"))
        .stdout;
    let count = log
        .split_once("asks=")
        .expect(&log)
        .1
        .lines()
        .next()
        .unwrap();
    let text = output(&lab, &format!("run {arguments}"), 1);
    assert_in_order(&text, &[&format!("failed (ASK {count})")]);
}
