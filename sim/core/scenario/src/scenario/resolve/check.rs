//! Validation that individual values of a scenario are within their allowed ranges.

use rebound_stored::migrations::scenario_format::ScenarioFormat;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::{FieldError, LONGEST_RUN, Result};
use crate::scenario::format::ScenarioFile;
use rebound_engine::Duration;
use rebound_server::text::{is_unprintable, quoted};

/// Requires one line of text.
pub(crate) fn scenario_name(name: &str) -> Result<()> {
    if name.trim().is_empty() || name.chars().count() > 100 || name.contains(is_unprintable) {
        bail!(
            "name",
            "name {}: expected 1 to 100 characters on one line",
            quoted(name)
        );
    }
    Ok(())
}

/// Rejects a format that this release does not know. Normalization has removed format 1.
pub(crate) fn format(scenario: &ScenarioFile) -> Result<()> {
    match scenario.format {
        Some(number) if number != ScenarioFormat::Current.number() => Err(FieldError::new(
            "format",
            format!("found {number}, expected 1 or 2: a later format needs a later release"),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Checks the fields that only reports show: `reproduces`, `unknowns` and `known_problems`.
pub(crate) fn notes(scenario: &ScenarioFile) -> Result<()> {
    if let Some(saved) = &scenario.reproduces {
        one_line("reproduces.symptom".to_owned(), &saved.symptom)?;
        if saved.seed.parse::<u64>().is_err() {
            bail!(
                "reproduces.seed",
                "found {}, expected a seed, such as \"7\"",
                quoted(&saved.seed)
            );
        }
    }

    for (index, unknown) in scenario.unknowns.iter().enumerate() {
        one_line(format!("unknowns[{index}].text"), &unknown.text)?;
    }
    for (index, problem) in scenario.known_problems.iter().enumerate() {
        one_line(format!("known_problems[{index}]"), problem)?;
    }
    Ok(())
}

fn one_line(path: String, text: &str) -> Result<()> {
    if text.trim().is_empty() || text.contains(char::is_control) {
        bail!(path, "expected one line of text");
    }
    Ok(())
}

/// Requires a host name or an address, which is one word in commands and names of random choices.
pub(crate) fn require_identifier(path: &str, name: &str) -> Result<()> {
    let fits = |c: char| c.is_alphanumeric() || "-_.:[]".contains(c);
    let starts = name.starts_with(|c: char| !"-_.]".contains(c));
    // A host name has up to 253 bytes (RFC 1035), and a port follows.
    if !starts || name.len() > 259 || !name.chars().all(fits) {
        bail!(
            path,
            "name {}: expected one word of letters, digits, \"-\", \"_\" or \".\" that begins with a \
             letter or digit, or an address such as \"10.0.0.1:6379\"",
            quoted(name)
        );
    }
    Ok(())
}

/// Requires a number within inclusive bounds.
pub fn between(
    path: impl Into<String>,
    found: impl Into<u64>,
    least: u64,
    most: u64,
) -> Result<()> {
    let found = found.into();
    if !(least..=most).contains(&found) {
        let message = format!("{found} is out of range: expected {least} to {most}");
        return Err(FieldError {
            range: Some([least, most]),
            ..FieldError::new(path, message)
        });
    }
    Ok(())
}

/// Requires a duration above zero and up to [`LONGEST_RUN`].
pub(crate) fn require_positive(path: impl Into<String>, span: Duration) -> Result<()> {
    if span == Duration::ZERO {
        bail!(path, "0 is too short: expected a longer duration");
    }
    not_longer_than_a_run(path, span)
}

pub(crate) fn not_longer_than_a_run(path: impl Into<String>, span: Duration) -> Result<()> {
    if span > LONGEST_RUN {
        bail!(
            path,
            "{span} is longer than a run can be: expected an hour (60m) at most"
        );
    }
    Ok(())
}

/// Requires `low <= high <= LONGEST_RUN`.
pub(crate) fn ordered(path: impl Into<String>, low: Duration, high: Duration) -> Result<()> {
    if low > high {
        bail!(
            path,
            "from {low} to {high}: expected the shorter or earlier one first"
        );
    }
    not_longer_than_a_run(path, high)
}

/// Returns `base` with the fields of `changes` replaced. Nested objects are merged field by field.
pub(crate) fn with_changes<T: Clone + serde::Serialize + DeserializeOwned>(
    path: &str,
    base: &T,
    changes: &Map<String, Value>,
) -> Result<T> {
    if changes.is_empty() {
        return Ok(base.clone());
    }
    let mut value =
        serde_json::to_value(base).map_err(|error| FieldError::new(path, error.to_string()))?;
    if let Value::Object(fields) = &mut value {
        change(fields, changes);
    }
    serde_path_to_error::deserialize(value)
        .map_err(|error| FieldError::from_json(path, &error, None))
}

fn change(fields: &mut Map<String, Value>, changes: &Map<String, Value>) {
    for (name, new) in changes {
        match (fields.get_mut(name), new) {
            // An object with a single key is an enum, such as `{"retry": …}`, and is replaced as a
            // whole.
            (Some(Value::Object(old)), Value::Object(new)) if old.len() > 1 => change(old, new),
            (_, new) => {
                fields.insert(name.clone(), new.clone());
            }
        }
    }
}
