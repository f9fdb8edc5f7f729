//! Translates globs and POSIX regular expressions. A pattern outside the subset gives `None`.

use std::str::Chars;

use regex_lite::{Regex, RegexBuilder, escape};

/// The largest compiled pattern, which bounds the time of a match.
const MAX_BYTES: usize = 16 << 10;

fn compile(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(pattern)
        .dot_matches_new_line(true)
        .size_limit(MAX_BYTES)
        .build()
        .ok()
}

pub(crate) fn compile_glob(glob: &str) -> Option<Regex> {
    let mut pattern = String::new();
    let mut chars = glob.chars();
    while let Some(char) = chars.next() {
        pattern += &match char {
            '*' => ".*".to_owned(),
            '?' => ".".to_owned(),
            '[' => translate_class(&mut chars)
                .filter(|class| !class.contains('\\'))?
                .replacen("[!", "[^", 1),
            '(' => return None,
            '\\' => escape(&chars.next()?.to_string()),
            _ => escape(&char.to_string()),
        };
    }
    compile(&format!("^{pattern}$"))
}

/// Compiles a basic or an extended regular expression. A basic one escapes the `OPERATORS` to
/// make them special, and an extended one to make them literal.
pub(crate) fn compile_posix(expression: &str, is_extended: bool) -> Option<Regex> {
    const OPERATORS: &str = "(){}+?|";
    let mut pattern = String::new();
    let mut chars = expression.chars();
    while let Some(char) = chars.next() {
        let is_escaped = char == '\\';
        let char = if is_escaped { chars.next()? } else { char };
        let is_special = match char {
            _ if OPERATORS.contains(char) => is_escaped != is_extended,
            's' | 'S' | 'w' | 'b' | 't' | 'n' if is_escaped => {
                pattern.push('\\');
                true
            }
            // Back-references and the other escapes of GNU, such as `\<`, are outside the subset.
            _ if is_escaped && (char.is_alphanumeric() || "<>`'".contains(char)) => return None,
            _ if is_escaped => false,
            '[' => {
                pattern += &translate_class(&mut chars)?;
                continue;
            }
            // In a basic expression, an anchor is special only at the edge of a branch.
            '^' => is_extended || pattern.is_empty() || pattern.ends_with(['(', '|']),
            '$' => {
                is_extended || matches!(chars.as_str().as_bytes(), [] | [b'\\', b')' | b'|', ..])
            }
            '*' => !matches!(&*pattern, "" | "^"),
            _ => char == '.',
        };

        // POSIX has no lazy repetition and no flags.
        if is_special && char == '?' && pattern.ends_with(['*', '+', '?', '(']) {
            return None;
        }
        pattern += &if is_special {
            char.to_string()
        } else {
            escape(&char.to_string())
        };
    }
    compile(&pattern)
}

/// Translates a bracket expression whose `[` has been read.
fn translate_class(chars: &mut Chars<'_>) -> Option<String> {
    let mut class = "[".to_owned();
    loop {
        match chars.next()? {
            ']' if !matches!(&*class, "[" | "[^") => return Some(class + "]"),
            '[' if chars.as_str().starts_with(':') => {
                let (name, rest) = chars.as_str().split_once(']')?;
                class += &format!("[{name}]");
                *chars = rest.chars();
            }
            // The tools disagree on `[\t]`.
            '\\' if chars.as_str().starts_with(char::is_alphabetic) => return None,
            char @ ('\\' | '[' | ']' | '&' | '~') => class.extend(['\\', char]),
            char => class.push(char),
        }
    }
}
