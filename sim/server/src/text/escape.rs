//! Escaping and truncation of untrusted text, such as file names, for one-line output.

/// Escapes the [unprintable](is_unprintable) characters of `text`, as `\n` or `\u{1b}`.
///
/// The result is one line and is safe in XML and on a terminal. All text from a file or the command
/// line passes through here before it is shown.
pub fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for char in text.chars() {
        if is_unseen(char) {
            plain.extend(char.escape_debug());
        } else {
            plain.push(char);
        }
    }
    plain
}

/// Returns whether `char` is a control character, a character that XML forbids, a line break, or a
/// bidirectional override, which can disguise text.
pub fn is_unseen(char: char) -> bool {
    char.is_control()
        || matches!(char, '\u{fffe}' | '\u{ffff}')
        || matches!(char, '\u{2028}' | '\u{2029}')
        || matches!(char, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Truncates `text` to `most` characters, and appends an ellipsis if it was longer.
pub fn cut(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        None => text.to_owned(),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_seen_is_written_out() {
        assert_eq!(plain("a b/ä|<日本>"), "a b/ä|<日本>");
        assert_eq!(
            plain("a\nb\u{1b}[31m\u{1}\u{ffff}\u{202e}\u{85}"),
            "a\\nb\\u{1b}[31m\\u{1}\\u{ffff}\\u{202e}\\u{85}"
        );
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        assert_eq!(cut("äöü", 3), "äöü");
        assert_eq!(cut("äöü", 2), "äö…");
    }
}
