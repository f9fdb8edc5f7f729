//! The evidence for each rule of the model: conformance cases, recordings, live scenarios, or only
//! the source. It is listed in `confirmed.json`, and every name there must exist.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::Deserialize;

/// The evidence for one rule.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Confirmed {
    /// Conformance tests, by function name.
    pub tests: Vec<String>,
    /// Recorded scripts, such as `S2-hold`.
    pub recordings: Vec<String>,
    /// Recordings that confirm the rule but are not in the repository.
    pub not_kept: Option<String>,
    /// Scenarios that run on real servers.
    pub live: Vec<String>,
    /// The reason that the source is the only evidence.
    pub source_only: Option<String>,
}

impl Confirmed {
    /// Returns whether anything but Valkey's source confirms the rule.
    fn has_evidence(&self) -> bool {
        let is_recorded = !self.recordings.is_empty() || self.not_kept.is_some();
        is_recorded || !self.live.is_empty() || !self.tests.is_empty()
    }
}

/// The tests, recordings and scenarios that exist.
pub struct ExistingEvidence {
    pub tests: BTreeSet<String>,
    pub recordings: BTreeSet<String>,
    pub live: BTreeSet<String>,
}

impl ExistingEvidence {
    /// Collects the tests of this package and of the model, the recordings and the scenarios.
    pub fn found(package: &Path) -> ExistingEvidence {
        let mut tests = BTreeSet::new();
        for folder in [
            "tests",
            "src",
            "../../sim/core/harness",
            "../../sim/core/model",
            "../../sim/core/server",
            "../../sim/core/client",
            "../../sim/core/scenario",
            "../../sim/real/conform",
            "../../tests/cli",
        ] {
            functions(&package.join(folder), &mut tests);
        }
        let mut recordings = BTreeSet::new();
        for label in entries(&package.join("tests/recordings")) {
            for recording in entries(&label) {
                let name = recording.file_stem().unwrap_or_default();
                let name = name.to_string_lossy();
                if let Some((script, _run)) = name.rsplit_once('-') {
                    recordings.insert(script.to_owned());
                }
            }
        }
        let scenarios = entries(&package.join("../../scenarios"));
        let live = scenarios.iter().filter(|path| {
            let text = std::fs::read_to_string(path).unwrap_or_default();
            let file: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            file["live"] == true
        });
        let live = live.filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()));
        ExistingEvidence {
            tests,
            recordings,
            live: live.collect(),
        }
    }
}

/// Returns a directory's entries by name, or nothing if it does not exist.
fn entries(folder: &Path) -> Vec<std::path::PathBuf> {
    let Ok(listing) = std::fs::read_dir(folder) else {
        return Vec::new();
    };
    let mut entries: Vec<_> = listing.filter_map(|e| Some(e.ok()?.path())).collect();
    entries.sort();
    entries
}

/// Collects the names of the test functions in Rust sources.
fn functions(folder: &Path, found: &mut BTreeSet<String>) {
    for path in entries(folder) {
        if path.is_dir() {
            functions(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).expect("a source that can be read");
            let mut is_test = false;
            for line in text.lines().map(str::trim) {
                if line == "#[test]" {
                    is_test = true;
                } else if let Some(rest) = line.strip_prefix("fn ") {
                    if is_test && let Some((name, _)) = rest.split_once('(') {
                        found.insert(name.to_owned());
                    }
                    is_test = false;
                }
            }
        }
    }
}

/// Reads `confirmed.json`.
pub fn read(text: &str) -> BTreeMap<String, Confirmed> {
    serde_json::from_str(text).expect("confirmed.json")
}

/// Returns the problems in the evidence: names that do not exist, and rules with neither evidence
/// nor a reason for its absence.
pub fn mistakes(confirmed: &BTreeMap<String, Confirmed>, known: &ExistingEvidence) -> Vec<String> {
    let mut mistakes = Vec::new();
    for (rule, by) in confirmed {
        let named = [
            ("test", &by.tests, &known.tests),
            ("recording", &by.recordings, &known.recordings),
            ("live scenario", &by.live, &known.live),
        ];
        for (what, names, known) in named {
            for name in names.iter().filter(|name| !known.contains(*name)) {
                mistakes.push(format!("{rule:?}: there is no {what} {name:?}"));
            }
        }
        if !by.has_evidence() && by.source_only.is_none() {
            mistakes.push(format!(
                "{rule:?}: nothing confirms it, and \"source_only\" does not say why"
            ));
        }
    }
    mistakes
}
