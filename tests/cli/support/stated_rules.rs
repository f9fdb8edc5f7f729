//! Scenarios with a stated rule for the hand-over.

use serde_json::{Value, json};

use crate::support::program::Lab;

pub const CIRCLE: &str = "hand-over: forward; target: forward";

/// Returns a folder with `pair.json`, whose hand-over takes 160 ms, with the promotion after 140 ms.
/// Its clients arrive all the while, because earlier writers are paused before the hand-over.
pub fn pair(fields: Value) -> Lab {
    let mut scenario = json!({
        "name": "pair",
        "version": "9.1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "network": {"paths": [{"from": "nodes", "to": "nodes", "latency": "20ms"}]},
        "clients": [{
            "name": "app", "count": 60, "start": "old", "library": "warm",
            "arrive": {"from": "900ms", "to": "2200ms"},
            "workload": {
                "mix": {"get": 1, "set": 1}, "commands": 3,
                "pace": {"closed": {"workers": 1, "think": "10ms"}},
            },
        }],
        "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}}}],
        "phases": {"faults_until": "2s", "load_until": "3s"},
    });
    for (name, value) in fields.as_object().expect("an object") {
        scenario[name] = value.clone();
    }
    let lab = Lab::empty();
    lab.write("pair.json", &scenario.to_string());
    lab
}

/// Runs a command on `pair.json` with these overrides.
pub fn report(lab: &Lab, command: &str, overrides: &[&str]) -> Value {
    let mut arguments: Vec<&str> = command.split(' ').collect();
    arguments.push("pair.json");
    arguments.extend(overrides.iter().flat_map(|text| ["--set", text]));
    lab.json(&arguments).1
}

pub fn run(lab: &Lab, overrides: &[&str]) -> Value {
    report(lab, "run --no-advice", overrides)
}

pub fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the exit code and the words of a command line.
pub fn rebound(lab: &Lab, arguments: &str) -> (i32, String) {
    let ended = lab.shell(&format!("rebound {arguments}"));
    (ended.code, words(&(ended.stdout + &ended.stderr)))
}
