//! Shell variables, and parameter expansion. A value that is not known is a placeholder.

use std::collections::BTreeMap;

use super::syntax::unit_length;
use crate::source::{InputLine, MAX_BYTES, matches_glob};
use crate::template::leading_identifier;

/// A longer value becomes unknown, which bounds the memory that a script can use.
const MAX_VALUE_BYTES: usize = 16 << 10;
/// A longer `${…}` is unknown, which bounds its nesting.
const MAX_EXPRESSION_BYTES: usize = 300;

/// Returns the placeholder for a value that only the running container has.
pub fn unknown_value(name: &str) -> String {
    format!("${{{name}}}")
}

pub fn is_unknown(value: &str) -> bool {
    value.contains("${")
}

/// Splits a leading `$NAME` or `${EXPRESSION}` into its expression and the following text.
pub fn split_parameter(text: &str) -> Option<(&str, &str)> {
    let rest = text.strip_prefix('$')?;
    if rest.starts_with('{') {
        let (unit, tail) = text.split_at(unit_length(
            &text[..text.floor_char_boundary(MAX_EXPRESSION_BYTES)],
        ));
        return Some((unit[2..].strip_suffix('}')?, tail));
    }
    let length = name_length(rest);
    (length > 0).then(|| rest.split_at(length))
}

fn name_length(text: &str) -> usize {
    if text.starts_with(['@', '*', '?', '#']) {
        1
    } else {
        leading_identifier(text).len()
    }
}

/// Variables by name. Each is an array, as in Bash, and `@` holds the arguments.
#[derive(Clone, Default)]
pub struct ShellVariables {
    values: BTreeMap<String, Vec<String>>,
    /// Whether further variables come from a source that is not among the inputs.
    pub is_incomplete: bool,
}

impl ShellVariables {
    pub fn get(&self, name: &str) -> Option<String> {
        match name.parse::<usize>() {
            Ok(position) => self.array("@").get(position.checked_sub(1)?).cloned(),
            Err(_) => Some(self.values.get(name)?.join(" ")),
        }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }

    pub fn array(&self, name: &str) -> &[String] {
        self.values.get(name).map_or(&[], Vec::as_slice)
    }

    pub fn set(&mut self, name: &str, value: String) {
        self.set_array(name, vec![value]);
    }

    pub fn set_array(&mut self, name: &str, mut items: Vec<String>) {
        if items.iter().map(|it| it.len() + 1).sum::<usize>() > MAX_VALUE_BYTES {
            items = vec![unknown_value(name)];
        }
        self.values.insert(name.to_owned(), items);
    }

    /// Adds the `NAME=VALUE` lines of an environment file.
    pub fn load(&mut self, lines: &[InputLine]) {
        for (name, value) in lines
            .iter()
            .filter(|it| it.has_content())
            .filter_map(|it| it.text.split_once('='))
        {
            let value = value.trim();
            let quoted = |quote| Some(value.strip_prefix(quote)?.split_once(quote)?.0);
            let plain = quoted('"').or(value.split(" #").next()).unwrap_or_default();
            let value =
                quoted('\'').map_or_else(|| self.interpolate(plain.trim_end()), str::to_owned);
            self.set(name.trim().trim_start_matches("export "), value);
        }
    }

    /// Replaces the variables in `text` as Compose does: `$$` is a dollar sign.
    pub fn interpolate(&self, mut text: &str) -> String {
        let mut result = String::new();
        while let Some(start) = text.find('$').filter(|_| result.len() < MAX_BYTES) {
            result += &text[..start];
            if let Some((expression, rest)) = split_parameter(&text[start..]) {
                result += &self
                    .evaluate(expression)
                    .unwrap_or_else(|| unknown_value(leading_identifier(expression)));
                text = rest;
            } else {
                result.push('$');
                text = text[start..]
                    .strip_prefix("$$")
                    .unwrap_or(&text[start + 1..]);
            }
        }
        result + text
    }

    /// Returns the value of `${expression}`, or `None` if its variable is not set.
    pub fn evaluate(&self, expression: &str) -> Option<String> {
        const OPERATORS: [&str; 12] = [
            ":-", ":=", ":+", ":?", "-", "+", "?", "##", "#", "%%", "%", "[",
        ];
        let (name, rest) = expression.split_at(name_length(expression));
        let unknown = || Some(unknown_value(if name.is_empty() { "…" } else { name }));
        let Some(operator) = OPERATORS.into_iter().find(|it| rest.starts_with(it)) else {
            return if rest.is_empty() && !"?#".contains(name) {
                self.get(name)
            } else {
                unknown()
            };
        };
        let operand = self.interpolate(&rest[operator.len()..]).replace('"', "");
        let value = self
            .get(name)
            .filter(|it| !operator.starts_with(':') || !it.is_empty());
        match operator.trim_start_matches(':') {
            "-" | "=" => value.or(Some(operand)),
            "+" => Some(value.map(|_| operand).unwrap_or_default()),
            "?" => value,
            "[" => match operand.trim_end_matches(']').parse::<usize>() {
                Ok(index) => self.array(name).get(index).cloned().or_else(unknown),
                Err(_) => value,
            },
            _ if is_unknown(value.as_ref()?) => unknown(),
            _ => Some(strip_pattern(&value?, operator, &operand).to_owned()),
        }
    }
}

/// Removes the shortest or longest prefix (`#`, `##`) or suffix (`%`, `%%`) that matches.
fn strip_pattern<'v>(value: &'v str, operator: &str, pattern: &str) -> &'v str {
    let splits = (0..=value.len()).filter_map(|at| value.split_at_checked(at));
    let parts = splits.map(|(start, end)| {
        if operator.starts_with('#') {
            (start, end)
        } else {
            (end, start)
        }
    });
    let kept = parts
        .filter(|(removed, _)| matches_glob(removed, pattern))
        .map(|(_, kept)| kept);
    let kept = if operator.len() == 2 {
        kept.min_by_key(|it| it.len())
    } else {
        kept.max_by_key(|it| it.len())
    };
    kept.unwrap_or(value)
}
