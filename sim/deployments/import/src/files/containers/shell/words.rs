//! Expansion of a command's words: quotes, parameters, substitutions and file names.

use super::patterns::compile_glob;
use super::syntax::unit_length;
use super::{OVERHEAD, ScriptTracer};
use crate::template::{address_of, is_unknown, leading_identifier, unknown_value};

/// Variables that the shell or the image sets.
const IMPLICIT_VARIABLES: &str = "$ ! - 0 _ BASHPID BASH_SOURCE BASH_VERSION EPOCHSECONDS EUID \
    HOME IFS LINENO OLDPWD OSTYPE PATH PPID RANDOM REDIS_VERSION SECONDS SHELL SHLVL UID \
    VALKEY_VERSION";
/// The longest value from which a pattern is removed, which takes quadratic time.
const MAX_MATCHED_BYTES: usize = 512;

/// A piece of an expanded word.
enum WordPart {
    Quoted(String),
    /// Text that may be a pattern.
    Bare(String),
    /// The result of an unquoted expansion, which is also split.
    Expanded(String),
    /// The gap between two items of `"$@"`.
    Boundary,
}

impl WordPart {
    fn text(&self) -> &str {
        match self {
            WordPart::Quoted(text) | WordPart::Bare(text) | WordPart::Expanded(text) => text,
            WordPart::Boundary => " ",
        }
    }
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum WordQuoting {
    None,
    Double,
    HereDocument,
}

impl ScriptTracer<'_, '_> {
    /// Returns the arguments that `word` stands for.
    pub(super) fn expand(&mut self, word: &str) -> Vec<String> {
        let mut fields = Vec::new();
        // The field that is being built. Even an empty quotation begins one.
        let mut open: Option<String> = None;
        let mut unquoted = String::new();
        for part in self.expand_parts(word, WordQuoting::None) {
            match &part {
                WordPart::Quoted(text) | WordPart::Bare(text) => {
                    open.get_or_insert_default().push_str(text)
                }
                WordPart::Expanded(text) => {
                    // Only the default separators are followed.
                    self.uses_guess |= self.shell.variables.get("IFS").is_some();
                    for char in text.chars() {
                        if " \t\n".contains(char) {
                            fields.extend(open.take());
                        } else {
                            open.get_or_insert_default().push(char);
                        }
                    }
                }
                WordPart::Boundary => fields.extend(open.take()),
            }
            if !matches!(part, WordPart::Quoted(_)) {
                unquoted += part.text();
            }
        }
        fields.extend(open);

        // Brace expansion, tilde expansion, and globs other than `*` are not followed.
        let has_braces =
            unquoted.contains('{') && (unquoted.contains(',') || unquoted.contains(".."));
        let has_tilde = word == "~" || word.starts_with("~/");
        let has_class = unquoted.contains('[') && unquoted.contains(']');
        self.uses_guess |= has_braces || has_tilde || has_class || unquoted.contains('?');

        if !self.spend(fields.len() * OVERHEAD) {
            return Vec::new();
        }
        if !unquoted.contains('*') {
            return fields;
        }
        fields
            .into_iter()
            .flat_map(|field| self.expand_file_names(field))
            .collect()
    }

    fn expand_file_names(&mut self, pattern: String) -> Vec<String> {
        let paths = self.files.matching(&pattern);
        self.uses_guess |= self.files.exists(&pattern).is_none();
        if paths.is_empty() || !self.spend(paths.len() * OVERHEAD) {
            vec![pattern]
        } else {
            paths
        }
    }

    /// Expands `word` without splitting the result, as in an assignment.
    pub(super) fn expand_unsplit(&mut self, word: &str) -> String {
        self.expand_parts(word, WordQuoting::None)
            .iter()
            .map(WordPart::text)
            .collect()
    }

    pub(super) fn expand_document(&mut self, text: &str) -> String {
        self.expand_parts(text, WordQuoting::HereDocument)
            .iter()
            .map(WordPart::text)
            .collect()
    }

    /// Expands a glob or a regular expression, and escapes its quoted parts.
    pub(super) fn expand_pattern(&mut self, word: &str) -> String {
        let escape = |part: &WordPart| {
            if let WordPart::Quoted(text) = part {
                regex_lite::escape(text)
            } else {
                part.text().to_owned()
            }
        };
        let parts = self.expand_parts(word, WordQuoting::None);
        self.uses_guess |= parts.iter().any(|part| is_unknown(part.text()));
        parts.iter().map(escape).collect()
    }

    /// Expands the escapes, quotations, parameters and substitutions of a word. Outside quotes, the
    /// result of an expansion is marked, because it is still to be split into fields.
    fn expand_parts(&mut self, mut rest: &str, quoting: WordQuoting) -> Vec<WordPart> {
        let is_bare = quoting == WordQuoting::None;
        let literal = if is_bare {
            WordPart::Bare
        } else {
            WordPart::Quoted
        };
        let expanded = if is_bare {
            WordPart::Expanded
        } else {
            WordPart::Quoted
        };

        let mut parts = Vec::new();
        while !rest.is_empty() {
            let unit;
            (unit, rest) = rest.split_at(next_unit_length(rest, is_bare));
            let inside = |open, close| {
                unit.strip_prefix(open)
                    .and_then(|inner: &str| inner.strip_suffix(close))
            };
            let start = parts.len();

            if let Some(escaped) = unit.strip_prefix('\\') {
                let is_escape = is_bare
                    || "$`\\".contains(escaped)
                    || (escaped == "\"" && quoting == WordQuoting::Double);
                // A backslash before a line end only continues the line.
                if escaped != "\n" {
                    let text = if is_escape { escaped } else { unit };
                    parts.push(WordPart::Quoted(text.to_owned()));
                }
            } else if let Some(text) = inside("'", "'") {
                parts.push(WordPart::Quoted(text.to_owned()));
            } else if let Some(text) = inside("\"", "\"") {
                if text.is_empty() {
                    parts.push(WordPart::Quoted(String::new()));
                }
                parts.extend(self.nested(|tracer| tracer.expand_parts(text, WordQuoting::Double)));
            } else if let Some(text) = inside("$'", "'") {
                self.require_bash();
                parts.push(WordPart::Quoted(self.unescape(text)));
            } else if let Some(expression) = inside("$((", "))") {
                let value = self.nested(|tracer| tracer.calculate(expression));
                parts.push(expanded(
                    value.map_or_else(|| self.guess(), |value| value.to_string()),
                ));
            } else if let Some(script) = inside("$(", ")").or(inside("`", "`")) {
                self.uses_guess |= unit.starts_with('`') && script.contains('\\');
                parts.push(expanded(self.substitute(script)));
            } else if let Some(expression) =
                inside("${", "}").or(unit.strip_prefix('$').filter(|name| !name.is_empty()))
            {
                let value = self.nested(|tracer| tracer.expand_parameter(expression, quoting));
                for part in value.unwrap_or_else(|| vec![WordPart::Bare(self.guess())]) {
                    if let WordPart::Bare(text) = part {
                        parts.push(expanded(text));
                    } else {
                        parts.push(part);
                    }
                }
            } else {
                self.uses_guess |= unit.starts_with('`');
                parts.push(literal(unit.to_owned()));
            }

            let added: usize = parts[start..]
                .iter()
                .map(|part| part.text().len() + OVERHEAD)
                .sum();
            if !self.spend(unit.len() + added) {
                break;
            }
        }
        parts
    }

    /// Replaces the escapes that `echo`, `printf` and `$'…'` have in common.
    pub(super) fn unescape(&mut self, text: &str) -> String {
        let pieces: Vec<_> = text
            .split("\\\\")
            .map(|piece| {
                piece
                    .replace("\\n", "\n")
                    .replace("\\t", "\t")
                    .replace("\\r", "\r")
            })
            .collect();
        self.uses_guess |= pieces.iter().any(|piece| piece.contains('\\'));
        pieces.join("\\")
    }

    /// Returns the output of `script`, which runs in a subshell.
    fn substitute(&mut self, script: &str) -> String {
        let program = if script.trim_start().starts_with('<') {
            "cat "
        } else {
            ""
        };
        let lines = self.place.with_lines(&format!("{program}{script}"));
        let (success, output) = self.capture(|tracer| {
            tracer.in_subshell(|tracer| {
                tracer.shell.is_in_condition |= !tracer.shell.is_dash;
                tracer.run_script(&lines)
            })
        });
        self.shell.last_success = success;
        self.uses_guess |= output.is_guess;
        output.text.concat().trim_end_matches('\n').to_owned()
    }

    /// Returns the items of a variable, which are none if it is not set.
    pub(super) fn look_up(&mut self, name: &str) -> Vec<String> {
        if let Some(variable) = self.shell.variables.values.get(name) {
            self.uses_guess |= variable.is_guess;
            return variable.items.to_vec();
        }

        if let Ok(position @ 1..) = name.parse::<usize>() {
            let argument = self.look_up("@").into_iter().nth(position - 1);
            return argument.into_iter().collect();
        }
        // Kubernetes adds variables for each Service.
        if let Some(service) = name.strip_suffix("_SERVICE_HOST") {
            return vec![address_of(&service.to_ascii_lowercase().replace('_', "-"))];
        }

        vec![match name {
            "@" => return Vec::new(),
            "*" => self.look_up("@").join(" "),
            "#" => self.look_up("@").len().to_string(),
            "?" if self.shell.last_success == Some(true) => "0".to_owned(),
            "PWD" => self.files.working_directory.clone(),
            _ if name == "?"
                || IMPLICIT_VARIABLES
                    .split(' ')
                    .any(|implicit| implicit == name) =>
            {
                self.guess()
            }
            // The variable may come from a missing ConfigMap or Secret, or from a Service.
            _ if self.shell.variables.missing_source.is_some()
                || name.contains("_SERVICE_PORT") =>
            {
                unknown_value(name)
            }
            _ => return Vec::new(),
        }]
    }

    /// Expands `${expression}`, unless it is outside the subset.
    fn expand_parameter(
        &mut self,
        expression: &str,
        quoting: WordQuoting,
    ) -> Option<Vec<WordPart>> {
        let (name, mut rest) =
            expression.split_at_checked(leading_identifier(expression).len().max(1))?;
        let mut items = self.look_up(name);
        if rest == "[@]" || expression == "@" {
            return Some(
                items
                    .into_iter()
                    .flat_map(|item| [WordPart::Boundary, WordPart::Bare(item)])
                    .skip(1)
                    .collect(),
            );
        }

        if let Some((index, tail)) = rest.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            items = if index == "*" {
                vec![items.join(" ")]
            } else {
                let index = usize::try_from(self.calculate(index)?).ok()?;
                items.get(index).cloned().into_iter().collect()
            };
            rest = tail;
        }
        if name == "@" {
            return None;
        }

        // With a colon before the operator, an empty variable counts as not set.
        let has_colon = rest.starts_with(':');
        let value = items
            .into_iter()
            .next()
            .filter(|value| !(has_colon && value.is_empty()));
        let operator_and_word = rest.strip_prefix(':').unwrap_or(rest).split_at_checked(1);
        let text = match (operator_and_word, value) {
            (None, value) if rest.is_empty() => {
                if value.is_none() && self.shell.options.contains('u') {
                    self.doubt("stops at a variable that is not set");
                }
                value.unwrap_or_default()
            }
            (Some(("-" | "=" | "?", _)), Some(value)) => value,
            (Some(("+", _)), None) => String::new(),
            (Some(("-" | "+", word)), _) => {
                let word = if quoting == WordQuoting::None {
                    word.to_owned()
                } else {
                    word.replace('"', "")
                };
                let mut parts = self.expand_parts(&word, quoting);
                // As a result, `"${name:-}"` is an empty field rather than no field.
                parts.push(WordPart::Bare(String::new()));
                return Some(parts);
            }
            (Some(("=", word)), None) => {
                let value = self.expand_unsplit(word);
                self.set_variable(name, vec![value.clone()]);
                value
            }
            (Some(("?", _)), None) => {
                self.doubt("stops at a variable that is not set");
                return None;
            }
            (Some(("#" | "%", _)), value) if !has_colon => {
                self.strip_pattern(&value.unwrap_or_default(), rest)?
            }
            _ => return None,
        };
        Some(vec![WordPart::Bare(text)])
    }

    /// Removes the shortest or longest prefix (`#`, `##`) or suffix (`%`, `%%`) that matches.
    fn strip_pattern(&mut self, value: &str, operation: &str) -> Option<String> {
        let (operator, rest) = operation.split_at(1);
        let longest = rest.strip_prefix(operator);
        let pattern = compile_glob(&self.expand_pattern(longest.unwrap_or(rest)))?;
        if is_unknown(value) || value.len() > MAX_MATCHED_BYTES || !self.spend(value.len().pow(2)) {
            return None;
        }
        let splits = (0..=value.len()).filter_map(|at| value.split_at_checked(at));
        let kept = splits
            .map(|(start, end)| {
                if operator == "#" {
                    (start, end)
                } else {
                    (end, start)
                }
            })
            .filter(|(removed, _)| pattern.is_match(removed))
            .map(|(_, kept)| kept);
        let kept = if longest.is_some() {
            kept.min_by_key(|kept| kept.len())
        } else {
            kept.max_by_key(|kept| kept.len())
        };
        Some(kept.unwrap_or(value).to_owned())
    }
}

/// Returns the length of the quotation, expansion or plain text with which `text` starts.
fn next_unit_length(text: &str, is_bare: bool) -> usize {
    match text.as_bytes() {
        [b'\\' | b'`', ..] | [b'$', b'(' | b'{', ..] => unit_length(text),
        [b'"' | b'\'', ..] if is_bare => unit_length(text),
        [b'$', b'\'', ..] if is_bare => 1 + unit_length(&text[1..]),
        [b'$', next, ..] if next.is_ascii_digit() || b"@*#?$!-".contains(next) => 2,
        [b'$', ..] => 1 + leading_identifier(&text[1..]).len(),
        _ => text
            .find(['\\', '`', '$', '"', '\''])
            .unwrap_or(text.len())
            .max(1),
    }
}
