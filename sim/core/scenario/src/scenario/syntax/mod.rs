//! Parses a scenario (JSON, JSON with comments, or YAML) into a tree with source positions.

mod json;
mod manifest;
pub(super) mod to_yaml;
mod yaml;

use std::path::Path;

use serde_json::{Map, Value};

use super::error::FieldError;
use super::json_path::{join, split_index, strip_key};
use rebound_server::text::{lookalike, quoted};
use rebound_stored::migrations::scenario_format::ScenarioNotation;

pub use manifest::ManifestNode;
pub(super) use yaml::plain_scalar;

/// The extensions of scenario files, in the order in which a bare name tries them.
pub const SCENARIO_EXTENSIONS: [&str; 4] = ["json", "jsonc", "yaml", "yml"];

/// The end of a message about a file in another format.
pub(super) const FORMATS: &str = "expected a scenario in JSON (comments are allowed) or YAML";

/// The maximum nesting of lists and objects.
const MAX_DEPTH: usize = 100;

/// The maximum number of objects. One takes a few bytes in a file, but kilobytes during validation.
const MAX_OBJECTS: usize = 100_000;

/// A value and its place in the text.
#[derive(Clone, Debug)]
pub(super) struct SyntaxNode {
    /// In bytes.
    offset: usize,
    content: SyntaxNodeValue,
    /// Its custom YAML tag, without the `!`.
    tag: Option<Box<str>>,
}

#[derive(Clone, Debug)]
enum SyntaxNodeValue {
    Scalar(Value),
    List(Vec<SyntaxNode>),
    Object(Vec<SyntaxField>),
}

#[derive(Clone, Debug)]
struct SyntaxField {
    key: String,
    /// The key's offset in bytes.
    offset: usize,
    value: SyntaxNode,
}

/// A text that is not well-formed. The message never quotes the text, which may hold a password.
#[derive(Debug)]
pub(super) struct ScenarioSyntaxError {
    /// In bytes.
    pub offset: usize,
    pub message: String,
}

impl ScenarioSyntaxError {
    fn new(offset: usize, message: impl Into<String>) -> ScenarioSyntaxError {
        let message = message.into();
        ScenarioSyntaxError { offset, message }
    }

    fn too_deep(offset: usize) -> ScenarioSyntaxError {
        let message = format!("recursion limit exceeded: expected {MAX_DEPTH} levels at most");
        ScenarioSyntaxError::new(offset, message)
    }

    fn too_many(offset: usize, limit: usize, things: &str) -> ScenarioSyntaxError {
        let message = format!("has more than {limit} {things}: no scenario needs that many");
        ScenarioSyntaxError::new(offset, message)
    }
}

/// Parses `text`. Its content selects the format, and the extension of `file` decides for a text
/// that could be either.
pub(super) fn parse(text: &str, file: &str) -> Result<SyntaxNode, ScenarioSyntaxError> {
    if is_toml(text) {
        return Err(ScenarioSyntaxError::new(0, format!("is TOML: {FORMATS}")));
    }
    if !text.trim_start().starts_with(['{', '[', '/']) {
        return yaml::parse(text);
    }
    let extension = Path::new(file)
        .extension()
        .and_then(|extension| extension.to_str());
    json::parse(text).or_else(|error| match extension {
        Some("yaml" | "yml") => yaml::parse(text),
        Some("json" | "jsonc") => Err(error),
        Some(_) | None => yaml::parse(text).map_err(|_| error),
    })
}

/// Returns the notation of `text`, whose tree is `root`. Comments have no effect on it.
pub(super) fn notation(text: &str, root: &SyntaxNode) -> ScenarioNotation {
    if text.as_bytes().get(root.offset) == Some(&b'{') {
        ScenarioNotation::Json
    } else {
        ScenarioNotation::BlockYaml
    }
}

/// Returns whether the first line with content is `key = …`, `[table]` or `[[table]]`.
fn is_toml(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
    let line = first.unwrap_or_default();
    let key = match line.strip_prefix('[') {
        Some(table) => table
            .strip_suffix(']')
            .map(|name| name.trim_matches(['[', ']'])),
        None => line.split_once('=').map(|(key, _)| key.trim_end()),
    };
    key.is_some_and(|key| {
        key.starts_with(|c: char| c.is_ascii_alphabetic())
            && (key.chars()).all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c))
    })
}

/// Reads a JSON number. A decimal that a float would alter stays text: 8.10 is not version 8.1.
fn parse_number(text: &str) -> Option<Value> {
    let number: serde_json::Number = text.parse().ok()?;
    let is_decimal = text.contains('.') && text.chars().all(|c| c.is_ascii_digit() || c == '.');
    Some(if is_decimal && number.to_string() != text {
        text.into()
    } else {
        number.into()
    })
}

impl SyntaxNode {
    /// Converts the tree at `path`, and adds an error for each key that an object repeats.
    pub(crate) fn to_value(&self, path: &str, errors: &mut Vec<FieldError>) -> Value {
        match &self.content {
            SyntaxNodeValue::Scalar(value) => value.clone(),
            SyntaxNodeValue::List(items) => (items.iter().enumerate())
                .map(|(index, item)| item.to_value(&format!("{path}[{index}]"), errors))
                .collect(),
            SyntaxNodeValue::Object(fields) => {
                let mut object = Map::new();
                for SyntaxField { key, value, .. } in fields {
                    let inner = join(path, key);
                    let value = value.to_value(&inner, errors);
                    // As in valkey.conf, the last line of a setting counts.
                    let may_repeat = path.ends_with("server_config");
                    if object.insert(key.clone(), value).is_some() && !may_repeat {
                        let message = format!("duplicate field {}", quoted(key));
                        errors.push(FieldError::in_key(inner, message));
                    }
                }
                Value::Object(object)
            }
        }
    }

    /// Returns the offsets of the key and of the value at `path`, or of its nearest ancestor.
    pub(crate) fn offsets(&self, mut path: &str) -> (usize, usize) {
        let mut key = self.offset;
        let mut node = self;
        loop {
            let child = match &node.content {
                SyntaxNodeValue::Scalar(_) => None,
                SyntaxNodeValue::List(items) => split_index(path).and_then(|(index, rest)| {
                    items.get(index).map(|item| (item.offset, item, rest))
                }),
                // A key may itself contain a dot, so the longest match wins.
                SyntaxNodeValue::Object(fields) => (fields.iter())
                    .filter_map(|field| {
                        Some((field.offset, &field.value, strip_key(path, &field.key)?))
                    })
                    .max_by_key(|(_, _, rest)| path.len() - rest.len()),
            };
            match child {
                Some(child) => (key, node, path) = child,
                None => return (key, node.offset),
            }
        }
    }
}

/// Returns the line and column of a byte offset, counted from one.
pub(super) fn line_and_column(text: &str, offset: usize) -> (usize, usize) {
    position_at(text, &line_starts(text), offset)
}

/// Returns the offset of each line. A line ends with LF, CR LF or CR.
fn line_starts(text: &str) -> Vec<usize> {
    let breaks = text.match_indices(['\n', '\r']).map(|(offset, _)| offset);
    let ends = breaks.filter(|offset| !text[*offset..].starts_with("\r\n"));
    std::iter::once(0).chain(ends.map(|end| end + 1)).collect()
}

fn position_at(text: &str, line_starts: &[usize], offset: usize) -> (usize, usize) {
    let offset = text.floor_char_boundary(offset);
    let line = line_starts.partition_point(|start| *start <= offset);
    let before = &text[line_starts[line - 1]..offset];
    (line, before.chars().count() + 1)
}

/// The positions of the values in a JSON or YAML text.
pub struct ValuePositions {
    text: String,
    root: SyntaxNode,
    line_starts: Vec<usize>,
}

impl ValuePositions {
    /// Parses `text`, unless it is not well-formed.
    pub fn parse(text: String) -> Option<ValuePositions> {
        Some(ValuePositions {
            root: parse(&text, "").ok()?,
            line_starts: line_starts(&text),
            text,
        })
    }

    /// Returns the line and column, counted from one, of the value at `path`, such as
    /// `timeline[2].do.crash`. If the value is absent, this returns those of its nearest ancestor.
    pub fn of(&self, path: &str) -> (usize, usize) {
        let (_, offset) = self.root.offsets(path);
        position_at(&self.text, &self.line_starts, offset)
    }
}

/// Returns whether `text` is meant as a scenario, valid or not: it is TOML, or a JSON or YAML
/// object with `nodes`, `cluster` or `clients`.
pub fn resembles_scenario(text: &str) -> bool {
    let Ok(SyntaxNodeValue::Object(fields)) = parse(text, "").map(|root| root.content) else {
        return is_toml(text);
    };
    let has = |key: &str| fields.iter().any(|field| field.key == key);
    !has("schema") && (has("nodes") || has("cluster") || has("clients"))
}

/// The top-level fields that only a scenario is likely to have.
const DISTINCTIVE_FIELDS: [&str; 7] = [
    "nodes",
    "clients",
    "timeline",
    "phases",
    "expect",
    "behaviour",
    "behavior",
];

/// Returns whether a YAML text clearly belongs to another tool, like a Compose file, a workflow or a
/// Kubernetes manifest. A scenario with a mistake, even one of syntax, does not.
pub fn is_unrelated_yaml(text: &str) -> bool {
    let root = parse(text, ".yaml").map(|root| root.content);
    let keys: Vec<&str> = match &root {
        Ok(SyntaxNodeValue::Object(fields)) => fields.iter().map(|field| &*field.key).collect(),
        Ok(_) => Vec::new(),
        Err(_) => outer_keys(text),
    };
    let has = |key: &&str| keys.contains(key);
    // `name` and `nodes` are the required fields, so one of them survives a single typo.
    let is_misspelt = |key: &&str| lookalike(key, &["nodes"]).is_some();
    let is_named_scenario = has(&"name") && (keys.len() == 1 || keys.iter().any(is_misspelt));
    has(&"apiVersion") || !(is_named_scenario || DISTINCTIVE_FIELDS.iter().any(has))
}

/// Guesses the top-level keys of a malformed text: those of the least indented lines, or all keys if
/// it is in flow style.
fn outer_keys(text: &str) -> Vec<&str> {
    let lines = text
        .lines()
        .filter(|line| line.contains(':') && !line.trim_start().starts_with('#'));
    let indent = |line: &&str| line.len() - line.trim_start().len();
    let least = lines.clone().map(|line| indent(&line)).min();
    let is_flow = text.trim_start().starts_with('{');
    let outer = lines.filter(|line| is_flow || Some(indent(line)) == least);
    let members = outer.flat_map(|line| line.split(move |c| is_flow && "{,".contains(c)));
    let keys = members.filter_map(|member| Some(member.split_once(':')?.0));
    keys.map(|key| key.trim().trim_matches(['"', '\'']))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position_of(text: &str, path: &str) -> Option<(usize, usize)> {
        Some(ValuePositions::parse(text.to_owned())?.of(path))
    }

    #[test]
    fn only_files_of_other_tools_are_unrelated() {
        for text in [
            "",
            "- hosts: all\n",
            "name: CI\non: push\njobs: {test: {clients: 1}}\n",
            "apiVersion: kind.x-k8s.io/v1alpha4\nnodes: [{role: worker}]\n",
            "kind: Service\n---\nkind: Pod\n",
            "valkey:\n  nodes: {{ .Values.count }\n",
        ] {
            assert!(is_unrelated_yaml(text), "{text}");
        }
        for text in [
            "name: a\nnodes: [{name: a}]\n",
            "name: a\n",
            "nmae: a\nnodes: []\n",
            "name: a\nnode: [{name: a}]\n",
            "name: a\ntimeline: []\n",
            "# A drill.\nname: a\nnodes: [{name: a}\n",
            "{\"name\": \"a\", \"nodes\": [\n",
        ] {
            assert!(!is_unrelated_yaml(text), "{text}");
        }
    }

    #[test]
    fn a_missing_path_resolves_to_its_nearest_ancestor() {
        let json = "{\n  \"a\": [1, {\"b\\\"]\": \"}\", \"c\": 5}],\n  \"d\": {}\n}";
        for (path, position) in [
            ("", (1, 1)),
            ("a", (2, 8)),
            ("a[0]", (2, 9)),
            ("a[1].c", (2, 31)),
            ("a[2]", (2, 8)),
            ("d", (3, 8)),
            ("d.e.f", (3, 8)),
            ("x", (1, 1)),
        ] {
            assert_eq!(position_of(json, path), Some(position), "{path}");
        }
    }

    #[test]
    fn positions_count_comments_and_characters() {
        let json = "// \"a\": {\r\n{/* é */ \"a.b\": [1, 2,],}";
        assert_eq!(position_of(json, "a.b[1]"), Some((2, 21)));
        let yaml = "# é\na:\n  - é: 1\n  - {é: 1, b: 2}\n";
        assert_eq!(position_of(yaml, "a[0]"), Some((3, 5)));
        assert_eq!(position_of(yaml, "a[1].b"), Some((4, 15)));
    }
}
