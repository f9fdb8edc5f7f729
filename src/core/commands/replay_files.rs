//! The scenario files that the replay commands of a report name.

use std::path::Path;

use rebound_sim::scenario::state_format;
use serde_json::Value;

use crate::exit::Failure;
use crate::output::print_warning;
use crate::writer;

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
