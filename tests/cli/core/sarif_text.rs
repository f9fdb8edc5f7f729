//! The text of a scenario stays text in SARIF, and its results upload without warnings.

use serde_json::{Value, json};

use crate::support::program::Lab;
use crate::support::validators::{sarif, sarif_messages};

/// Checks a scenario, and returns the results of the log and its messages as a viewer shows them.
fn check(file: &str, scenario: &str) -> (Vec<Value>, Vec<String>) {
    let lab = Lab::empty();
    lab.write(file, scenario);
    lab.run(&[
        "check",
        file,
        "--seeds-per-scenario",
        "1",
        "--sarif",
        "r.sarif",
    ]);

    let text = lab.read("r.sarif");
    let log: Value = serde_json::from_str(&text).unwrap();
    (sarif(&text), sarif_messages(&log))
}

#[test]
fn the_braces_of_an_error_are_no_placeholder() {
    let (_, messages) = check("s.yaml", "name: s\nnodes: [{name: a}]\ncluster: null\n");
    let has_braces = |message: &String| message.contains("s.yaml") && message.contains("{}");
    assert!(messages.iter().any(has_braces), "{messages:?}");
}

#[test]
fn a_files_name_is_text_in_a_result_and_in_a_notification() {
    const FILE: &str = "[a](1){0}.json";
    let mut scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}],
        "clients": [{"name": "app"}],
        "timeline": [{"at": "1s", "do": {"crash": {"node": "a"}}}],
    });
    let (_, messages) = check(FILE, &scenario.to_string());
    let skipped = format!("skipped {FILE}");
    assert!(messages.iter().any(|text| text.starts_with(&skipped)));

    scenario["expect"] = json!([{"verdict": "clean"}]);
    let (results, messages) = check(FILE, &scenario.to_string());
    let replay = |text: &String| text.contains("rebound replay") && text.contains(FILE);
    assert!(messages.iter().any(replay), "{messages:?}");

    // GitHub's uploader warns of each value of its own key that it has not computed.
    let fingerprints = results[0]["partialFingerprints"].as_object().unwrap();
    assert_eq!(fingerprints.keys().collect::<Vec<_>>(), ["rebound/v1"]);
}
