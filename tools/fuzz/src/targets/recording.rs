//! The `recording` target: parses recordings of real servers and compares them with the model.

use rebound_fidelity::recording::{RecordedEvent, RecordingFileLine};
use rebound_fidelity::{agreement_table, cluster, compare_recording, parse, sentinels};
use rebound_sim::valkey::Behaviour;

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "recording",
    body,
    is_valid: |text| parse(text).is_ok(),
    files: &[
        ("tools/fidelity/tests/recordings/8.0.1", "", ".jsonl.gz"),
        ("tools/fidelity/tests/recordings/9.1.2", "S6", ".jsonl.gz"),
    ],
    generate: Vec::new,
    cases: 120,
    memory: (100 * MB, 2_000),
};

fn body(text: &str) {
    let lines = match parse(text) {
        Err(error) => return assert_explained(&error.to_string()),
        Ok(lines) => lines,
    };
    if let Err(error) = compare(&lines) {
        assert_explained(&error);
    }
}

/// Compares a recording with the model. Comparisons that usually run hundreds of seeds run only
/// one, since all seeds share the scenario.
fn compare(lines: &[RecordingFileLine]) -> Result<(), String> {
    let version = Behaviour::named("8.0.1").expect("a version");
    let has_sentinels =
        |line: &RecordingFileLine| matches!(line.event, RecordedEvent::Sentinels { .. });
    let compared = if lines.iter().any(has_sentinels) {
        sentinels::histories(lines, version, 0..1, |_| ()).map(drop)
    } else if cluster::has_topology(lines) {
        cluster::histories(lines, version, 1).map(drop)
    } else {
        compare_recording(lines, version).map(|agreement| drop(agreement_table(&agreement)))
    };
    compared.map_err(|error| error.to_string())
}
