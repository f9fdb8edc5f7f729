//! Expansion of a command's words: quotes, variables and command substitution.

use super::ScriptTracer;
use super::syntax::{split_word, unit_length};
use super::variables::{split_parameter, unknown_value};
use crate::catalog::is_known;
use crate::source::{InputPlace, join_lines};
use crate::template::leading_identifier;

impl ScriptTracer<'_, '_> {
    /// Returns the arguments that `word` stands for.
    pub(super) fn expand(&mut self, word: &str) -> Vec<String> {
        let array = word
            .strip_prefix("\"${")
            .and_then(|it| it.strip_suffix("[@]}\""));
        if let Some(name) = array.or((word == "\"$@\"").then_some("@")) {
            let items = self.outcome.variables.array(name).to_vec();
            return if self.spend(items.iter().map(|it| it.len() + 1).sum()) {
                items
            } else {
                Vec::new()
            };
        }
        let text = self.expand_unsplit(word);
        if word.ends_with(['"', '\''])
            || word.starts_with(['"', '\''])
            || !word.contains(['$', '`'])
        {
            vec![text]
        } else {
            text.split_whitespace().map(str::to_owned).collect()
        }
    }

    /// Expands `word` without splitting the result, as in an assignment.
    pub(super) fn expand_unsplit(&mut self, word: &str) -> String {
        self.expand_text(word, false)
    }

    /// Expands `rest`. If it `is_quoted`, the quotes inside it are ordinary characters.
    pub(super) fn expand_text(&mut self, mut rest: &str, is_quoted: bool) -> String {
        let mut text = String::new();
        while let Some(first) = rest.chars().next() {
            let is_unit = "\\`".contains(first)
                || rest.starts_with("$(")
                || !is_quoted && "\"'".contains(first);
            let (unit, mut tail) = rest.split_at(if is_unit {
                unit_length(rest)
            } else {
                first.len_utf8()
            });
            let inner = |start| unit.get(start..unit.len() - 1).unwrap_or_default();
            let part = match (first, split_parameter(rest)) {
                (_, Some((expression, after))) => {
                    tail = after;
                    let variables = &self.outcome.variables;
                    let name = leading_identifier(expression);
                    // Kubernetes adds variables for each Service.
                    let may_exist = variables.is_incomplete || name.contains("_SERVICE_");
                    variables
                        .evaluate(expression)
                        .or(may_exist.then(|| unknown_value(name)))
                        .unwrap_or_default()
                }
                ('$', _) if !is_quoted && !is_unit && tail.starts_with('\'') => {
                    let quotation;
                    (quotation, tail) = tail.split_at(unit_length(tail));
                    quotation.trim_matches('\'').replace("\\n", "\n")
                }
                _ if !is_unit => unit.to_owned(),
                ('\\', _) if unit == "\\\n" => String::new(),
                ('\\', _) if is_quoted && !unit.ends_with(['$', '`', '"', '\\']) => unit.to_owned(),
                ('\\', _) => unit[1..].to_owned(),
                ('\'', _) => inner(1).to_owned(),
                ('"', _) => self.expand_text(inner(1), true),
                ('`', _) => self.substitute(inner(1)),
                _ => self.substitute(inner(2)),
            };
            if !self.spend(part.len() + unit.len()) {
                break;
            }
            text += &part;
            rest = tail;
        }
        text
    }

    /// Returns the output of `script`, which runs in a subshell.
    fn substitute(&mut self, script: &str) -> String {
        let saved = (
            self.outcome.variables.clone(),
            std::mem::take(&mut self.output),
        );
        self.run_script(&InputPlace::default().with_lines(script));
        self.outcome.variables = saved.0;
        let output = join_lines(&std::mem::replace(&mut self.output, saved.1));
        // A line of a configuration file keeps its known words.
        let is_setting = output
            .split_once(' ')
            .is_some_and(|(name, _)| name == "sentinel" || is_known(name));
        if output.contains(super::UNKNOWN_OUTPUT) && !is_setting && !output.starts_with('#') {
            super::UNKNOWN_OUTPUT.to_owned()
        } else {
            output
        }
    }

    /// Performs `word` if it is an assignment, and returns whether it is.
    pub(super) fn assign(&mut self, word: &str) -> bool {
        let name = leading_identifier(word);
        let Some((operator @ ("" | "+"), value)) = word[name.len()..]
            .split_once('=')
            .filter(|_| !name.is_empty())
        else {
            return false;
        };
        let mut items = if operator == "+" {
            self.outcome.variables.array(name).to_vec()
        } else {
            Vec::new()
        };
        if let Some(mut list) = value.strip_prefix('(').and_then(|it| it.strip_suffix(')')) {
            while !list.is_empty() {
                let (item, rest) = split_word(list.trim_start(), "");
                items.extend(
                    (!item.is_empty())
                        .then(|| self.expand(item))
                        .into_iter()
                        .flatten(),
                );
                list = rest;
            }
        } else {
            items = vec![items.concat() + &self.expand_unsplit(value)];
        }
        let earlier = self.outcome.variables.array(name);
        self.outcome.is_conditional |= self.is_undecided && earlier != items;
        // A branch that clears a variable handles a failed lookup, which is not the usual course.
        if !(self.is_undecided && items == [""] && !earlier.is_empty()) {
            self.outcome.variables.set_array(name, items);
        }
        true
    }
}
