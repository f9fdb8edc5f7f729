//! The meaning of `null` in a scenario: the field counts as omitted.
//!
//! YAML leaves a `null` behind when the last line of a section is commented out, so any field can
//! have one. In the options of a client library, `null` means "no limit". In a section that turns a
//! feature on, it is an error, because its author may have meant either.

use serde_json::Value;

use super::error::FieldError;
use super::json_path;

/// The sections that turn a feature on even if they are `{}`, as a name's `health_check` does.
const SWITCHES: [&str; 4] = ["sentinel", "cluster", "dns", "choices"];

/// Returns `document` without the field that `error` rejects, if the field's value is `null`.
///
/// Validation decides which fields these are, because a misspelt field must remain an error, even if
/// it is empty. The same field of every list entry is removed with it, so that the number of
/// validations does not grow with the lists.
pub(super) fn without_rejected_null(document: &Value, error: &FieldError) -> Option<Value> {
    let keys: Vec<&str> = error.path.split('.').map(without_indices).collect();

    // Taking the preset's value where the author asked for no limit would change the client.
    let is_library_option = matches!(keys[..], ["clients", "library", _, ..]);
    // An action without arguments is a mistake in that action, and not a step without one.
    let is_action = matches!(keys[..], [.., "do", _]);
    let is_list_entry = error.path.ends_with(']');
    if error.concerns_key || is_library_option || is_action || is_list_entry {
        return None;
    }

    let mut document = document.clone();
    if !json_path::get_mut(&mut document, &error.path)?.is_null() {
        return None;
    }
    remove_nulls(&mut document, &keys);
    Some(document)
}

fn without_indices(key: &str) -> &str {
    key.split('[').next().unwrap_or(key)
}

/// Removes the null fields that `keys` lead to, in every entry of the lists on the way.
fn remove_nulls(value: &mut Value, keys: &[&str]) {
    match (value, keys) {
        (Value::Array(entries), _) => {
            for entry in entries {
                remove_nulls(entry, keys);
            }
        }
        (Value::Object(fields), [key]) => {
            fields.retain(|name, inner| name != key || !inner.is_null());
        }
        (Value::Object(fields), [key, rest @ ..]) => {
            if let Some(inner) = fields.get_mut(*key) {
                remove_nulls(inner, rest);
            }
        }
        _ => {}
    }
}

/// Removes the [`SWITCHES`] that are `null`, and returns an error for each.
pub(super) fn remove_empty_switches(document: &mut Value) -> Vec<FieldError> {
    let names = document["names"].as_array().map_or(0, Vec::len);
    let health_checks = (0..names).map(|index| format!("names[{index}].health_check"));
    let paths = SWITCHES.map(str::to_owned).into_iter().chain(health_checks);

    let mut errors = Vec::new();
    for path in paths {
        if json_path::get_mut(document, &path).is_some_and(|section| section.is_null()) {
            json_path::remove(document, &path);
            let message = "is empty: expected its fields, or {} for their defaults; delete it to \
                           leave it off";
            errors.push(FieldError::in_key(path, message));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_error_in_a_key_keeps_its_field_whatever_its_message() {
        let document = json!({"sentinal": null});
        let in_key = FieldError::in_key("sentinal", "no such field");
        let in_value = FieldError::new("sentinal", "unknown field of study");

        assert_eq!(without_rejected_null(&document, &in_key), None);
        assert_eq!(without_rejected_null(&document, &in_value), Some(json!({})));
    }
}
