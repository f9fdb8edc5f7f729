//! The scenario files that the replay commands of a report name.

use std::path::Path;

use serde_json::Value;

use crate::exit::Failure;
use crate::output::print_message;
use crate::writer;

/// Saves a scenario under a name that has a hash of its contents, so an existing file stays.
pub fn save(file: &str, scenario: &Value) -> Result<(), Failure> {
    let file = Path::new(file);
    if file.exists() {
        return Ok(());
    }

    writer::write_scenario(file, scenario)
}

/// Saves each file with its scenario, for a command whose result needs no writable folder.
pub fn save_or_warn<'a>(scenarios: impl IntoIterator<Item = (&'a str, &'a Value)>) {
    let saved = scenarios
        .into_iter()
        .try_for_each(|(file, scenario)| save(file, scenario));
    if let Err(failure) = saved {
        print_message(&format!(
            "warning: {}; the replay commands lack their scenarios",
            failure.message
        ));
    }
}
