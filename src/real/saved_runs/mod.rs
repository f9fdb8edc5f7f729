//! The records of the runs whose scenarios `test` has saved.
//!
//! A scenario's name depends only on its contents, so several programs, tests and versions share one
//! file. Each of their runs therefore has a record of its own, in `runs/` beside that file.

pub mod comparison;

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use itertools::Itertools;
use rebound_batch::files;
use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_cli::writer;
use rebound_cli::writer::OutputKind;
use rebound_host::programs::ProgramCommand;
use rebound_real_jobs::program_test::{RunInputs, SavedTrace};
use serde::{Deserialize, Serialize};

const FOLDER: &str = "runs";
const SCHEMA: &str = "rebound.saved-run/1";

/// The most records of one scenario and command. Each edit of a program can add one.
const MAX_RECORDS: usize = 5;

#[derive(Serialize, Deserialize)]
pub struct SavedRunRecord {
    schema: String,
    pub trace_hash: String,
    /// Absent if the run came from a checkpoint.
    pub inputs: Option<RunInputs>,
}

/// Adds the current environment and the contents of the files to the inputs of a run.
pub fn complete(inputs: &RunInputs) -> RunInputs {
    if inputs.inherits_all {
        inputs.complete(ProgramCommand::current_environment())
    } else {
        inputs.complete(ProgramCommand::current_search_paths())
    }
}

fn folder_of(scenario: &Path) -> PathBuf {
    scenario.with_file_name(FOLDER)
}

/// Returns the start of the names of a scenario's records.
fn prefix_of(scenario: &Path) -> String {
    format!("{}.", scenario.file_stem().unwrap_or_default().display())
}

/// Returns the records whose names start with `prefix`, the latest first.
fn list(scenario: &Path, prefix: &str) -> Vec<PathBuf> {
    let mut paths = files::list(&folder_of(scenario), &["json"]).unwrap_or_default();
    paths.retain(|path| {
        let name = path.file_name().unwrap_or_default();
        name.to_string_lossy().starts_with(prefix)
    });

    let modified = |path: &PathBuf| path.metadata().and_then(|file| file.modified());
    paths.sort_by_cached_key(|path| modified(path).unwrap_or(SystemTime::UNIX_EPOCH));
    paths.reverse();
    paths
}

fn read(path: &Path) -> Option<SavedRunRecord> {
    let record: SavedRunRecord = files::read_json(path, "the record of a run").ok()?;
    (record.schema == SCHEMA).then_some(record)
}

/// Returns the readable records of a scenario, the latest first.
pub fn load(scenario: &Path) -> Vec<SavedRunRecord> {
    let paths = list(scenario, &prefix_of(scenario));
    paths.iter().filter_map(|path| read(path)).collect()
}

/// Records a run of a saved scenario, and deletes the oldest records of the same command.
pub fn save(scenario: &Path, trace: &SavedTrace) -> Result<(), Failure> {
    // A checkpoint must not choose the name of a file.
    if !trace.hash.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(());
    }

    let inputs = trace.inputs.as_deref();
    let key = inputs.map_or("merged".to_owned(), RunInputs::command_key);
    let prefix = format!("{}{key}.", prefix_of(scenario));
    let record = SavedRunRecord {
        schema: SCHEMA.to_owned(),
        trace_hash: trace.hash.clone(),
        inputs: inputs.map(complete),
    };

    let folder = folder_of(scenario);
    files::prepare_folder(&folder)?;
    let name = format!("{prefix}{}.json", SavedTrace::shorten(&trace.hash));
    writer::write_json(&folder.join(name), OutputKind::Report, &record)?;

    for path in list(scenario, &prefix).iter().skip(MAX_RECORDS) {
        if read(path).is_some() {
            // A leftover record is harmless.
            let _ = std::fs::remove_file(path);
        }
    }
    Ok(())
}

/// Records the run of each saved scenario. A replay works without that record.
pub fn record_runs<'a>(runs: impl IntoIterator<Item = (&'a str, &'a SavedTrace)>) {
    // A scenario that could not be saved has had its own warning.
    let saved = runs
        .into_iter()
        .unique_by(|&(file, trace)| (file, &trace.hash))
        .filter(|(file, _)| Path::new(file).exists())
        .try_for_each(|(file, trace)| save(Path::new(file), trace));
    if let Err(failure) = saved {
        print_warning(&format!(
            "{}; a replay that differs cannot name the reason",
            failure.message
        ));
    }
}
