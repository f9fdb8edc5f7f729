//! The folder in which audits keep their learned commands, and the runs that reached something new.
//!
//! A file's name is a hash of its run or its suite, so audits can share a folder, and copying merges two.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rebound_engine::CompactSort;
use rebound_generate::setup::LearnedSequence;
use rebound_pool::error::Error;
use rebound_pool::files;
use rebound_pool::sinks::coverage::RunCoverage;
use rebound_sim::real::test_suite::LearnedCommand;
use rebound_sim::scenario::{can_send, state_format};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::WatchedSourceFile;

/// Each mutation adds steps, and a scenario may have only 1,000.
const MAX_STEPS: usize = 800;

/// A run of the audited build.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CorpusRun {
    pub(super) scenario: Value,
    pub(super) builds_may_differ: bool,
    /// The lines and states that it has reached. A file has only those that were new.
    pub(super) features: BTreeSet<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "schema", deny_unknown_fields)]
enum CorpusFile {
    #[serde(rename = "rebound.corpus-run/1")]
    Run(CorpusRun),
    #[serde(rename = "rebound.corpus-tests/1")]
    Tests { tests: Vec<Vec<LearnedCommand>> },
}

/// Returns names for what a run has reached that do not depend on the build's addresses.
pub(super) fn features(coverage: &RunCoverage, watched: &[WatchedSourceFile]) -> BTreeSet<String> {
    let lines = watched.iter().flat_map(WatchedSourceFile::named_lines);
    let reached = lines
        .filter(|(id, _)| coverage.servers.lines.contains(id))
        .map(|(_, name)| name);
    let states = coverage
        .points
        .indices()
        .map(|index| format!("state {index}"));
    reached.chain(states).collect()
}

/// A folder, as it was at the start of the audit and with the audit's own additions.
#[derive(Default)]
pub(super) struct AuditCorpus {
    folder: PathBuf,
    features: BTreeSet<String>,
    /// The runs of earlier audits, those that reached a file of the patch first.
    pub(super) runs: Vec<PathBuf>,
    /// The tests of earlier audits.
    pub(super) sequences: Vec<LearnedSequence>,
}

fn read(path: &Path) -> Result<CorpusFile, Error> {
    Ok(files::read_json(path, "a file of an audit's corpus")?)
}

/// Reads a run again, because those of a large corpus would not all fit in memory.
pub(super) fn read_run(path: &Path) -> Option<CorpusRun> {
    if let Ok(CorpusFile::Run(run)) = read(path) {
        Some(run)
    } else {
        None
    }
}

impl AuditCorpus {
    /// Reads a folder, or creates it. A damaged file only costs its own inputs.
    ///
    /// Only the files named in `inputs` are mutated or replayed. `None` is replaced by all names.
    pub(super) fn open(
        folder: &Path,
        inputs: &mut Option<BTreeSet<String>>,
        watched: &[WatchedSourceFile],
        mut warn: impl FnMut(&str),
    ) -> Result<AuditCorpus, Error> {
        files::prepare_folder(folder)?;
        let mut corpus = AuditCorpus {
            folder: folder.to_owned(),
            ..AuditCorpus::default()
        };

        let paths = files::list(folder, &["json"])?;
        let name_of = |path: &PathBuf| {
            let name = path.file_name().unwrap_or_default();
            name.to_string_lossy().into_owned()
        };
        let names: BTreeSet<String> = paths.iter().map(name_of).collect();

        // The checkpoint stores `inputs`, so a resumed audit ignores the files added since it
        // began.
        let inputs = inputs.get_or_insert_with(|| names.clone());
        if let Some(missing) = inputs.difference(&names).next() {
            warn(&format!(
                "{} was in the corpus when this audit began, and is missing now, so the remaining \
                 seeds run other setups; give the same --corpus as before, or start without --resume",
                folder.join(missing).display()
            ));
        }

        let mut runs = Vec::new();
        for path in &paths {
            let is_input = inputs.contains(&name_of(path));
            match read(path) {
                // A run that is no input still tells which features are not new.
                Ok(CorpusFile::Run(run)) if !is_input => corpus.features.extend(run.features),
                Ok(CorpusFile::Tests { .. }) if !is_input => {}
                Ok(CorpusFile::Run(run)) => {
                    let is_near_patch = watched.iter().any(|file| {
                        file.changed && run.features.iter().any(|name| file.has_line(name))
                    });
                    // The order changes as the corpus grows, so that short audits do not all mutate the same runs.
                    let rank =
                        xxh3_64(format!("{:?}{}", path.file_name(), inputs.len()).as_bytes());
                    runs.push(((!is_near_patch, rank), path.clone()));
                    corpus.features.extend(run.features);
                }
                Ok(CorpusFile::Tests { tests }) => {
                    for mut commands in tests {
                        commands.retain(|command| {
                            let words: Vec<&str> =
                                command.words.iter().map(String::as_str).collect();
                            can_send(&words)
                        });
                        corpus.sequences.push(LearnedSequence {
                            commands,
                            lines: BTreeSet::new(),
                        });
                    }
                }
                Err(error) => warn(&format!("{error}; the audit skips this file")),
            }
        }

        // Runs that reached a changed file come first.
        runs.compact_sort_by_key(|(order, _)| *order);
        corpus.runs = runs.into_iter().map(|(_, path)| path).collect();
        Ok(corpus)
    }

    fn write(&self, kind: &str, identity: &str, file: &CorpusFile) -> Result<(), Error> {
        let path = self
            .folder
            .join(format!("{kind}-{:016x}.json", xxh3_64(identity.as_bytes())));
        Ok(files::write(
            &path,
            &serde_json::to_vec(file).expect("a corpus has only JSON data"),
        )?)
    }

    /// Keeps the tests of a suite, in place of those that the same command had before.
    pub(super) fn add_tests(
        &self,
        suite: &[String],
        sequences: &[LearnedSequence],
    ) -> Result<(), Error> {
        let tests = sequences
            .iter()
            .map(|sequence| sequence.commands.clone())
            .collect();
        self.write("tests", &suite.join(" "), &CorpusFile::Tests { tests })
    }

    /// Keeps a run if it has reached something new, and returns whether it has.
    pub(super) fn add_run(&mut self, mut run: CorpusRun) -> Result<bool, Error> {
        if run.scenario["timeline"].get(MAX_STEPS).is_some() {
            return Ok(false);
        }
        run.features
            .retain(|feature| self.features.insert(feature.clone()));
        if run.features.is_empty() {
            return Ok(false);
        }
        let identity = format!("{}{:?}", run.scenario, run.features);
        state_format(&mut run.scenario);
        self.write("run", &identity, &CorpusFile::Run(run))
            .map(|()| true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resumed_audit_warns_if_its_corpus_has_lost_a_file() {
        let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let tests = r#"{"schema": "rebound.corpus-tests/1", "tests": []}"#;
        std::fs::write(first.path().join("tests.json"), tests).unwrap();
        let mut inputs = None;
        for (folder, expected) in [(&first, 0), (&first, 0), (&second, 1)] {
            let mut warnings = Vec::new();
            let warn = |warning: &str| warnings.push(warning.to_owned());
            AuditCorpus::open(folder.path(), &mut inputs, &[], warn).unwrap();
            assert_eq!(warnings.len(), expected, "{warnings:?}");
        }
    }
}
