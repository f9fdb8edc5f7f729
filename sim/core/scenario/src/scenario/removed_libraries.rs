//! The errors for names of libraries that only stored files may still have.

use rebound_server::text::quoted;
use rebound_stored::migrations::library_names::{library_of, successor};
use serde_json::Value;

use super::error::FieldError;

/// Returns a message with the successor of `name`, if that is the name of a library no longer.
pub fn removed_library(name: &str) -> Option<String> {
    let successor = successor(name)?;
    Some(format!(
        "the library {} is now called {}",
        quoted(name),
        quoted(successor)
    ))
}

/// Returns an error for each removed name in a normalized scenario.
pub(super) fn errors_in(document: &Value) -> Vec<FieldError> {
    let groups = document["clients"].as_array().into_iter().flatten();
    let errors = groups.enumerate().filter_map(|(index, group)| {
        let message = removed_library(library_of(group)?)?;
        Some(FieldError::new(
            format!("clients[{index}].library"),
            message,
        ))
    });
    errors.collect()
}
