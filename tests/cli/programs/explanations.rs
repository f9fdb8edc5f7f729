//! The phases of a program's outage, compared with the program's own counts.

use serde_json::{Value, json};

use super::{lab_with, report};

const RUN: &str = "s.json -- python3 -S stubborn.py";

/// Promotes `b` and applies `action`. Returns the phase that covers nine tenths of the outage, and
/// the number of times that the program saw `failure`.
fn main_phase(action: &Value, failure: &str) -> (String, String) {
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
    let why = main.unwrap_or_else(|| panic!("{outage}"))["why"].to_string();
    let log = lab
        .shell(&format!("rebound replay --kind log {RUN}"))
        .stdout;
    let (_, rest) = log.split_once(&format!("{failure}=")).expect(&log);
    (why, rest.lines().next().unwrap().to_owned())
}

#[test]
fn the_time_between_rejected_writes_is_charged_to_the_rejection() {
    let demote = json!({"command": {"node": "a", "run": ["REPLICAOF b 6379"]}});
    let (why, count) = main_phase(&demote, "READONLY");
    let expected = format!("app kept writing to a, which answered READONLY {count} times");
    assert!(why.contains(&expected), "{why}, {count}");
}

#[test]
fn refused_connections_are_counted() {
    let (why, count) = main_phase(&json!({"crash": {"node": "a"}}), "ConnectionRefusedError");
    let expected = format!("app kept connecting to a, which refused the connection {count} times");
    assert!(why.contains(&expected), "{why}, {count}");
}
