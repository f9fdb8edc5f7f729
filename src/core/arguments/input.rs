//! Input files of `report` and `--since`: detects their format, and explains unsupported ones.

use std::collections::BTreeMap;
use std::path::Path;

use rebound_batch::check::CheckReport;
use rebound_batch::files;
use rebound_batch::stored::{RealJob, ReportFromCheckpoints, inspect, is_checkpoint};
use rebound_sim::scenario::{nearest, resembles_scenario, reword_serde_error};
use rebound_stored::migrations;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use strum::IntoEnumIterator;

use crate::arguments::real::REAL_INPUTS;
use crate::arguments::stored::{find_scenario, warn_if_other_model};
use crate::arguments::{session, stdin};
use crate::exit::Failure;
use crate::hook::PartName;
use crate::render::report::run::RunPageData;
use crate::render::report::{ReportDocument, ReportPageKind, SweepWithFix};

/// The size limit of a scenario. A larger text is not parsed to see whether it resembles one.
const MAX_SCENARIO_BYTES: usize = 16 << 20;

/// The end of the errors of `report`, which accepts every input.
pub const EXPECTED: &str = "expected a scenario, or JSON that run, sweep, compare, check or audit wrote with --format json";

/// The contents of an input path.
pub enum ReportInput {
    /// A scenario or a session. The caller parses it.
    Scenario,
    /// A folder of scenarios to check.
    Folder,
    /// A JSON result or a checkpoint.
    Document(ReportDocument),
}

/// Reads `path`, or standard input for `-`.
///
/// # Errors
/// If it is neither a result nor a scenario. The message says what it is, and ends with `expected`.
pub fn read_input(path: &Path, expected: &str) -> Result<ReportInput, Failure> {
    if path.is_dir() {
        return Ok(ReportInput::Folder);
    }
    // A session is the file that `serve --record` writes. It describes a run, and is no result.
    if session::is_session(path) {
        return Ok(ReportInput::Scenario);
    }

    let name = if path == Path::new(stdin::ARGUMENT) {
        "standard input".to_owned()
    } else {
        path.display().to_string()
    };
    let found = if is_checkpoint(path) {
        ReportInput::Document(match inspect(path, &find_scenario)? {
            ReportFromCheckpoints::Sweep(sweep) => {
                ReportDocument::Sweep(Box::new(sweep.report), None)
            }
            ReportFromCheckpoints::Comparison(report) => ReportDocument::Compare(report),
            ReportFromCheckpoints::Unread(job) => {
                let real = REAL_INPUTS.require(&name)?;
                ReportDocument::OfPart(real.inspect_checkpoint(job, path)?)
            }
        })
    } else {
        read_and_recognise(path, &name, expected)?
    };

    if let ReportInput::Document(document) = &found {
        warn_if_other_model(&name, document.model());
    }
    Ok(found)
}

/// Reads a JSON result with this `schema`, for which `report` has no page. Errors end with `expected`.
pub fn read_document<T: DeserializeOwned>(
    path: &Path,
    schema: &str,
    expected: &str,
) -> Result<T, Failure> {
    let name = path.display();
    let json = &read_text(path)?;

    let tag = serde_json::from_str::<JsonSchemaTag>(json).ok();
    if tag
        .and_then(|tag| tag.schema)
        .is_none_or(|found| found != schema)
    {
        let message = match detect_format(json, expected) {
            Ok(_) => format!("is another kind of file: {expected}"),
            Err(message) => message,
        };
        return Err(Failure::of_input(format!("{name} {message}")));
    }

    files::deserialize(json)
        .map_err(|error| Failure::usage(format!("{name} is damaged ({error}): {expected}")))
}

/// Reads the file, or standard input, and tells a report from a scenario.
fn read_and_recognise(path: &Path, name: &str, expected: &str) -> Result<ReportInput, Failure> {
    let text = read_text(path)?;

    detect_format(&text, expected).or_else(|message| {
        // Results are strict JSON, so any other syntax is for the scenario's loader to judge.
        let extension = path.extension().and_then(|extension| extension.to_str());
        let has_scenario_extension = matches!(extension, Some("jsonc" | "yaml" | "yml"));
        let is_small = text.len() <= MAX_SCENARIO_BYTES;
        if has_scenario_extension || (is_small && resembles_scenario(&text)) {
            return Ok(ReportInput::Scenario);
        }
        Err(Failure::of_input(format!("{name} {message}")))
    })
}

fn read_text(path: &Path) -> Result<String, Failure> {
    if path != Path::new(stdin::ARGUMENT) {
        return Ok(files::read_json_text(path)?);
    }

    let bytes = stdin::bytes()
        .map_err(|why| Failure::usage(format!("cannot read standard input: {why}")))?;
    Ok(files::read_json_text_from(
        bytes,
        Path::new("standard input"),
    )?)
}

/// The fields of a JSON object. Their values are skipped, and take no memory.
type JsonFieldNames = BTreeMap<String, IgnoredAny>;

/// The field that names the format of a JSON document.
#[derive(Deserialize)]
struct JsonSchemaTag {
    schema: Option<Value>,
}

/// Detects the format of `text`. An error is the rest of a sentence that starts with the file
/// name.
fn detect_format(text: &str, expected: &str) -> Result<ReportInput, String> {
    if text.trim_ascii().is_empty() {
        return Err(format!("is empty: {expected}"));
    }

    let syntax_error = |error| describe_syntax_error(text, &error, expected);
    if !text.trim_ascii_start().starts_with('{') {
        let value = serde_json::from_str(text).map_err(syntax_error)?;
        return Err(format!("has {}: {expected}", describe_type(&value)));
    }

    let object: JsonFieldNames = serde_json::from_str(text).map_err(syntax_error)?;
    let header: JsonSchemaTag = serde_json::from_str(text).map_err(syntax_error)?;
    match &header.schema {
        Some(Value::String(schema)) => parse_by_schema(text, schema, expected),
        Some(other) => Err(format!(
            "has {} as \"schema\": {expected}",
            describe_type(other)
        )),
        // A scenario need not have a "schema" field, so its typical fields identify it.
        None if ["nodes", "cluster", "clients"]
            .iter()
            .any(|key| object.contains_key(*key)) =>
        {
            Ok(ReportInput::Scenario)
        }
        None if is_replay_event(&object) => Err(describe_replay_output(expected)),
        None if object.contains_key("$schema") && object.contains_key("properties") => {
            Err(format!("is a JSON Schema: {expected}"))
        }
        None => Err(format!("has no field \"schema\": {expected}")),
    }
}

/// Parses a report of the kind that `schema` names. Otherwise the error says whether the schema is
/// of another version, of a document that is no report, or unknown.
fn parse_by_schema(text: &str, schema: &str, expected: &str) -> Result<ReportInput, String> {
    let shown: String = schema.chars().take(80).collect();
    let (stem, version) = match schema.rsplit_once('/') {
        Some((stem, version)) => (stem, version.parse::<u64>().ok()),
        None => (schema, None),
    };

    let is_named = |kind: &ReportPageKind| kind.schema().split('/').next() == Some(stem);
    if let Some(kind) = ReportPageKind::iter().find(is_named) {
        if schema == kind.schema() {
            return parse(text, kind).map(ReportInput::Document);
        }
        let known = kind.schema();
        return Err(match version {
            Some(0) => format!(
                "has schema {shown:?}, which is older than this Rebound: it reads {known:?}; write \
                 the report again"
            ),
            Some(_) => format!(
                "has schema {shown:?}, which is from a newer Rebound: this one (version {}) reads \
                 {known:?}",
                env!("CARGO_PKG_VERSION")
            ),
            None => format!("has schema {shown:?}: expected {known:?}"),
        });
    }

    if let Some(what) = describe_other_format(stem) {
        let hint = match stem {
            "rebound.choices" => {
                "; `rebound run SCENARIO --schedule FILE --format json` produces a report"
            }
            "rebound.regressions" => "; `rebound check --format json` produces a report",
            "rebound.sweep-state" | "rebound.compare-state" | "rebound.audit-state" => {
                "; name its file instead of piping it"
            }
            _ => "",
        };
        return Err(format!("is {what}, schema {shown:?}: {expected}{hint}"));
    }

    let names: Vec<_> = ReportPageKind::iter().map(|kind| kind.schema()).collect();
    let near =
        nearest(schema, &names).map_or(String::new(), |near| format!(" (nearest: {near:?})"));
    Err(format!("has schema {shown:?}{near}: {expected}"))
}

/// Describes a JSON format of Rebound that has no page.
fn describe_other_format(stem: &str) -> Option<&'static str> {
    Some(match stem.strip_prefix("rebound.")? {
        "audit-state" => "the checkpoint of an audit (--resume)",
        "sweep-state" => "the checkpoint of a sweep (--resume)",
        "compare-state" => "the checkpoint of a comparison (--resume)",
        "serve" => "the output of serve (`serve --html` writes its page)",
        "choices" => "a schedule (run --record)",
        "regressions" => "a file of regression seeds",
        "conform" => "the output of conform",
        "behaviours" => "the output of versions",
        "report" => "the output of report --format json",
        "recording" => "a recording of real servers",
        _ => return None,
    })
}

fn parse(text: &str, kind: ReportPageKind) -> Result<ReportDocument, String> {
    Ok(match kind {
        ReportPageKind::Run => {
            // The first pass knows the position of a wrong value, and the second all fields.
            let report = deserialize(text, kind)?;
            let whole: rebound_batch::explain::ExplainedRunReport = deserialize(text, kind)?;
            ReportDocument::Run(Box::new(RunPageData {
                report,
                explanation: whole.explanation,
                details: Err("only the run's report is known.".to_owned()),
                cause: None,
            }))
        }
        ReportPageKind::Sweep => {
            // The flattened form would lose the position of an error.
            let report = deserialize(text, kind)?;
            let whole: SweepWithFix = deserialize(text, kind)?;
            ReportDocument::Sweep(Box::new(report), whole.fix.map(Box::new))
        }
        ReportPageKind::Compare => ReportDocument::Compare(Box::new(deserialize(text, kind)?)),
        ReportPageKind::Test => parse_real(text, RealJob::Test)?,
        ReportPageKind::Audit => parse_real(text, RealJob::Audit)?,
        ReportPageKind::Check => {
            // Only the text as it was written gives an error its position.
            let _: CheckReport = deserialize(text, kind)?;
            let mut report: Value = deserialize(text, kind)?;
            migrations::check::migrate(&mut report);
            let report = deserialize(&report.to_string(), kind)?;
            ReportDocument::Check(Box::new(report), Vec::new())
        }
    })
}

fn parse_real(text: &str, job: RealJob) -> Result<ReportDocument, String> {
    let real = REAL_INPUTS.get().ok_or_else(|| PartName::Real.absence())?;
    real.parse_report(job, text).map(ReportDocument::OfPart)
}

/// Parses a result of this `kind`. An error is the rest of a sentence that starts with the file name.
pub fn deserialize<T: DeserializeOwned>(text: &str, kind: ReportPageKind) -> Result<T, String> {
    files::deserialize(text).map_err(|error| {
        format!(
            "is not a valid {:?} document: {} (line {}, column {})",
            kind.schema(),
            reword_serde_error(&error.to_string()),
            error.line(),
            error.column()
        )
    })
}

fn describe_syntax_error(text: &str, error: &serde_json::Error, expected: &str) -> String {
    // `replay --format json` prints a sequence of values.
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<JsonFieldNames>();
    let first = values.next().and_then(Result::ok);
    if first.as_ref().is_some_and(is_replay_event) {
        return describe_replay_output(expected);
    }

    let line = error.line();
    let column = error.column();
    if first.is_some() {
        return format!("has trailing data at line {line}, column {column}: {expected}");
    }
    if text.starts_with('<') {
        return format!("is markup instead of JSON, perhaps an HTML report: {expected}");
    }
    if error.is_eof() {
        return format!("is truncated at line {line}, column {column}: write it again");
    }
    format!("is not JSON: {error}: {expected}")
}

fn is_replay_event(object: &JsonFieldNames) -> bool {
    object.contains_key("words") && object.contains_key("at_ns")
}

fn describe_replay_output(expected: &str) -> String {
    format!(
        "is the output of replay: {expected}; `rebound report SCENARIO --seed N` writes the page for \
         that run"
    )
}

fn describe_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_for(text: &str) -> String {
        match detect_format(text, EXPECTED) {
            Ok(_) => panic!("{text} is taken"),
            Err(message) => message,
        }
    }

    #[test]
    fn errors_name_what_the_input_is() {
        for (text, part) in [
            (" \n", "is empty"),
            ("[1]", "has a list"),
            ("{\"schema\": 7}", "has a number as \"schema\""),
            ("{\"schema\": \"rebound.sweep/2\"", "is truncated at line 1"),
            ("{\"schema\": \"rebound.sweep/2\"}", "from a newer Rebound"),
            ("{\"schema\": \"rebound.run/0\"}", "older than this Rebound"),
            (
                "{\"schema\": \"rebound.run/x\"}",
                "expected \"rebound.run/1\"",
            ),
            (
                "{\"schema\": \"rebound.sweeep/1\"}",
                "nearest: \"rebound.sweep/1\"",
            ),
            ("{\"schema\": \"junit\"}", "has schema \"junit\": expected"),
            (
                "{\"schema\": \"rebound.regressions/1\"}",
                "is a file of regression seeds",
            ),
            (
                "{\"schema\": \"rebound.check/1\"}",
                "document: missing field",
            ),
            (
                "{\"at_ns\":1,\"words\":\"x\"}\n{\"at_ns\":2,\"words\":\"y\"}\n",
                "is the output of replay",
            ),
            ("{\"at_ns\":1,\"words\":\"x\"}\n", "is the output of replay"),
            ("{} {}", "has trailing data at line 1, column 4"),
            ("<!doctype html>", "perhaps an HTML report"),
            ("{\"schema\": \"rebound.choices/1\"}", "is a schedule"),
            ("{\"a\": 1}", "has no field \"schema\""),
            ("nonsense", "is not JSON: expected"),
        ] {
            let message = error_for(text);
            assert!(message.contains(part), "{text}: {message}");
        }
    }

    #[test]
    fn regressions_are_known_by_their_schema() {
        let stem = rebound_batch::check::RegressionFile::SCHEMA.rsplit_once('/');
        assert!(describe_other_format(stem.unwrap().0).is_some());
    }

    #[test]
    fn a_scenario_is_recognised_but_not_parsed() {
        assert!(matches!(
            detect_format("{\"nodes\": 1}", EXPECTED),
            Ok(ReportInput::Scenario)
        ));
    }
}
