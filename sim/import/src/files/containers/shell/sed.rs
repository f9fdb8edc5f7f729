//! The part of `sed` with which start scripts edit a configuration file.

use std::ops::Range;

use crate::source::{InputLine, MAX_BYTES};

/// Applies `s`, `d`, `i` and `a` commands whose patterns are text with `^`, `$` and `.*`. Returns
/// `None` at any other command.
pub fn apply(mut script: &str, lines: &mut Vec<InputLine>) -> Option<()> {
    while !script.is_empty() {
        let command = script.trim_start_matches(|c: char| c.is_ascii_digit() || c == '$');
        let address = &script[..script.len() - command.len()];
        let only =
            (!address.is_empty()).then(|| address.parse().unwrap_or(lines.len()).saturating_sub(1));
        let mut chars = command.chars();
        script = match chars.next()? {
            's' => {
                let delimiter = chars.next()?;
                let (pattern, rest) = split_at_delimiter(chars.as_str(), delimiter)?;
                let (replacement, rest) = split_at_delimiter(rest, delimiter)?;
                if replacement.replace("\\&", "").contains('&') {
                    return None;
                }
                let (flags, rest) = rest.split_once([';', '\n']).unwrap_or((rest, ""));
                let (pattern, replacement) = (SedPattern::parse(pattern)?, unescape(replacement));
                let (mut edited, mut bytes) = (Vec::new(), 0);
                for (index, line) in lines.iter().enumerate() {
                    let is_addressed = only.is_none_or(|only| only == index);
                    let text = if is_addressed {
                        pattern.replace(&line.text, &replacement, flags.contains('g'))
                    } else {
                        line.text.clone()
                    };
                    bytes = Some(bytes + text.len() + 1).filter(|it| *it < MAX_BYTES)?;
                    edited.extend(line.place.with_lines(&(text + "\n")));
                }
                *lines = edited;
                rest
            }
            '/' => {
                let (pattern, rest) = split_at_delimiter(chars.as_str(), '/')?;
                let (pattern, rest) = (SedPattern::parse(pattern)?, rest.strip_prefix('d')?);
                lines.retain(|line| pattern.find(&line.text).is_none());
                rest
            }
            letter @ ('i' | 'a') => {
                let line = lines
                    .get(only?)?
                    .place
                    .with_text(chars.as_str().trim_start_matches([' ', '\\', '\n']));
                lines.insert(only? + usize::from(letter == 'a'), line);
                ""
            }
            ';' | ' ' | '\n' => chars.as_str(),
            _ => return None,
        };
    }
    Some(())
}

/// Splits at the first `delimiter` that is neither escaped nor part of an unknown value.
fn split_at_delimiter(text: &str, delimiter: char) -> Option<(&str, &str)> {
    let is_literal =
        |before: &str| before.ends_with('\\') || before.rfind("${") > before.rfind('}');
    let (at, _) = text
        .match_indices(delimiter)
        .take(100)
        .find(|(at, _)| !is_literal(&text[..*at]))?;
    Some((&text[..at], &text[at + delimiter.len_utf8()..]))
}

fn unescape(text: &str) -> String {
    text.replace("\\n", "\n").replace('\\', "")
}

struct SedPattern {
    /// The texts between each `.*`.
    parts: Vec<String>,
    is_at_start: bool,
    is_at_end: bool,
}

impl SedPattern {
    fn parse(pattern: &str) -> Option<SedPattern> {
        let parts = pattern
            .trim_start_matches('^')
            .trim_end_matches('$')
            .split(".*");
        let is_text = |part: &str| {
            !part.contains(['.', '[', '*', '(', '+', '?', '|']) && !part.contains("\\s")
        };
        Some(SedPattern {
            parts: parts
                .map(|it| is_text(it).then(|| unescape(it)))
                .collect::<Option<_>>()?,
            is_at_start: pattern.starts_with('^'),
            is_at_end: pattern.ends_with('$'),
        })
    }

    fn find(&self, text: &str) -> Option<Range<usize>> {
        let start = text
            .find(&self.parts[0])
            .filter(|at| *at == 0 || !self.is_at_start)?;
        let mut end = start + self.parts[0].len();
        for part in &self.parts[1..] {
            end += text[end..].rfind(part)? + part.len();
        }
        (end == text.len() || !self.is_at_end).then_some(start..end)
    }

    fn replace(&self, mut text: &str, replacement: &str, is_global: bool) -> String {
        let mut result = String::new();
        while let Some(found) = self.find(text) {
            result.extend([&text[..found.start], replacement]);
            text = &text[found.end..];
            if !is_global
                || self.is_at_start
                || found.is_empty()
                || text.is_empty()
                || result.len() > MAX_BYTES
            {
                break;
            }
        }
        result + text
    }
}
