//! Loading of scenario files.

use std::borrow::Cow;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use rebound_engine::CompactSort;
use rebound_server::valkey::FORMER_PATCHES;
use rebound_server::valkey::NodeId;
use rebound_stored::decode;
use rebound_stored::migrations::library_names::{rename_libraries, successor};
use rebound_stored::migrations::scenario::{hashed_text, stored_hash};
use rebound_stored::migrations::scenario_format::{ScenarioFormat, without_format_line};
use serde_json::Value;
use serde_json::error::Category;
use xxhash_rust::xxh3::xxh3_128;

use super::error::{FieldError, ScenarioError};
use super::format::ScenarioFile;
use super::normalize::{NormalizationResult, normalize, normalize_in};
use super::patches;
use super::plan::Plan;
use super::programs::requests::RequestNames;
use super::recovery::independent_errors;
use super::steps::{self, StepSpec};
use super::syntax::{self, FORMATS, line_and_column};
use super::{defaults, json_path, nulls, removed_libraries, resolve};

/// The maximum size of a scenario file: 16 MiB, enough for the choices of a run with a thousand
/// clients. A larger file is refused without being read to its end.
pub(crate) const MAX_FILE_BYTES: u64 = 16 << 20;

/// The maximum number of duplicate keys that are reported. Locating one reads the whole text.
const MAX_SPELLING_ERRORS: usize = 50;

/// The errors to report for an invalid scenario.
#[derive(Copy, Clone, PartialEq, Eq)]
enum ErrorReportingMode {
    First,
    All,
}

/// Reads and validates a scenario file in JSON or YAML.
///
/// # Errors
/// The first mistake, if the file cannot be read or is invalid.
pub fn load(path: &Path) -> Result<Plan, ScenarioError> {
    parse_bytes(
        &read_file(path)?,
        &path.display().to_string(),
        ErrorReportingMode::First,
    )
    .map_err(|mut all| all.swap_remove(0))
}

/// Like [`load`], but does not stop at the first mistake.
///
/// # Errors
/// The mistakes that do not depend on each other, in the file's order. There is at least one.
pub fn load_with_all_errors(path: &Path) -> Result<Plan, Vec<ScenarioError>> {
    let bytes = read_file(path).map_err(|error| vec![error])?;
    parse_bytes(&bytes, &path.display().to_string(), ErrorReportingMode::All)
}

/// Like [`load_with_all_errors`], but reads from `input`. `path_for_messages` names it in errors
/// and replay commands.
///
/// # Errors
/// As `load_with_all_errors`.
pub fn read_with_all_errors(
    input: impl Read,
    path_for_messages: &str,
) -> Result<Plan, Vec<ScenarioError>> {
    let bytes =
        read_bytes(input).map_err(|why| vec![ScenarioError::of_file(path_for_messages, why)])?;
    parse_bytes(&bytes, path_for_messages, ErrorReportingMode::All)
}

/// Returns the text of a scenario file.
///
/// # Errors
/// If the file cannot be read, is too large, or is not text.
pub fn read_text(path: &Path) -> Result<String, ScenarioError> {
    let bytes = read_file(path)?;
    let text = decode(&bytes).strict().map(Cow::into_owned);
    text.map_err(|why| ScenarioError::of_file(path.display().to_string(), why.to_string()))
}

fn read_file(path: &Path) -> Result<Vec<u8>, ScenarioError> {
    let bytes = if path.is_dir() {
        Err("is a directory: expected a scenario file".to_owned())
    } else {
        File::open(path)
            .map_err(describe_read_error)
            .and_then(read_bytes)
    };
    bytes.map_err(|why| ScenarioError::of_file(path.display().to_string(), why))
}

/// Parses and validates a scenario. `path_for_messages` names it in errors and replay commands.
///
/// # Errors
/// The first mistake, if the scenario is invalid.
pub fn parse(text: &str, path_for_messages: &str) -> Result<Plan, ScenarioError> {
    parse_bytes(
        text.as_bytes(),
        path_for_messages,
        ErrorReportingMode::First,
    )
    .map_err(|mut all| all.swap_remove(0))
}

/// Validates a scenario that is already in memory. Apart from its hash, the plan is the one that
/// [`parse`] returns for the document's JSON text.
///
/// # Errors
/// The first mistake, if the scenario is invalid.
pub fn validate_document(document: &Value, path_for_messages: &str) -> Result<Plan, ScenarioError> {
    let text = hashed_text(document);
    let mut normalized = document.clone();
    let spelling = normalize(&mut normalized);
    let hash = scenario_hash(text.as_bytes(), &normalized, &spelling);

    if check_size(text.len()).is_ok()
        && spelling.errors.is_empty()
        && let Ok(mut plan) = validate_stored(&normalized, &spelling, path_for_messages, hash)
    {
        plan.client_secret = spelling.client_secret;
        return Ok(plan);
    }

    // An error has a position in the text, which only the parser knows.
    parse(&document.to_string(), path_for_messages)
}

/// Returns the hash of a scenario's `bytes`, or that of its `normalized` document if it has a
/// password. Reports show the hash, and it must not allow guessing a password.
fn scenario_hash(bytes: &[u8], normalized: &Value, spelling: &NormalizationResult) -> u128 {
    let hash = if spelling.removed_password || spelling.client_secret.is_some() {
        xxh3_128(hashed_text(normalized).as_bytes())
    } else if let Some(format) = spelling.stated_format {
        stored_hash(xxh3_128(&without_format_line(bytes, format)))
    } else {
        stored_hash(xxh3_128(bytes))
    };

    // A stated format counts only if it changes the meaning, so stored results outlive its addition.
    if spelling.format() == spelling.implied_format {
        hash
    } else {
        xxh3_128(format!("{hash:032x} {}", spelling.format().number()).as_bytes())
    }
}

fn describe_read_error(error: std::io::Error) -> String {
    format!("cannot be read: {error}")
}

fn read_bytes(input: impl Read) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    (input.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)).map_err(describe_read_error)?;
    check_size(bytes.len())?;
    Ok(bytes)
}

/// Decodes, parses, normalizes and validates a scenario. The errors are in the text's order.
fn parse_bytes(
    bytes: &[u8],
    file: &str,
    extent: ErrorReportingMode,
) -> Result<Plan, Vec<ScenarioError>> {
    check_size(bytes.len()).map_err(|why| vec![ScenarioError::of_file(file, why)])?;
    let decoded = decode(bytes).strict();
    let text: &str = &decoded.map_err(|why| vec![ScenarioError::of_file(file, why.to_string())])?;
    if text.trim().is_empty() {
        let message = format!("is empty: {FORMATS}");
        return Err(vec![ScenarioError::of_file(file, message)]);
    }

    let error_at = |offset, path, message| ScenarioError {
        position: Some(line_and_column(text, offset)),
        path,
        ..ScenarioError::of_file(file, message)
    };
    let tree = syntax::parse(text, file)
        .map_err(|error| vec![error_at(error.offset, String::new(), error.message)])?;

    let mut errors = Vec::new();
    let mut document = tree.to_value("", &mut errors);
    let mut spelling = normalize_in(&mut document, syntax::notation(text, &tree));
    errors.append(&mut spelling.errors);
    if spelling.stated_format == Some(ScenarioFormat::Current) {
        errors.extend(removed_libraries::errors_in(&document));
    }
    errors.truncate(MAX_SPELLING_ERRORS);
    let hash = scenario_hash(bytes, &document, &spelling);

    // After an error of spelling, validation adds errors only if all are wanted and there are nodes.
    let invalid = match (validate_stored(&document, &spelling, file, hash), extent) {
        (Ok(mut plan), _) if errors.is_empty() => {
            plan.client_secret = spelling.client_secret;
            return Ok(plan);
        }
        (Ok(_), _) => Vec::new(),
        (Err(_), _) if spelling.lacks_nodes => Vec::new(),
        (Err(_), ErrorReportingMode::First) if !errors.is_empty() => Vec::new(),
        (Err(error), ErrorReportingMode::First) => vec![error],
        (Err(_), ErrorReportingMode::All) => {
            independent_errors(document, |document| validate(document, file, hash).err())
        }
    };

    // Validation has seen canonical keys, but the author must find the written ones.
    errors.extend(invalid.into_iter().map(|error| FieldError {
        path: spelling.written_path(&error.path),
        ..error
    }));
    let mask = spelling.secrets.error_mask();
    let locate = |error: FieldError| {
        let (key, value) = tree.offsets(&error.path);
        let offset = if error.concerns_key { key } else { value };
        error_at(offset, mask(&error.path), mask(&error.message))
    };
    let mut errors: Vec<ScenarioError> = errors.into_iter().map(locate).collect();
    errors.compact_sort_by_key(|error| error.position);
    Err(errors)
}

/// Validates a normalized document under the defaults of its format.
fn validate_stored(
    document: &Value,
    spelling: &NormalizationResult,
    file: &str,
    hash: u128,
) -> Result<Plan, FieldError> {
    // The releases that wrote no format called a patch by the name of its line.
    let mut document = Cow::Borrowed(document);
    if patches::is_recording(&document) && ScenarioFormat::stated_in(&document).is_none() {
        patches::pin_all(document.to_mut(), FORMER_PATCHES);
    }

    if spelling.format() == ScenarioFormat::Current {
        return validate(&document, file, hash);
    }

    let stated = defaults::state_former(&document)?;
    let mut plan = validate(&stated, file, hash)?;
    plan.former_defaults.add_differences("", &document, &stated);
    Ok(plan)
}

/// Validates a normalized document, in which a field that is `null` counts as omitted.
pub(super) fn validate(document: &Value, file: &str, hash: u128) -> Result<Plan, FieldError> {
    let mut document = Cow::Borrowed(document);
    loop {
        let error = match validate_as_written(&document, file, hash) {
            Ok(plan) => return Ok(plan),
            Err(error) => error,
        };
        match nulls::without_rejected_null(&document, &error) {
            Some(smaller) => document = Cow::Owned(smaller),
            None => return Err(error),
        }
    }
}

fn validate_as_written(document: &Value, file: &str, hash: u128) -> Result<Plan, FieldError> {
    let mut steps = document["timeline"].as_array().into_iter().flatten();
    let mut names = RequestNames::default();
    if steps.any(|step| step["when"]["request"].is_string()) {
        // Until a run shows the request, it is taken to go to a shard that has a replica.
        let mut deployment = document.clone();
        deployment["timeline"] = Value::Array(Vec::new());
        let plan = Plan {
            written: document.clone().into(),
            ..validate(&deployment, file, hash)?
        };
        let primary = plan.nodes.iter().find_map(|node| node.replica_of);
        names = RequestNames::of(&plan, primary.unwrap_or(NodeId(0)), None);
    }
    validate_for(document, file, hash, &names)
}

/// Validates a normalized document whose timeline has these values for the names of a request.
pub(super) fn validate_for(
    document: &Value,
    file: &str,
    hash: u128,
    names: &RequestNames,
) -> Result<Plan, FieldError> {
    let mut substituted = Cow::Borrowed(document);
    if !names.is_empty() {
        names.substitute(&mut substituted.to_mut()["timeline"]);
    }
    let scenario = read(&substituted)?;
    if let Some(path) = misplaced_list(document, "", "") {
        return Err(FieldError::new(path, "found a list, expected an object"));
    }
    let resolved = resolve::plan(&Arc::new(scenario), file, (hash, document.clone()));
    let mut plan = resolved.map_err(|error| FieldError {
        concerns_meaning: true,
        ..error
    })?;
    if !names.is_empty() {
        plan.request_names = names.clone();
        plan.document = Arc::new(read(document)?);
    }
    Ok(plan)
}

impl Plan {
    /// Returns the plan with further steps, in which the names of a request have these values.
    ///
    /// # Errors
    /// If a step does not fit the deployment or the phases.
    pub fn with_more_steps(
        &self,
        more: &[StepSpec],
        names: &RequestNames,
    ) -> Result<Plan, ScenarioError> {
        let mut document = Value::clone(&self.written);
        document["timeline"] = steps::write(more);
        names.substitute(&mut document["timeline"]);

        let mut plan = self.clone();
        read(&document)
            .and_then(|scenario| resolve::append_timeline(&mut plan, &scenario))
            .map_err(|error| ScenarioError::of_file(&self.name, error.message))?;
        Ok(plan)
    }
}

fn check_size(bytes: usize) -> Result<(), String> {
    if bytes as u64 > MAX_FILE_BYTES {
        return Err("is larger than 16 MiB: no scenario needs that much".to_owned());
    }
    Ok(())
}

/// The only instance of the scenario's deserializer, which takes long to compile.
pub(super) fn deserialize(
    document: &Value,
) -> Result<ScenarioFile, serde_path_to_error::Error<serde_json::Error>> {
    // The written document keeps a removed name, because the former defaults may still be applied to
    // it, and they give its successor another meaning.
    let mut document = Cow::Borrowed(document);
    if !removed_libraries::errors_in(&document).is_empty() {
        rename_libraries(document.to_mut(), successor);
    }

    serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_str(
        &document.to_string(),
    ))
}

/// Returns the range of the number at `path`. Only validation knows it, so this tries a number that
/// is too large.
fn range_at(document: &Value, path: &str) -> Option<[u64; 2]> {
    let mut document = document.clone();
    let scenario = [u32::MAX, u16::MAX.into(), u8::MAX.into()]
        .into_iter()
        .find_map(|largest| {
            *json_path::get_mut(&mut document, path)? = largest.into();
            deserialize(&document).ok()
        })?;
    let error = resolve::plan(&Arc::new(scenario), "", (0, document)).err()?;
    error.range.filter(|_| error.path == path)
}

fn read(document: &Value) -> Result<ScenarioFile, FieldError> {
    deserialize(document).map_err(|error| {
        let range = range_at(document, &error.path().to_string());
        let mut problem = FieldError::from_json("", &error, range);
        if error.inner().classify() == Category::Syntax {
            // The text is valid JSON, so serde found no key or a second key in an enum's object.
            problem.message = "expected an object with exactly one key".to_owned();
        }
        problem
    })
}

/// Fields that are lists.
const LISTS: &[&str] = &[
    "between",
    "clients",
    "empirical",
    "expect",
    "families",
    "findings",
    "from",
    "ignore",
    "instances",
    "known_problems",
    "lasts",
    "leads_to",
    "may",
    "names",
    "never",
    "nodes",
    "paths",
    "records",
    "run",
    "servers",
    "slots",
    "start",
    "timeline",
    "to",
    "trouble",
    "unknowns",
    "versions",
];

/// Returns the path of a list that stands where an object belongs. serde would accept it as the
/// object's fields in order, which no author intends.
fn misplaced_list(value: &Value, path: &str, field: &str) -> Option<String> {
    match value {
        // The groups of a partition are lists themselves.
        Value::Array(_) if field == "groups" => None,
        Value::Array(_) if !LISTS.contains(&field) => Some(path.to_owned()),
        Value::Array(items) => (items.iter().enumerate())
            .find_map(|(index, item)| misplaced_list(item, &format!("{path}[{index}]"), "")),
        // Any setting can have a list of values, and a raw command can be a list of arguments.
        Value::Object(_) if matches!(field, "server_config" | "send") => None,
        Value::Object(fields) => fields
            .iter()
            .find_map(|(name, inner)| misplaced_list(inner, &json_path::join(path, name), name)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    }
}
