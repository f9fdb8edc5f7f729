//! The expressions of `test`, `[` and `[[`.

use super::arithmetic::{apply_operator, parse_decimal};
use super::flow::combine;
use super::patterns::{compile_glob, compile_posix};
use super::{CommandSuccess, ScriptTracer};
use crate::template::is_unknown;

impl ScriptTracer<'_, '_> {
    pub(super) fn test(&mut self, words: &[&str]) -> CommandSuccess {
        if words.contains(&"==") {
            self.require_bash();
        }
        self.test_terms(words, ["-o", "-a"], Self::test_term)
    }

    /// Evaluates the unexpanded words of `[[`.
    pub(super) fn test_extended(&mut self, words: &[String]) -> CommandSuccess {
        self.require_bash();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.test_terms(&words, ["||", "&&"], |tracer, term| match *term {
            [left, operator @ ("=" | "==" | "!="), pattern] => {
                let subject = tracer.expand_unsplit(left);
                Some(tracer.matches_pattern(&subject, pattern)? != (operator == "!="))
            }
            [left, "=~", pattern] => tracer.match_expression(left, pattern),
            _ => {
                let words: Vec<_> = term
                    .iter()
                    .map(|word| tracer.expand_unsplit(word))
                    .collect();
                tracer.test_term(&words.iter().map(String::as_str).collect::<Vec<_>>())
            }
        })
    }

    fn test_terms(
        &mut self,
        words: &[&str],
        [or, and]: [&str; 2],
        holds: fn(&mut Self, &[&str]) -> CommandSuccess,
    ) -> CommandSuccess {
        let mut any = Some(false);
        for alternative in words.split(|word| *word == or) {
            let mut all = Some(true);
            for term in alternative.split(|word| *word == and) {
                let negated = term.strip_prefix(&["!"]);
                let term = negated.unwrap_or(term);
                self.uses_guess |= term.first().is_some_and(|word| word.starts_with('('));
                if all != Some(false) && any != Some(true) {
                    all = combine(
                        true,
                        all,
                        holds(self, term).map(|holds| holds != negated.is_some()),
                    );
                }
            }
            any = combine(false, any, all);
        }
        any
    }

    fn test_term(&mut self, words: &[&str]) -> CommandSuccess {
        match *words {
            _ if self.uses_guess => None,
            [] => Some(false),
            _ if self.shell.variables.missing_source.is_some()
                && words.iter().any(|word| is_unknown(word)) =>
            {
                None
            }
            // A variable from a Secret is there to be set.
            [value] | ["-n", value] | [value, "!=", ""] => Some(!value.is_empty()),
            ["-z", value] | [value, "=" | "==", ""] => Some(value.is_empty()),
            _ if words.iter().any(|word| is_unknown(word)) => None,
            ["-e" | "-f" | "-r" | "-s" | "-d", ""] => Some(false),
            ["-e" | "-r", path] => self.files.exists(path),
            ["-f", path] => Some(self.files.exists(path)? && !self.files.has_directory(path)),
            ["-d", path] => Some(self.files.exists(path)? && self.files.has_directory(path)),
            ["-s", path] => {
                Some(self.files.exists(path)? && !self.files.read(path)?.concat().is_empty())
            }
            [left, "=" | "==", right] => Some(left == right),
            [left, "!=", right] => Some(left != right),
            [left, operator, right] if operator.len() == 3 => {
                Some(apply_operator(parse_decimal(left)?, operator, parse_decimal(right)?)? == 1)
            }
            _ => None,
        }
    }

    pub(super) fn matches_pattern(&mut self, subject: &str, pattern: &str) -> CommandSuccess {
        let pattern = compile_glob(&self.expand_pattern(pattern))?;
        (!self.uses_guess && !is_unknown(subject)).then(|| pattern.is_match(subject))
    }

    fn match_expression(&mut self, word: &str, pattern: &str) -> CommandSuccess {
        let subject = self.expand_unsplit(word);
        let pattern = compile_posix(&self.expand_pattern(pattern), true);
        self.uses_guess |= pattern.is_none() || is_unknown(&subject);
        let found = pattern.and_then(|pattern| pattern.captures(&subject));
        let groups = found.iter().flat_map(|found| found.iter());
        self.set_variable(
            "BASH_REMATCH",
            groups
                .map(|group| group.map_or("", |group| group.as_str()).to_owned())
                .collect(),
        );
        (!self.uses_guess).then_some(found.is_some())
    }
}
