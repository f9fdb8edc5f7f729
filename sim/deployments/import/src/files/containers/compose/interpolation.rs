//! The variables that Compose and Dockerfiles replace before any shell runs.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::files::containers::file_text::FileText;
use crate::template::{leading_identifier, unknown_value};

/// A longer value is unknown, which bounds the growth of variables that refer to each other.
const MAX_VALUE_BYTES: usize = 16 << 10;
/// A longer `${…}` is plain text, which bounds its nesting.
const MAX_EXPRESSION_BYTES: usize = 300;

/// The variables of `.env`, or of a build.
#[derive(Clone, Default)]
pub struct ComposeEnvironment {
    pub values: BTreeMap<String, String>,
    /// The variables whose defaults were used.
    unset: RefCell<BTreeSet<String>>,
}

impl ComposeEnvironment {
    /// Returns the variables whose defaults were used since the last call.
    pub(crate) fn take_unset(&self) -> BTreeSet<String> {
        self.unset.take()
    }

    /// Returns a variable, or a placeholder for what the user's shell gives it.
    pub fn get(&self, name: &str) -> String {
        let value = self
            .values
            .get(name)
            .filter(|value| value.len() <= MAX_VALUE_BYTES);
        value.cloned().unwrap_or_else(|| unknown_value(name))
    }

    /// Returns the `NAME=VALUE` and `NAME: VALUE` lines of an environment file. A name alone has the
    /// value that the user's shell gives it.
    pub(crate) fn parse_file(&self, text: &FileText) -> Vec<(String, String)> {
        let mut scope = self.clone();
        let mut entries = Vec::new();
        for line in text.iter().filter(|line| line.has_content()) {
            let inherited = self.get(line.text.trim());
            let (name, value) = line
                .text
                .split_once(['=', ':'])
                .unwrap_or((&line.text, &inherited));
            let name = name.trim().trim_start_matches("export ");
            let value = value.trim();

            // Single quotes keep a value as it is. Without quotes, a comment may follow it.
            let quoted = |quote| Some(value.strip_prefix(quote)?.split_once(quote)?.0);
            let plain = quoted('"').or(value.split(" #").next()).unwrap_or_default();
            let value =
                quoted('\'').map_or_else(|| scope.interpolate(plain.trim_end()), str::to_owned);

            scope.values.insert(name.to_owned(), value);
            entries.push((name.to_owned(), scope.get(name)));
        }
        entries
    }

    /// Replaces the variables in `text`. `$$` is a dollar sign.
    pub(crate) fn interpolate(&self, mut text: &str) -> String {
        let mut result = String::new();
        let limit = text.len() + 4 * MAX_VALUE_BYTES;
        while result.len() < limit
            && let Some((before, after)) = text.split_once('$')
        {
            result += before;
            if let Some((expression, rest)) = split_expression(after) {
                result += &self.evaluate(expression);
                text = rest;
            } else {
                result.push('$');
                text = after.strip_prefix('$').unwrap_or(after);
            }
        }
        result + text
    }

    fn evaluate(&self, expression: &str) -> String {
        let (name, rest) = expression.split_at(leading_identifier(expression).len());
        let is_set = self
            .values
            .get(name)
            .is_some_and(|value| !(rest.starts_with(':') && value.is_empty()));
        match rest.trim_start_matches(':').split_at_checked(1) {
            Some((operator @ ("-" | "+"), word)) if !is_set => {
                self.unset.borrow_mut().insert(name.to_owned());
                self.interpolate(if operator == "-" { word } else { "" })
            }
            Some(("+", word)) => self.interpolate(word),
            Some(("-" | "?", _)) | None => self.get(name),
            Some(_) => unknown_value(name),
        }
    }
}

/// Splits the text after a `$` into a name or a braced expression, and the rest.
fn split_expression(text: &str) -> Option<(&str, &str)> {
    let Some(inner) = text.strip_prefix('{') else {
        let name = leading_identifier(text);
        return name
            .starts_with(|char: char| !char.is_ascii_digit())
            .then(|| text.split_at(name.len()));
    };
    let mut depth = 1;
    let end = inner.bytes().take(MAX_EXPRESSION_BYTES).position(|byte| {
        depth += i32::from(byte == b'{') - i32::from(byte == b'}');
        depth == 0
    })?;
    Some((&inner[..end], &inner[end + 1..]))
}
