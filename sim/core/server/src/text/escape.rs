//! Escaping and truncation of untrusted text, such as file names, for one-line output.

use super::mask_secrets;

/// Escapes the [unprintable](is_unprintable) characters of `text`, as `\n` or `\u{1b}`.
///
/// The result is one line and is safe in XML and on a terminal. All text from a file or the command
/// line passes through here before it is shown.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for char in text.chars() {
        if is_unprintable(char) {
            escaped.extend(char.escape_debug());
        } else {
            escaped.push(char);
        }
    }
    escaped
}

/// Returns whether `char` is a control character, a character that XML forbids, a line break, or a
/// bidirectional override, which can disguise text.
pub fn is_unprintable(char: char) -> bool {
    char.is_control()
        || matches!(char, '\u{fffe}' | '\u{ffff}')
        || matches!(char, '\u{2028}' | '\u{2029}')
        || matches!(char, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns whether `text` has only printable ASCII, newlines and tabs. This is a fast path: the
/// fold has no branch, and is many times faster than decoding characters.
// The command line calls this for all of its output, and is not optimised.
#[inline(never)]
pub fn is_plain_ascii(text: &str) -> bool {
    let is_printable = |byte: u8| matches!(byte, b' '..=b'~' | b'\n' | b'\t');
    text.bytes()
        .fold(true, |all, byte| all & is_printable(byte))
}

/// Truncates `text` to `most` characters, and appends an ellipsis if it was longer.
pub fn truncate(text: &str, most: usize) -> String {
    // A secret is harder to recognise once it is cut.
    let text = mask_secrets(text);
    match text.char_indices().nth(most) {
        None => text.into_owned(),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unprintable_characters_are_escaped() {
        assert_eq!(escape("a b/ä|<日本>"), "a b/ä|<日本>");
        assert_eq!(
            escape("a\nb\u{1b}[31m\u{1}\u{ffff}\u{202e}\u{85}"),
            "a\\nb\\u{1b}[31m\\u{1}\\u{ffff}\\u{202e}\\u{85}"
        );
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        assert_eq!(truncate("äöü", 3), "äöü");
        assert_eq!(truncate("äöü", 2), "äö…");
    }
}
