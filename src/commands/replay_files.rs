//! The scenario files that the replay commands of a report name.

use std::path::Path;

use itertools::Itertools;
use rebound_batch::program_test::SavedTrace;
use rebound_sim::scenario::state_format;
use serde_json::Value;

use crate::exit::Failure;
use crate::output::print_warning;
use crate::{saved_runs, writer};

/// Saves a scenario under a name that has a hash of its contents, so an existing file stays.
fn save(file: &str, scenario: &Value) -> Result<(), Failure> {
    let file = Path::new(file);
    if file.exists() {
        return Ok(());
    }

    let mut scenario = scenario.clone();
    state_format(&mut scenario);
    writer::write_scenario(file, &scenario)
}

/// Saves each file with its scenario. A failure is only a warning, so that the verdict stands.
pub fn save_or_warn<'a>(scenarios: impl IntoIterator<Item = (&'a str, &'a Value)>) {
    let saved = scenarios
        .into_iter()
        .try_for_each(|(file, scenario)| save(file, scenario));
    if let Err(failure) = saved {
        print_warning(&format!(
            "{}; the replay commands lack their scenarios",
            failure.message
        ));
    }
}

/// Records the run of each saved scenario. A replay works without that record.
pub fn record_runs<'a>(runs: impl IntoIterator<Item = (&'a str, &'a SavedTrace)>) {
    // A scenario that could not be saved has had its own warning.
    let saved = runs
        .into_iter()
        .unique_by(|&(file, trace)| (file, &trace.hash))
        .filter(|(file, _)| Path::new(file).exists())
        .try_for_each(|(file, trace)| saved_runs::save(Path::new(file), trace));
    if let Err(failure) = saved {
        print_warning(&format!(
            "{}; a replay that differs cannot name the reason",
            failure.message
        ));
    }
}
