//! Counts the bounces of a run from its redirects.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::support::program::Lab;

/// The options with which `replay` prints every redirect.
pub const EVERY_REDIRECT: &str = "--all --kind command --format json";

pub fn listed(run: &Value) -> &[Value] {
    run["bounced_clients"].as_array().expect("a list")
}

/// Returns the entry of each client that has followed several redirects for one command.
fn count_bounces(events: &str) -> BTreeMap<String, Value> {
    let mut redirects: BTreeMap<String, BTreeMap<u64, Vec<u64>>> = BTreeMap::new();
    for line in events
        .lines()
        .filter(|line| line.contains(r#""words":"follows "#))
    {
        let event: Value = serde_json::from_str(line).unwrap();
        let client = event["who"].as_str().unwrap().to_owned();
        let command = event["command"].as_u64().unwrap();
        let times = redirects
            .entry(client)
            .or_default()
            .entry(command)
            .or_default();
        times.push(event["at_ns"].as_u64().unwrap());
    }

    let mut entries = BTreeMap::new();
    for (client, mut chains) in redirects {
        chains.retain(|_, times| times.len() > 1);
        if chains.is_empty() {
            continue;
        }
        let entry = json!({
            "client": client,
            "commands": chains.len(),
            "max_chain": chains.values().map(Vec::len).max(),
            "since_ns": chains.values().flatten().min(),
            "until_ns": chains.values().flatten().max(),
        });
        entries.insert(client, entry);
    }
    entries
}

/// Compares the list of `run` with its `events`, and returns the number of bounced clients.
pub fn assert_agrees_with_events(run: &Value, events: &str) -> usize {
    let mut clients = listed(run).to_vec();
    clients.sort_by_key(|entry| entry["client"].as_str().map(str::to_owned));
    let counted: Vec<Value> = count_bounces(events).into_values().collect();

    assert_eq!(clients, counted, "seed {}", run["seed"]);
    assert_eq!(run["clients"]["flagged"], clients.len());
    clients.len()
}

/// Runs and replays `arguments`, compares the two, and returns the number of bounced clients.
pub fn assert_agrees_with_replay(lab: &Lab, arguments: &str) -> usize {
    let run = lab.shell(&format!(
        "rebound run --no-advice --format json {arguments}"
    ));
    let run = serde_json::from_str(&run.stdout).expect(&run.stderr);
    let events = lab.shell(&format!("rebound replay {EVERY_REDIRECT} {arguments}"));
    assert_agrees_with_events(&run, &events.stdout)
}
