//! Comparison of cluster mode with the recordings of one script on real clusters of five versions.

mod broken;
mod folder;

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use rebound_conform::agreement::{ComparedAspect, ConformanceOutcome};
use rebound_fidelity::cluster::{
    self, ManualFailoverHistory, RecordedRunsCompleteness, SEEDS, bus_paths,
    compare_manual_failovers, fact_sets, facts, model_runs,
};
use rebound_fidelity::recording::RecordingFileLine;
use rebound_fidelity::{agreement_table, compare_recording};
use rebound_sim::valkey::{Behaviour, ClusterFailover};

use crate::sampling::one_in;

const VERSIONS: [&str; 2] = ["8.0.0-rc1", "8.0.1"];

/// Versions whose clusters were recorded, three times with each bus.
const RECORDED_VERSIONS: usize = 5;

/// Returns all recordings of a bus (`plain` or `busdelay`), sorted by name.
fn recordings(bus: &str) -> Vec<(PathBuf, Vec<RecordingFileLine>)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/recordings");
    let entries = |path: &Path| {
        let entries = fs::read_dir(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
        let mut paths: Vec<PathBuf> = entries
            .map(|entry| entry.expect("an entry").path())
            .collect();
        paths.sort();
        paths
    };
    let start = format!("S7-{bus}-");
    let named = |path: &PathBuf| {
        let name = path.file_name().map(|name| name.to_string_lossy());
        name.is_some_and(|name| name.starts_with(&start))
    };
    let read = |path: PathBuf| {
        let lines = crate::folder::read(&path);
        (path, lines)
    };
    let paths = entries(&folder).into_iter().filter(|path| path.is_dir());
    let found: Vec<_> = paths
        .flat_map(|label| entries(&label))
        .filter(named)
        .map(read)
        .collect();
    assert_eq!(found.len(), 3 * RECORDED_VERSIONS, "{bus}");
    found
}

fn runs(bus: &str) -> Vec<ManualFailoverHistory> {
    let read = |(path, lines): (PathBuf, Vec<RecordingFileLine>)| {
        cluster::read_manual_failover(&lines).unwrap_or_else(|error| panic!("{path:?}: {error}"))
    };
    recordings(bus).into_iter().map(read).collect()
}

fn model(version: &str, paths: &str) -> Vec<ManualFailoverHistory> {
    let version = Behaviour::named(version).expect("a known behaviour");
    model_runs(version, ClusterFailover::Agreed, paths, SEEDS)
        .unwrap_or_else(|error| panic!("{error}"))
}

/// Describes the differences among observations. Empty if there are none.
fn differences(observed: &[ComparedAspect]) -> String {
    let mut told = String::new();
    for ComparedAspect { what, outcome, .. } in observed {
        if let ConformanceOutcome::Differs(differences) = outcome {
            for difference in differences {
                let (recorded, model) = (&difference.recorded, &difference.model);
                let _ = writeln!(told, "{what}:\n  recorded {recorded}\n  model    {model}");
            }
        }
    }
    told
}

/// The recordings of all versions together show every possible behaviour, so the model must have
/// all of it and no other.
fn assert_same(bus: &str, known: RecordedRunsCompleteness) {
    let recorded = runs(bus);
    let paths = bus_paths(&recorded[0]);
    assert!(recorded.iter().all(|run| bus_paths(run) == paths), "{bus}");
    for version in VERSIONS {
        let observed = compare_manual_failovers(&recorded, &model(version, &paths), known);
        let told = differences(&observed);
        assert!(told.is_empty(), "{bus}, {version}:\n{told}");
        assert!(observed.iter().map(|o| o.compared).sum::<u32>() > 200);
    }
}

#[test]
fn a_failover_over_a_slow_bus_is_as_recorded() {
    assert_same("busdelay", RecordedRunsCompleteness::All);
}

#[test]
fn a_plain_failover_is_as_recorded() {
    assert_same("plain", RecordedRunsCompleteness::UpperBounds);
}

/// Compares each recording on its own, as a user would.
fn assert_each_agrees(bus: &str) {
    for (path, lines) in recordings(bus) {
        let label = path.parent().and_then(Path::file_name);
        let rc1 = label.is_some_and(|label| label == "8.0.0-rc1");
        let version = if rc1 { "8.0.0-rc1" } else { "8.0.1" };
        let version = Behaviour::named(version).expect("a known behaviour");
        let agreement =
            compare_recording(&lines, version).unwrap_or_else(|error| panic!("{path:?}: {error}"));
        assert!(agreement.agrees(), "{}", agreement_table(&agreement));
        assert!(agreement.compared() > 50, "{}", agreement_table(&agreement));
    }
}

#[test]
#[ignore = "slow: runs the model many times for each recording"]
fn every_recording_of_a_slow_bus_agrees() {
    assert_each_agrees("busdelay");
}

#[test]
#[ignore = "large: runs the model many times for each recording"]
fn every_plain_recording_agrees() {
    assert_each_agrees("plain");
}

/// In every recording the old primary resyncs from exactly the offset at which the new one took
/// over, however the packets raced. The same must hold if the stream is slower than the bus.
#[test]
fn nothing_is_missing_where_the_stream_is_slow_as_recorded() {
    let slow_stream = r#"{"from": "b", "to": "a", "latency": "20ms"}"#;
    let recorded = fact_sets(&runs("plain"), facts);
    for version in one_in(3, VERSIONS) {
        let model = fact_sets(&model(version, slow_stream), facts);
        assert_eq!(recorded, model, "{version}");
    }
}
