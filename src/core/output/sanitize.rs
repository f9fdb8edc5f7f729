//! Escaping of control characters in all output, so that text from a file cannot move the cursor,
//! set the terminal's title or forge a line.

use std::borrow::Cow;
use std::fmt::Write;

use rebound_sim::scenario::{escape, is_unprintable};
use rebound_sim::text::is_plain_ascii;

/// Escapes invisible characters, except newlines, tabs and the sequences in `codes`. Callers escape
/// names themselves, including newlines; this is the safety net.
pub fn lines<'t>(text: &'t str, codes: &[&str]) -> Cow<'t, str> {
    let is_control = |char: char| is_unprintable(char) && !matches!(char, '\n' | '\t');
    if is_plain_ascii(text) || !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(index) = rest.find(is_control) {
        let (before, from) = rest.split_at(index);
        escaped.push_str(before);
        let code = codes.iter().find(|code| from.starts_with(**code));
        rest = match code {
            Some(code) => {
                escaped.push_str(code);
                &from[code.len()..]
            }
            None => {
                let mut chars = from.chars();
                escaped.extend(chars.next().into_iter().flat_map(char::escape_debug));
                chars.as_str()
            }
        };
    }
    escaped.push_str(rest);
    Cow::Owned(escaped)
}

/// Escapes a file name that begins a line. GitHub's runner takes a line that begins with `::` for a
/// command, so such a name gets `./` before it.
pub fn file_name(name: &str) -> String {
    let is_command = name.trim_start().starts_with("::");
    format!("{}{}", if is_command { "./" } else { "" }, escape(name))
}

/// Replaces invisible characters with `\u` escapes. In JSON they occur only inside strings, so the
/// value is unchanged.
pub fn json(json: &str) -> Cow<'_, str> {
    if is_plain_ascii(json) {
        return Cow::Borrowed(json);
    }
    let mut escaped = String::with_capacity(json.len());
    for char in json.chars() {
        if is_unprintable(char) && char != '\n' {
            // All invisible characters are in the Basic Multilingual Plane, so four digits suffice.
            let _ = write!(escaped, "\\u{:04x}", u32::from(char));
        } else {
            escaped.push(char);
        }
    }
    Cow::Owned(escaped)
}

/// Only a message that quotes a large input is longer than this.
const MAX_MESSAGE_CHARS: usize = 1_000;

/// Escapes a message to one line. An overlong one loses its middle, because its start has the
/// location and its end what was expected.
pub fn message(message: &str) -> String {
    let plain = escape(message);
    let length = plain.chars().count();
    if length <= MAX_MESSAGE_CHARS {
        return plain;
    }
    let half = MAX_MESSAGE_CHARS / 2;
    let begin = plain.chars().take(half);
    let end = plain.chars().skip(length - half);
    begin.chain([' ', '…', ' ']).chain(end).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_given_codes_pass_unescaped() {
        let text = "\x1b[1mä\x1b[0m\n\x1b[2J\x07\u{9b}1m\u{202e}";
        assert_eq!(
            lines(text, &["\x1b[1m", "\x1b[0m"]),
            "\x1b[1mä\x1b[0m\n\\u{1b}[2J\\u{7}\\u{9b}1m\\u{202e}"
        );
        assert!(!lines(text, &[]).contains('\x1b'));
        assert!(matches!(lines("ä → b\n", &[]), Cow::Borrowed(_)));
    }

    #[test]
    fn escaping_preserves_the_json_value() {
        let text = "a\u{9b}\u{202e}\u{1b}\n\u{ffff}ä";
        let whole = serde_json::to_string(text).expect("JSON");
        let escaped = json(&whole);
        assert!(!escaped.contains(is_unprintable), "{escaped}");
        let again: String = serde_json::from_str(&escaped).expect("JSON");
        assert_eq!(again, text);
    }

    #[test]
    fn a_message_is_one_bounded_line() {
        assert_eq!(message("a\nb"), "a\\nb");
        let long = message(&format!("a.json: \"{}\": expected b", "x".repeat(50_000)));
        assert!(long.starts_with("a.json: ") && long.ends_with(": expected b"));
        assert!(long.chars().count() < 1_010);
    }
}
