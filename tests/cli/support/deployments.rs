//! Scenarios of deployments with mistakes.

use serde_json::{Value, json};

/// Returns a primary that crashes, two replicas and three Sentinels, with `changes` merged in.
pub fn primary_crash(changes: &Value) -> String {
    let mut scenario = json!({
        "name": "s",
        "version": "9.1",
        "config": {"repl-diskless-sync-delay": "0s"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
        "sentinel": {"down_after": "2s"},
        "timeline": [{"at": "2s", "do": {"crash": {"node": "a"}}}],
        "phases": {"faults_until": "5s", "load_until": "12s"},
    });
    merge(&mut scenario, changes);
    without_null_sections(scenario).to_string()
}

/// Removes the sections that a test has turned off with `null`, which would be an error.
pub fn without_null_sections(mut scenario: Value) -> Value {
    let sections = scenario.as_object_mut().expect("an object");
    sections.retain(|_, section| !section.is_null());
    scenario
}

fn merge(target: &mut Value, changes: &Value) {
    if let Some(fields) = changes.as_object()
        && target.is_object()
    {
        for (name, value) in fields {
            merge(&mut target[name], value);
        }
    } else {
        target.clone_from(changes);
    }
}

/// Returns the changes that give the nodes and the Sentinels these `server_config` fields.
pub fn settings(nodes: &Value, sentinels: &Value) -> Value {
    json!({"server_config": nodes, "sentinel": {"server_config": sentinels}})
}

/// Returns the text of a run's `no-primary` finding, or nothing.
pub fn no_primary(report: &Value) -> &str {
    for finding in report["findings"].as_array().unwrap() {
        if finding["check"] == "no-primary" {
            return finding["why"].as_str().unwrap();
        }
    }
    ""
}
