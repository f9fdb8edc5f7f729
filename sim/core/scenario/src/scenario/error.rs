//! Scenario errors and their messages.

use std::fmt;

use rebound_server::text::hint;
use rebound_server::text::{escape, truncate};

/// The maximum length of a message in characters, so that it never echoes a huge value.
const MAX_MESSAGE: usize = 600;

/// The maximum length of a JSON path in characters. Its keys come from the user's document.
const MAX_PATH: usize = 100;

/// The start of serde's message for a field that the format lacks.
const UNKNOWN_FIELD: &str = "unknown field `";

/// The start of serde's message for a repeated field.
const DUPLICATE_FIELD: &str = "duplicate field `";

/// An error in a scenario. It displays as one line with the location, the value found and the value
/// expected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The file's path, as given.
    pub file: String,
    /// The line and column, counted from one, if they are known.
    pub position: Option<(usize, usize)>,
    /// The JSON path, such as `timeline[2].do.crash.node`. Empty for the whole document.
    pub path: String,
    /// The value found and the value expected.
    pub message: String,
}

impl ScenarioError {
    /// Returns an error about a whole file.
    pub fn of_file(file: impl Into<String>, message: String) -> ScenarioError {
        FieldError::new("", message).in_file(file)
    }
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", shorten_path(&escape(&self.file)))?;
        if let Some((line, column)) = self.position {
            write!(f, ":{line}:{column}")?;
        }
        if !self.path.is_empty() {
            write!(f, ": {}", truncate(&escape(&self.path), MAX_PATH))?;
        }
        write!(f, ": {}", shorten_quotes(&escape(&self.message)))
    }
}

impl std::error::Error for ScenarioError {}

/// The maximum length of a file's path in characters. The path may come from another file.
const MAX_FILE: usize = 180;

/// Shortens a long path to its end, which is the part that distinguishes files.
fn shorten_path(path: &str) -> String {
    let length = path.chars().count();
    if length <= MAX_FILE {
        return path.to_owned();
    }
    let end = path.chars().skip(length - MAX_FILE);
    ['…'].into_iter().chain(end).collect()
}

/// An error at a JSON path. [`ScenarioError`] adds the file and position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FieldError {
    pub path: String,
    pub message: String,
    /// The lowest and the highest allowed value, if a number is outside them.
    pub range: Option<[u64; 2]>,
    /// True if the field's name is mistaken, and not its value.
    pub concerns_key: bool,
    /// True if the value is out of range or contradicts another. An unknown or missing field, or a
    /// value of the wrong type, is a mistake of structure instead.
    pub concerns_meaning: bool,
}

impl FieldError {
    pub fn new(path: impl Into<String>, message: impl Into<String>) -> FieldError {
        FieldError {
            path: path.into(),
            message: message.into(),
            range: None,
            concerns_key: false,
            concerns_meaning: false,
        }
    }

    pub fn in_file(self, file: impl Into<String>) -> ScenarioError {
        ScenarioError {
            file: file.into(),
            position: None,
            path: self.path,
            message: self.message,
        }
    }

    /// Returns an error in the field's name.
    pub(crate) fn in_key(path: impl Into<String>, message: impl Into<String>) -> FieldError {
        FieldError {
            concerns_key: true,
            ..FieldError::new(path, message)
        }
    }

    /// Converts a serde error in the value at `path`.
    pub(crate) fn from_json(
        path: &str,
        error: &serde_path_to_error::Error<serde_json::Error>,
        range: Option<[u64; 2]>,
    ) -> FieldError {
        let inner = error.path().to_string();
        let path = match (path, inner.as_str()) {
            (path, ".") => path.to_owned(),
            ("", inner) => inner.to_owned(),
            (path, inner) if inner.starts_with('[') => format!("{path}{inner}"),
            (path, inner) => format!("{path}.{inner}"),
        };

        // serde has the kind of an error only in its own message, which is read before any rewording.
        let serde = error.inner().to_string();
        FieldError {
            concerns_key: serde.starts_with(UNKNOWN_FIELD) || serde.starts_with(DUPLICATE_FIELD),
            ..FieldError::new(path, reword(&serde, range))
        }
    }
}

/// Rewords a serde error in the terms of JSON, on one line of bounded length.
pub fn reword_serde_error(serde: &str) -> String {
    reword(serde, None)
}

/// `range` is that of the field's numbers, if it is known.
fn reword(serde: &str, range: Option<[u64; 2]>) -> String {
    // Drop serde_json's position: the caller prints it before the message.
    let text = match serde.rfind(" at line ") {
        Some(end) => &serde[..end],
        None => serde,
    };
    let text = reword_unknown_name(text, UNKNOWN_FIELD, "field", "fields")
        .or_else(|| reword_unknown_name(text, "unknown variant `", "value", "values"))
        .or_else(|| wrong_type(text, range))
        .or_else(|| reword_field_error(text, "missing field `", "missing field"))
        .or_else(|| reword_field_error(text, DUPLICATE_FIELD, "duplicate field"))
        .unwrap_or_else(|| text.to_owned());
    truncate(&shorten_quotes(&escape(&text)), MAX_MESSAGE)
}

/// Words that users write in place of each other. A hint names the one that is valid in its place.
const SYNONYMS: [&str; 18] = [
    "nodes servers hosts instances",
    "node server host target on",
    "timeline steps events actions",
    "do action",
    "at time start",
    "lasts duration for restart_after load_until phases",
    "replica_of primary master slaveof follows",
    "crash kill",
    "terminate stop shutdown",
    "pause freeze hang",
    "partition isolate split netsplit",
    "latency delay rtt spike extra network",
    "loss network drop packet_loss",
    "chance probability",
    "version versions release image",
    "config settings conf",
    "clients client library driver",
    "run command commands cmd failover",
];

/// The maximum length of quoted text, in characters.
const MAX_QUOTE: usize = 100;

/// Shortens the quoted parts of `text`, which come from the user's document.
fn shorten_quotes(text: &str) -> String {
    let parts = text.split('"').enumerate();
    let parts: Vec<String> = parts
        .map(|(index, part)| match index % 2 {
            0 => part.to_owned(),
            _ => truncate(part, MAX_QUOTE),
        })
        .collect();
    parts.join("\"")
}

/// Rewords ``unknown field `x`, expected one of `a`, `b` ``.
fn reword_unknown_name(text: &str, start: &str, kind: &str, plural: &str) -> Option<String> {
    let rest = text.strip_prefix(start)?;
    // The name may itself contain the separator, so split at the last one.
    let (found, expected) = rest
        .rsplit_once("`, expected ")
        .or_else(|| rest.rsplit_once("`, there are no "))
        // A struct with flattened fields does not list them.
        .or_else(|| rest.rsplit_once('`'))?;
    // Every second part stands between backticks.
    let names: Vec<&str> = expected.split('`').skip(1).step_by(2).collect();

    // If the name has a synonym that is valid here, the hint is based on that synonym.
    let groups = SYNONYMS
        .iter()
        .map(|group| group.split(' '))
        .filter(|group| group.clone().any(|word| word == found));
    let meant = groups
        .flatten()
        .find(|word| names.contains(word))
        .unwrap_or(found);

    let example = if (found, meant) == ("failover", "command") {
        r#". A failover is a command: {"command": {"node": "NAME", "run": ["FAILOVER"]}}"#
    } else {
        ""
    };
    Some(format!(
        "unknown {kind} {}{}{example}",
        rebound_server::text::quoted(found),
        hint(plural, meant, &names)
    ))
}

/// Rewords ``invalid type: integer `5`, expected a string``.
fn wrong_type(text: &str, range: Option<[u64; 2]>) -> Option<String> {
    let rest = text
        .strip_prefix("invalid type: ")
        .or_else(|| text.strip_prefix("invalid value: "))
        .or_else(|| text.strip_prefix("invalid length "))?;
    let (found, expected) = rest.rsplit_once(", expected ")?;

    let found = describe_found(found, expected);
    let expected = describe_expected(expected, range);
    Some(format!("found {found}, expected {expected}"))
}

/// Translates serde's description of the value that it found into the terms of a scenario file.
fn describe_found(found: &str, expected: &str) -> String {
    match found {
        "map" => "an object".to_owned(),
        "sequence" => "a list".to_owned(),
        "null" => "null".to_owned(),
        // serde would read an object's fields from a list, too, if there were enough of them.
        length if length.parse::<usize>().is_ok() => {
            if expected.contains("tuple") {
                format!("a list of length {length}")
            } else {
                "a list".to_owned()
            }
        }
        other => shorten_in_quotes(other),
    }
}

/// Translates the Rust type that serde expected into the terms of a scenario file. `range` holds
/// the limits of a numeric field, if they are known.
fn describe_expected(expected: &str, range: Option<[u64; 2]>) -> String {
    match expected {
        // Apart from ports, the range of a type is far wider than that of its fields.
        "u8" | "u16" | "u32" | "u64" => {
            let port_range = (expected == "u16").then_some([0, 65_535]);
            match range.or(port_range) {
                Some([least, most]) => format!("a whole number from {least} to {most}"),
                None => "a whole number from 0 up to the field's limit".to_owned(),
            }
        }
        "a boolean" => "true or false".to_owned(),
        "a sequence" => "a list".to_owned(),
        "a map" => "an object".to_owned(),
        // `struct variant Shape::Uniform`
        variant if variant.contains("variant ") => "an object".to_owned(),
        other => match other.strip_prefix("a tuple of size ") {
            Some(size) => format!("a list of {size} values"),
            None => other.trim_start_matches("struct ").to_owned(),
        },
    }
}

/// Rewords ``missing field `x` ``.
fn reword_field_error(text: &str, start: &str, what: &str) -> Option<String> {
    let name = text.strip_prefix(start)?.strip_suffix('`')?;
    Some(format!("{what} {}", rebound_server::text::quoted(name)))
}

/// Removes the backticks from serde's description of a value, or truncates a long one.
fn shorten_in_quotes(text: &str) -> String {
    match text.char_indices().nth(100) {
        None => text.replace('`', ""),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn serde_errors_are_reworded() {
        for (serde, ours) in [
            (
                "unknown field `nod`, expected one of `node`, `run` at line 3 column 5",
                "unknown field \"nod\" (nearest: \"node\"; fields are \"node\", \"run\")",
            ),
            (
                "unknown variant `fifos`, expected `fifo` or `seeded`",
                "unknown value \"fifos\" (nearest: \"fifo\"; values are \"fifo\", \"seeded\")",
            ),
            (
                "missing field `name` at line 1 column 2",
                "missing field \"name\"",
            ),
            (
                "invalid type: integer `5`, expected u16",
                "found integer 5, expected a whole number from 0 to 65535",
            ),
            (
                "invalid type: map, expected a boolean",
                "found an object, expected true or false",
            ),
            (
                "invalid type: sequence, expected struct variant Shape::Uniform",
                "found a list, expected an object",
            ),
            (
                "invalid length 1, expected a tuple of size 2",
                "found a list of length 1, expected a list of 2 values",
            ),
        ] {
            assert_eq!(reword_serde_error(serde), ours);
        }
    }

    #[test]
    fn quoted_values_are_truncated_but_expectations_are_not() {
        let message =
            reword_serde_error(&format!("duration \"{}\": expected 5s", "x".repeat(9_999)));
        assert!(message.starts_with("duration \"xxx") && message.ends_with("x…\": expected 5s"));
        assert!(message.chars().count() < 150, "{message}");
    }

    #[test]
    fn a_name_with_a_line_break_stays_on_the_line() {
        let text = "{\"name\": \"w\", \"nodes\": [], \"a\\nb\": 1}";
        let error = crate::scenario::parse(text, "w.json").expect_err("no such field");
        assert_eq!(error.to_string().lines().count(), 1, "{error}");
        let text = format!(
            "{{\"name\": \"w\", \"nodes\": [{{\"{}\": 1}}]}}",
            "x".repeat(9_999)
        );
        let error = crate::scenario::parse(&text, "w.json").expect_err("no such field");
        assert!(error.to_string().chars().count() < 500, "{error}");
        let path = format!("{}/w.json", "x".repeat(9_999));
        let error = crate::scenario::parse("{}", &path).expect_err("no name");
        let text = error.to_string();
        assert!(
            text.starts_with("…x") && text.contains("x/w.json:1:"),
            "{text}"
        );
    }
}
