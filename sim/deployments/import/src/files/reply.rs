//! Parser for replies of names and values, in the forms that `valkey-cli` prints.

use rebound_sim::scenario::split_config_line;
use serde_json::Value;

use crate::catalog::is_known;
use crate::directive::{self, ConfigDirective, is_name};
use crate::notes::ImportNotes;
use crate::source::{InputLine, InputPlace, join_lines};

/// Returns the pairs of a reply to `CONFIG GET` or `SENTINEL`, without their nesting, or the users
/// of `ACL LIST`. Returns `None` if the text is something else.
pub fn parse(lines: &[InputLine], notes: &mut ImportNotes) -> Option<Vec<ConfigDirective>> {
    let first = lines.first()?.text.trim_ascii();
    let has_name_and_value = |line: &InputLine| {
        line.text
            .trim_ascii()
            .split_once(' ')
            .is_some_and(|(name, _)| is_known(name))
    };

    // The first line shows the form: numbered, JSON or CSV, an item on each line, or else a pair on
    // each line.
    let mut errors = Vec::new();
    let items = if strip_index(first).is_some() {
        numbered_items(lines, &mut errors)
    } else if first.starts_with(['{', '[', '"']) {
        // The brackets also make a list of the output of `--csv`.
        let value = serde_json::from_str(&format!("[{}]", join_lines(lines))).ok()?;
        json_items(&value)?
            .into_iter()
            .map(|item| lines[0].place.with_text(item))
            .collect()
    } else if is_name(first) && !lines.iter().step_by(2).any(has_name_and_value) {
        lines
            .iter()
            .map(|line| line.place.with_text(line.text.trim_ascii()))
            .collect()
    } else {
        return raw_map(lines);
    };

    // `ACL LIST` has a whole directive in each item.
    let first_word = items.first()?.text.split_once(' ');
    let pairs = if matches!(first_word, Some(("user" | "role", _))) {
        directive::parse(&items, &mut errors)
    } else {
        pair_items(&items, &mut errors)
    };

    // The errors count only if the text is a reply at all.
    let first_instance = pairs.iter().position(|pair| pair.name == "name");
    let has_instances = first_instance.is_some_and(|start| is_from_sentinel(&pairs[start..]));
    let known = pairs.iter().filter(|pair| is_known(&pair.name)).count();
    let is_mostly_settings = 2 * known >= pairs.len().max(1);
    if !has_instances && !is_mostly_settings {
        return None;
    }
    notes.errors.extend(errors);
    Some(pairs)
}

/// Returns the pairs in the whole output of one command, unless it is malformed.
pub(crate) fn parse_pairs(output: &str) -> Option<Vec<ConfigDirective>> {
    let mut notes = ImportNotes::default();
    let mut lines = InputPlace::default().with_lines(output);
    // A terminal merges standard error, with any banner or warning, into a numbered reply.
    let is_item =
        |line: &InputLine| strip_index(&line.text).is_some() || line.text.starts_with("(empty");
    if lines.iter().any(is_item) {
        lines.retain(is_item);
    }

    let Some(lines) = super::terminal::trim(&lines) else {
        return Some(Vec::new());
    };
    let pairs = parse(&lines, &mut notes)?;
    notes.errors.is_empty().then_some(pairs)
}

/// Returns whether the pairs describe instances (`addReplySentinelValkeyInstance`, sentinel.c).
pub(crate) fn is_from_sentinel(pairs: &[ConfigDirective]) -> bool {
    pairs.first().is_some_and(|pair| pair.name == "name")
        && pairs.iter().any(|pair| pair.name == "ip")
}

/// Returns the text after a prefix such as `12) ` or `3# `.
fn strip_index(line: &str) -> Option<&str> {
    let (index, rest) = line.split_once([')', '#'])?;
    index.trim_ascii_start().parse::<u32>().ok().map(|_| rest)
}

/// Parses the forms of a terminal: `1) "text"` for RESP2, and `1# "name" => "value"` for RESP3.
fn numbered_items(lines: &[InputLine], errors: &mut Vec<String>) -> Vec<InputLine> {
    let mut items = Vec::new();
    for line in lines.iter().filter(|line| line.has_content()) {
        let rest = std::iter::successors(strip_index(&line.text), |text| strip_index(text)).last();
        match rest.and_then(split_config_line).as_deref() {
            Some([item]) => items.push(line.place.with_text(item)),
            Some([name, arrow, value]) if arrow == "=>" => {
                items.extend([name, value].map(|text| line.place.with_text(text)))
            }
            Some(_) | None => errors.push(format!(
                r#"{}: expected a line of a complete reply, such as 1) "hz" or 1# "hz" => "10""#,
                line.place
            )),
        }
    }
    items
}

/// Pairs alternating names and values. The last value is missing if it is empty.
fn pair_items(items: &[InputLine], errors: &mut Vec<String>) -> Vec<ConfigDirective> {
    let mut pairs = Vec::new();
    let mut items = items.iter();
    while let Some(name) = items.find(|item| !item.text.is_empty()) {
        let value = items.next().map_or("", |item| &item.text);
        // After a lost line, a password could be reported as the name of a setting.
        let is_shifted = matches!(value, "requirepass" | "masterauth" | "primaryauth");
        if !is_name(&name.text) || is_shifted {
            errors.push(format!(
                "{}: expected the name of a setting: valkey-cli prints names and values in turn, \
                 and an empty line for an empty value",
                name.place
            ));
            break;
        }
        pairs.push(ConfigDirective::new(&name.place, &name.text, &[value]));
    }
    pairs
}

/// Flattens the output of `--json`, which has objects for RESP3 and lists for RESP2.
fn json_items(value: &Value) -> Option<Vec<&str>> {
    let parts: Option<Vec<Vec<&str>>> = match value {
        Value::String(text) => return Some(vec![text]),
        Value::Array(items) => items.iter().map(json_items).collect(),
        Value::Object(fields) => {
            // An instance starts with its name.
            let others = fields.iter().filter(|(key, _)| *key != "name");
            let fields = fields.get_key_value("name").into_iter().chain(others);
            fields
                .map(|(key, value)| Some(vec![key.as_str(), value.as_str()?]))
                .collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    };
    Some(parts?.concat())
}

/// Parses RESP3 in a pipe: a name, a space and an unquoted value on each line. Empty values
/// distinguish `CONFIG GET` from a configuration file.
fn raw_map(lines: &[InputLine]) -> Option<Vec<ConfigDirective>> {
    let pair = |line: &InputLine| {
        let text = line.text.trim_ascii();
        let (name, value) = text.split_once(' ').unwrap_or((text, ""));
        is_name(name).then(|| ConfigDirective::new(&line.place, name, &[value]))
    };
    let lines = lines
        .iter()
        .filter(|line| !line.text.trim_ascii().is_empty());
    let pairs: Vec<ConfigDirective> = lines.map(pair).collect::<Option<_>>()?;
    let is_empty = |pair: &&ConfigDirective| is_known(&pair.name) && pair.value().is_empty();
    (is_from_sentinel(&pairs) || pairs.iter().filter(is_empty).count() >= 2).then_some(pairs)
}
