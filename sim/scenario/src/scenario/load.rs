//! Loading of scenario files.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use serde_json::Value;
use serde_json::error::Category;
use xxhash_rust::xxh3::xxh3_128;

use super::error::{FieldError, ScenarioError, reword_serde_error};
use super::format::ScenarioFile;
use super::locate::position_of;
use super::plan::Plan;
use super::resolve;

/// The maximum size of a scenario file: 16 MiB, enough for the choices of a run with a thousand
/// clients. A larger file is refused without being read to its end.
pub(crate) const MAX_FILE_BYTES: u64 = 16 << 20;

/// Reads and validates a scenario file.
///
/// # Errors
/// If the file cannot be read or is invalid.
pub fn load(path: &Path) -> Result<Plan, ScenarioError> {
    let file = path.display().to_string();
    let fail = |message: String| ScenarioError {
        file: file.clone(),
        position: None,
        path: String::new(),
        message,
    };
    let unreadable = |error: std::io::Error| fail(format!("cannot be read: {error}"));
    if path.is_dir() {
        return Err(fail(
            "is a directory: expected a scenario's JSON file".to_owned(),
        ));
    }
    let mut bytes = Vec::new();
    File::open(path)
        .map_err(unreadable)?
        .take(MAX_FILE_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(unreadable)?;
    check_size(bytes.len()).map_err(&fail)?;
    let text = str::from_utf8(&bytes).map_err(|error| {
        fail(format!(
            "is not UTF-8 text (byte {}): expected a scenario's JSON file",
            error.valid_up_to()
        ))
    })?;
    parse(text, &file)
}

/// Parses and validates a scenario. `path_for_messages` names it in errors and replay commands.
///
/// # Errors
/// If the scenario is invalid.
pub fn parse(text: &str, path_for_messages: &str) -> Result<Plan, ScenarioError> {
    let fail = |position, problem: FieldError| ScenarioError {
        file: path_for_messages.to_owned(),
        position,
        path: problem.path,
        message: problem.message,
    };
    let whole = |message: String| FieldError::new("", message);
    check_size(text.len()).map_err(|message| fail(None, whole(message)))?;
    let json = text.strip_prefix('\u{feff}').unwrap_or(text);
    if json.trim().is_empty() {
        let message = "is empty: expected a scenario's JSON object".to_owned();
        return Err(fail(None, whole(message)));
    }
    // Check the JSON syntax in a separate pass, so that a syntax error in the next pass can only
    // concern the scenario's structure.
    let document: Value = serde_json::from_str(json)
        .map_err(|error| fail(error_position(&error), whole(syntax(&error))))?;
    let scenario = read(json).map_err(|(position, problem)| fail(position, problem))?;
    if let Some(path) = misplaced_list(&document, "", "") {
        let problem = FieldError::new(path, "found a list, expected an object");
        return Err(fail(position_of(json, &problem.path), problem));
    }
    let hash = xxh3_128(text.as_bytes());
    resolve::plan(&scenario, path_for_messages, (hash, document))
        .map_err(|problem| fail(position_of(json, &problem.path), problem))
}

/// Returns the JSON Schema of scenario files, for editors.
pub fn schema() -> Value {
    schemars::schema_for!(ScenarioFile).to_value()
}

fn check_size(bytes: usize) -> Result<(), String> {
    if bytes as u64 > MAX_FILE_BYTES {
        return Err("is larger than 16 MiB: no scenario needs that much".to_owned());
    }
    Ok(())
}

fn read(json: &str) -> Result<ScenarioFile, (Option<(usize, usize)>, FieldError)> {
    let mut reader = serde_json::Deserializer::from_str(json);
    serde_path_to_error::deserialize(&mut reader).map_err(|error| {
        let position = error_position(error.inner());
        let mut problem = FieldError::from_json("", &error);
        if error.inner().classify() == Category::Syntax {
            // The text is valid JSON, so serde found no key or a second key in an enum's object.
            problem.message = "expected an object with exactly one key".to_owned();
        }
        (position, problem)
    })
}

/// Fields that are lists.
const LISTS: [&str; 20] = [
    "behaviours",
    "between",
    "clients",
    "empirical",
    "expect",
    "findings",
    "from",
    "ignore",
    "lasts",
    "leads_to",
    "may",
    "names",
    "never",
    "nodes",
    "paths",
    "run",
    "slots",
    "start",
    "timeline",
    "to",
];

/// Returns the path of a list that stands where an object belongs. serde would accept it as the
/// object's fields in order, which no author intends.
fn misplaced_list(value: &Value, path: &str, field: &str) -> Option<String> {
    match value {
        Value::Array(_) if !LISTS.contains(&field) => Some(path.to_owned()),
        Value::Array(items) => (items.iter().enumerate())
            .find_map(|(index, item)| misplaced_list(item, &format!("{path}[{index}]"), "")),
        // Any setting can have a list of values.
        Value::Object(_) if field == "server_config" => None,
        Value::Object(fields) => fields.iter().find_map(|(name, inner)| {
            let dot = if path.is_empty() { "" } else { "." };
            misplaced_list(inner, &format!("{path}{dot}{name}"), name)
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    }
}

fn error_position(error: &serde_json::Error) -> Option<(usize, usize)> {
    (error.line() > 0).then(|| (error.line(), error.column().max(1)))
}

/// Describes a JSON syntax error.
fn syntax(error: &serde_json::Error) -> String {
    let detail = reword_serde_error(&error.to_string());
    match error.classify() {
        Category::Eof => format!("the JSON ends too early ({detail}): is the file truncated?"),
        Category::Syntax | Category::Data | Category::Io => format!("not JSON: {detail}"),
    }
}
