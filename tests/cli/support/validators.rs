//! Validators for the CI formats, based on public schemas and third-party parsers.

use std::path::Path;

use junit_parser::TestSuites;
use serde_json::Value;

use crate::ROOT;

fn schema(name: &str) -> String {
    let path = Path::new(ROOT).join("tests/schemas").join(name);
    std::fs::read_to_string(path).expect("a schema")
}

/// Returns the violations of the JUnit XML schema.
pub fn junit_objections(xml: &str) -> Vec<String> {
    let schema = schema("junit-10.xsd");
    let schema = uppsala::parse(&schema).expect("a schema in XML");
    let validator = uppsala::XsdValidator::from_schema(&schema).expect("a schema");
    match uppsala::parse(xml) {
        Err(error) => vec![error.to_string()],
        Ok(document) => {
            let objections = validator.validate(&document);
            objections.iter().map(ToString::to_string).collect()
        }
    }
}

/// Asserts that a document conforms to the JUnit XML schema, and parses it.
pub fn junit(xml: &str) -> TestSuites {
    let objections = junit_objections(xml);
    assert_eq!(objections, Vec::<String>::new(), "{xml}");
    junit_parser::from_reader(xml.as_bytes()).expect("JUnit XML")
}

/// Returns the violations of the SARIF schema.
pub fn sarif_objections(log: &Value) -> Vec<String> {
    // The published pattern is not a valid regular expression. The standard's errata correct it.
    let wrong = "^[a-zA-Z]{2}|^[a-zA-Z]{2}-[a-zA-Z]{2}]?$";
    let schema = schema("sarif-2.1.0.json").replace(wrong, "^[a-zA-Z]{2}(-[a-zA-Z]{2})?$");
    let schema: Value = serde_json::from_str(&schema).expect("JSON");
    let validator = jsonschema::options()
        .should_validate_formats(true)
        .build(&schema)
        .expect("a schema");
    let errors = validator.iter_errors(log);
    errors
        .map(|error| format!("{}: {error}", error.instance_path()))
        .collect()
}

/// Returns the text that a viewer shows for a message string, or `None` if a character of it is
/// syntax: a single brace (§3.11.5), or in plain text an unescaped bracket or backslash (§3.11.6).
fn shown_text(message: &str, is_plain: bool) -> Option<String> {
    let mut shown = String::new();
    let mut characters = message.chars();
    while let Some(character) = characters.next() {
        shown.push(match character {
            '{' | '}' => characters.next().filter(|next| *next == character)?,
            '\\' if is_plain => characters.next().filter(|next| r"\[]".contains(*next))?,
            '[' | ']' if is_plain => return None,
            _ => character,
        });
    }
    Some(shown)
}

/// Returns each message of a SARIF log as a viewer shows it, and asserts that all are mere text.
pub fn sarif_messages(value: &Value) -> Vec<String> {
    let of_field = |(name, field): (&String, &Value)| match (name.as_str(), field.as_str()) {
        ("text" | "markdown", Some(message)) => {
            vec![shown_text(message, name == "text").expect(message)]
        }
        _ => sarif_messages(field),
    };
    match value {
        Value::Object(fields) => fields.iter().flat_map(of_field).collect(),
        Value::Array(items) => items.iter().flat_map(sarif_messages).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}

/// Asserts that a log conforms to SARIF's schema and its syntax of messages, and returns the results of its run.
pub fn sarif(text: &str) -> Vec<Value> {
    let log: Value = serde_json::from_str(text).expect("JSON");
    assert_eq!(sarif_objections(&log), Vec::<String>::new(), "{text}");
    assert!(!sarif_messages(&log).is_empty(), "{text}");

    let run = &log["runs"][0];
    let rules = run["tool"]["driver"]["rules"].as_array().expect("rules");
    let results = run["results"].as_array().expect("results");
    for result in results {
        let index = result["ruleIndex"].as_u64().expect("an index");
        assert_eq!(rules[index as usize]["id"], result["ruleId"]);
    }
    results.clone()
}

#[test]
fn a_message_with_a_link_or_a_placeholder_is_not_mere_text() {
    for message in ["{0}", "a}", "{{{", "[a](1)", r"\\[a", r"a\n"] {
        assert_eq!(shown_text(message, true), None, "{message}");
    }
    assert_eq!(shown_text(r"{{0}}\[\\", true).unwrap(), r"{0}[\");
}

/// Guards against validators that accept everything.
#[test]
fn validators_reject_invalid_documents() {
    let right = "<testsuites name=\"x\"><testsuite name=\"a\" tests=\"1\" failures=\"0\" errors=\"0\">\
                 <testcase name=\"b\"/></testsuite></testsuites>";
    assert!(junit_objections(right).is_empty());
    for (part, other) in [
        ("<testcase name=\"b\"/>", "<testcase/>"),
        ("<testcase name=\"b\"/>", "<test name=\"b\"/>"),
        ("tests=\"1\" ", ""),
        ("name=\"x\"", "name=\"x\" skipped=\"0\""),
        ("name=\"b\"", "name=\"b\u{1}\""),
        ("name=\"b\"", "name=\"<b>\""),
    ] {
        let wrong = right.replacen(part, other, 1);
        assert!(!junit_objections(&wrong).is_empty(), "{wrong}");
    }
    let right = serde_json::json!({"version": "2.1.0", "runs": [
        {"tool": {"driver": {"name": "x", "informationUri": "https://a.example/b"}}, "results": []}
    ]});
    assert!(sarif_objections(&right).is_empty());
    for (pointer, value) in [
        ("/version", serde_json::json!("2.2")),
        ("/runs/0/tool/driver/name", serde_json::json!(5)),
        ("/runs/0/results", serde_json::json!([{"message": {}}])),
        (
            "/runs/0/tool/driver/informationUri",
            serde_json::json!("docs/a.md"),
        ),
    ] {
        let mut wrong = right.clone();
        *wrong.pointer_mut(pointer).expect("a place") = value;
        assert!(!sarif_objections(&wrong).is_empty(), "{pointer}");
    }
}
