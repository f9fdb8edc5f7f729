//! `fidelity recordings`: compares recordings of real servers with the model, command by
//! command.

use std::fs::File;
use std::path::{Path, PathBuf};

use clap::Args;
use flate2::read::MultiGzDecoder;
use rebound_batch::files::{are_same, is_special, read_json_text, read_json_text_from};
use rebound_conform::agreement::ModelAgreement;
use rebound_conform::report::{ConformResults, ConformRun};
use rebound_fidelity::recording::{RecordedEvent, RecordingFileLine};
use rebound_fidelity::{cluster, compare_recording, not_compared_reason, parse};
use rebound_sim::scenario::{escape, quoted, version_named};
use rebound_sim::valkey::Behaviour;

use crate::Error;

#[derive(Args)]
pub struct Arguments {
    /// Recordings, or folders of them
    #[arg(value_name = "FILE|DIR", required = true)]
    paths: Vec<PathBuf>,
    /// Compare with this version of the model, whatever the recording says
    #[arg(long, value_name = "NAME", value_parser = version_named)]
    version: Option<&'static Behaviour>,
    /// Print JSON, with the schema of `rebound conform`
    #[arg(long)]
    pub json: bool,
}

struct LiveRecordingPath {
    path: PathBuf,
    /// True if the command line names the file, and false if it was found in a folder.
    is_named_explicitly: bool,
}

/// Compares every recording. An invalid file inside a folder is reported as not
/// compared.
///
/// # Errors
/// If a named file is unreadable, is not a recording, or has a version that is not modelled.
pub fn run(arguments: &Arguments, results: &mut ConformResults) -> Result<(), Error> {
    let mut files = Vec::new();
    for path in &arguments.paths {
        let before = files.len();
        collect_files(path, true, &mut files)?;
        if files.len() == before {
            return Err(Error::from(format!(
                "{}: has no recordings; expected files that end with .jsonl or .jsonl.gz",
                path.display()
            )));
        }
    }

    // Consecutive cluster recordings also form a series, whose result goes to its last run.
    let mut runs: Vec<ConformRun> = Vec::new();
    let mut series = ClusterRecordingGroup::default();
    for file in files {
        match compare(&file.path, arguments.version) {
            Ok((run, lines, version)) => {
                if !series.accepts(&run.agreement) {
                    series.compare(runs.last_mut());
                }
                if cluster::has_topology(&lines) {
                    series.add(&run.agreement, lines, version);
                }
                runs.push(run);
            }
            Err(why) if file.is_named_explicitly => return Err(escape(&why).into()),
            Err(why) => {
                series.compare(runs.last_mut());
                runs.push(unreadable_entry(&file.path, why));
            }
        }
    }
    series.compare(runs.last_mut());
    results.runs = runs;
    Ok(())
}

/// Consecutive cluster recordings of the same script and version.
#[derive(Default)]
struct ClusterRecordingGroup {
    key: Option<(String, String, &'static Behaviour)>,
    recordings: Vec<Vec<RecordingFileLine>>,
}

impl ClusterRecordingGroup {
    fn accepts(&self, agreement: &ModelAgreement) -> bool {
        let same = |(label, variant, _): &(String, String, _)| {
            *label == agreement.label && *variant == agreement.variant
        };
        self.key.as_ref().is_none_or(same)
    }

    fn add(
        &mut self,
        of: &ModelAgreement,
        lines: Vec<RecordingFileLine>,
        version: &'static Behaviour,
    ) {
        self.key = Some((of.label.clone(), of.variant.clone(), version));
        self.recordings.push(lines);
    }

    /// Compares a series of two or more as a whole, appends the result to `last`, and starts a new
    /// series.
    fn compare(&mut self, last: Option<&mut ConformRun>) {
        let recordings = std::mem::take(&mut self.recordings);
        if let Some((_, _, version)) = self.key.take()
            && let Some(last) = last
            && recordings.len() > 1
            && let Ok(observed) = cluster::compare_recordings(&recordings, version)
        {
            last.agreement.observations.extend(observed);
        }
    }
}

/// Returns the entry for a file that cannot be compared.
fn unreadable_entry(file: &Path, why: String) -> ConformRun {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    ConformRun::new(
        file,
        ModelAgreement {
            label: escape(&name),
            version_line: "not read".to_owned(),
            version: "nothing",
            scenario: "no".to_owned(),
            variant: "comparison".to_owned(),
            n: 0,
            observations: vec![not_compared_reason("the file", escape(&why))],
        },
    )
}

/// Adds `path` to `files` or, if it is a folder, the recordings below it in sorted order.
fn collect_files(
    path: &Path,
    named: bool,
    files: &mut Vec<LiveRecordingPath>,
) -> Result<(), Error> {
    let failed =
        |error: std::io::Error| Error::from(format!("cannot read {}: {error}", path.display()));
    if !std::fs::metadata(path).map_err(failed)?.is_dir() {
        files.push(LiveRecordingPath {
            path: path.to_owned(),
            is_named_explicitly: named,
        });
        return Ok(());
    }

    let mut entries = Vec::new();
    for entry in std::fs::read_dir(path).map_err(failed)? {
        entries.push(entry.map_err(failed)?.path());
    }
    entries.sort_unstable();

    for child in entries {
        let name = child.to_string_lossy().into_owned();
        let is_recording = name.ends_with(".jsonl") || name.ends_with(".jsonl.gz");
        let is_wanted = if child.is_dir() {
            !is_own_ancestor(&child)
        } else {
            is_recording && !is_special(&child)
        };
        if is_wanted {
            collect_files(&child, false, files)?;
        }
    }
    Ok(())
}

/// Returns whether `folder` is a link back to a folder through which it was reached.
fn is_own_ancestor(folder: &Path) -> bool {
    let mut ancestors = folder.ancestors().skip(1);
    ancestors.any(|ancestor| are_same(ancestor, folder))
}

fn compare(
    file: &Path,
    forced: Option<&'static Behaviour>,
) -> Result<(ConformRun, Vec<RecordingFileLine>, &'static Behaviour), String> {
    let shown = file.display();
    let text = read_text(file)?;
    let lines = parse(&text).map_err(|error| format!("{shown}: {error}"))?;
    let version = match forced {
        Some(version) => version,
        None => recorded_version(&lines).map_err(|why| format!("{shown}: {why}"))?,
    };
    let agreement =
        compare_recording(&lines, version).map_err(|error| format!("{shown}: {error}"))?;
    Ok((ConformRun::new(file, agreement), lines, version))
}

fn read_text(file: &Path) -> Result<String, String> {
    let text = if file.extension().is_some_and(|extension| extension == "gz") {
        let failed = |error| format!("cannot read {}: {error}", file.display());
        let compressed = File::open(file).map_err(failed)?;
        read_json_text_from(MultiGzDecoder::new(compressed), file)
    } else {
        read_json_text(file)
    };
    text.map_err(|error| error.to_string())
}

/// Returns the behaviour for the recording's label, or else for its server's version line.
fn recorded_version(lines: &[RecordingFileLine]) -> Result<&'static Behaviour, String> {
    let meta = lines.first().map(|line| &line.event);
    let Some(RecordedEvent::Meta { label, version, .. }) = meta else {
        return Err("does not start with a \"meta\" line; expected a recording".to_owned());
    };
    let known = Behaviour::of_server(label).or_else(|| Behaviour::of_server(version));
    known.ok_or_else(|| {
        format!(
            "the model has no version {} ({}); --version NAME compares it with one \
             anyway",
            quoted(label),
            quoted(version)
        )
    })
}
