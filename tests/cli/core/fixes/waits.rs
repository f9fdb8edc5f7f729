//! The fix that waits between a failover and the stop of the old primary.

use serde_json::{Value, json};

use super::json_of;
use crate::support::program::Lab;

/// Writes `s.yaml`, whose clients each send a command every `think`, and which ends with `steps`.
fn drain(think: &str, steps: &str) -> Lab {
    let lab = Lab::empty();
    let scenario = format!(
        r#"
name: drain
version: "9.1"
cluster: {{}}
nodes: [{{name: a}}, {{name: b}}, {{name: c}}, {{name: a2, replica_of: a}}]
clients:
  - name: app
    count: 4
    library: valkey-go-cluster
    workload: {{pace: {{closed: {{workers: 1, think: {think}}}}}}}
phases: {{faults_until: 14s, load_until: 15s}}
timeline:
  - {{at: 2s, do: {{command: {{node: a2, run: [CLUSTER FAILOVER]}}}}}}
{steps}
"#
    );
    lab.write("s.yaml", &scenario);
    lab
}

/// Returns the edits of a fix that has removed the harm from all its seeds.
fn edits(lab: &Lab) -> Value {
    let mut fix = json_of(lab, "sweep s.yaml --seeds 0..4")["fix"].take();
    assert_eq!(fix["status"], "confirmed", "{fix}");
    assert_eq!(fix["reruns"]["harmed_after"], 0, "{fix}");
    let description = fix["change"]["description"].as_str().unwrap();
    assert!(
        description.contains("before stopping the old primary"),
        "{fix}"
    );
    fix["change"]["timeline"].take()
}

fn seconds(duration: &Value) -> f64 {
    let text = duration.as_str().unwrap();
    match text.strip_suffix("ms") {
        Some(millis) => millis.parse::<f64>().unwrap() / 1e3,
        None => text.trim_end_matches('s').parse().unwrap(),
    }
}

#[test]
#[ignore = "large: searches for the wait of two workloads"]
fn slower_clients_need_a_longer_wait_after_the_promotion() {
    let stop = "  - {then: true, wait_for: {node: a2, is: primary}, do: {terminate: {node: a}}}";
    let wait_of = |think| {
        let edits = edits(&drain(think, stop));
        let steps = &edits[0]["steps"];
        assert_eq!(steps[0]["wait_for"], json!({"node": "a2", "is": "primary"}));
        assert_eq!(steps[1]["do"]["terminate"]["node"], "a");
        seconds(&steps[1]["after"])
    };
    assert!(wait_of("30ms") < wait_of("200ms"));
}

#[test]
fn later_steps_keep_their_distance_from_a_delayed_stop() {
    let steps = "  - {at: 2.1s, do: {command: {node: a, run: [SHUTDOWN NOW]}}}
  - {at: 2.6s, do: {restart: {node: a}}}";
    let edits = edits(&drain("100ms", steps));
    let stop = seconds(&edits[0]["steps"][0]["at"]);
    let restart = seconds(&edits[1]["steps"][0]["at"]);
    assert!(stop > 2.5 && (restart - stop - 0.5).abs() < 1e-6, "{edits}");
}
