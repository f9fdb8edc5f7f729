//! Validates an output against the schema that `rebound schema` prints.

use serde_json::Value;

use crate::support::program::Lab;

/// Returns a validator for `rebound schema SUBJECT`.
pub fn validator(lab: &Lab, subject: &str) -> jsonschema::Validator {
    let ended = lab.run(&["schema", subject]);
    assert_eq!(ended.code, 0);
    let schema: Value = serde_json::from_str(&ended.stdout).expect("a schema");
    jsonschema::validator_for(&schema).expect("a valid schema")
}

/// Asserts that `value` conforms to `rebound schema SUBJECT`.
pub fn assert_valid(lab: &Lab, subject: &str, value: &Value) {
    let errors: Vec<_> = validator(lab, subject)
        .iter_errors(value)
        .map(|error| error.to_string())
        .collect();
    assert!(errors.is_empty(), "{subject}: {errors:?}");
}
