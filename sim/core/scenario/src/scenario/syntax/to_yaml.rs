//! Conversion of a scenario from JSON to YAML, in the layout of the manual.
//!
//! It works on the syntax tree, which keeps the order of the fields.

use serde_json::Value;

use super::yaml::plain_scalar;
use super::{SyntaxField, SyntaxNode, SyntaxNodeValue, json};

/// The length of the longest list or object that stays on one line.
const MAX_FLOW_LENGTH: usize = 80;

/// Returns the scenario as YAML, or `None` if `text` is not a JSON object, or if the YAML would be
/// too large to be read again.
pub fn to_yaml(text: &str) -> Option<String> {
    let SyntaxNodeValue::Object(sections) = json::parse(text).ok()?.content else {
        return None;
    };

    let lines = sections.iter().flat_map(field_lines);
    let yaml: String = lines.map(|line| line + "\n").collect();
    (yaml.len() <= super::yaml::MAX_SCENARIO_BYTES).then_some(yaml)
}

fn field_lines(field: &SyntaxField) -> Vec<String> {
    let key = format_string(&field.key);
    let Some(block) = block_lines(&field.value) else {
        return vec![format!("{key}: {}", format_flow(&field.value))];
    };

    let mut lines = vec![format!("{key}:")];
    lines.extend(block.iter().map(|line| format!("  {line}")));
    lines
}

fn item_lines(item: &SyntaxNode) -> Vec<String> {
    let mut lines = block_lines(item).unwrap_or_else(|| vec![format_flow(item)]);
    for (index, line) in lines.iter_mut().enumerate() {
        line.insert_str(0, if index == 0 { "- " } else { "  " });
    }
    lines
}

/// Returns the value in block style, or `None` if it belongs on one line.
fn block_lines(node: &SyntaxNode) -> Option<Vec<String>> {
    let is_long = format_flow(node).len() > MAX_FLOW_LENGTH;
    let is_object = |item: &SyntaxNode| matches!(item.content, SyntaxNodeValue::Object(_));

    match &node.content {
        SyntaxNodeValue::List(items) if is_long || items.iter().any(is_object) => {
            Some(items.iter().flat_map(item_lines).collect())
        }
        SyntaxNodeValue::Object(fields) if is_long => {
            Some(fields.iter().flat_map(field_lines).collect())
        }
        SyntaxNodeValue::List(_) | SyntaxNodeValue::Object(_) | SyntaxNodeValue::Scalar(_) => None,
    }
}

fn format_flow(node: &SyntaxNode) -> String {
    match &node.content {
        SyntaxNodeValue::Scalar(Value::String(text)) => format_string(text),
        SyntaxNodeValue::Scalar(value) => value.to_string(),
        SyntaxNodeValue::List(items) => {
            let items: Vec<String> = items.iter().map(format_flow).collect();
            format!("[{}]", items.join(", "))
        }
        SyntaxNodeValue::Object(fields) => {
            let format_field = |field: &SyntaxField| {
                format!(
                    "{}: {}",
                    format_string(&field.key),
                    format_flow(&field.value)
                )
            };
            let fields: Vec<String> = fields.iter().map(format_field).collect();
            format!("{{{}}}", fields.join(", "))
        }
    }
}

/// Omits the quotes only if the text then still reads as the same string.
fn format_string(text: &str) -> String {
    let is_ordinary = |char: char| char.is_ascii_alphanumeric() || " _-./+%".contains(char);
    let has_no_syntax = text.starts_with(|char: char| char.is_ascii_alphanumeric())
        && text.chars().all(is_ordinary)
        && !text.ends_with([' ', '-']);
    // Other tools read `8.10` as a number, although Rebound does not.
    let is_string = plain_scalar(text).is_string() && text.parse::<f64>().is_err();

    if has_no_syntax && is_string {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}
