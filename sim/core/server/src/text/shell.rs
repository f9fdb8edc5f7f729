//! Quoting for POSIX shells.

use super::is_unprintable;

/// Quotes `path` as one shell word that no command mistakes for an option.
pub fn shell_path(path: &str) -> String {
    if path.starts_with('-') {
        shell_word(&format!("./{path}"))
    } else {
        shell_word(path)
    }
}

/// Quotes `text` as one shell word.
pub fn shell_word(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_./-+=:@%,".contains(c);
    if !text.is_empty() && text.chars().all(plain) {
        text.to_owned()
    } else if text.chars().any(is_unprintable) {
        // Consumers read the output line by line, so a line break in a name must be escaped.
        let escaped: String = text.chars().map(escape_char).collect();
        format!("$'{escaped}'")
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// Escapes a character for use between `$'` and `'`.
fn escape_char(char: char) -> String {
    match char {
        '\\' | '\'' => format!("\\{char}"),
        char if is_unprintable(char) => {
            let mut bytes = [0; 4];
            let bytes = char.encode_utf8(&mut bytes).bytes();
            bytes.map(|byte| format!("\\{byte:03o}")).collect()
        }
        char => char.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_for_the_shell_are_quoted_where_they_must_be() {
        assert_eq!(shell_word("a\nb'\\\u{85}1"), r"$'a\012b\'\\\302\2051'");
        assert_eq!(shell_word("scenarios/a-b.json"), "scenarios/a-b.json");
        assert_eq!(shell_word("my file.json"), "'my file.json'");
        assert_eq!(shell_word("it's"), r"'it'\''s'");
        assert_eq!(shell_word(""), "''");
    }

    #[test]
    fn a_path_never_looks_like_an_option() {
        assert_eq!(shell_path("-a.json"), "./-a.json");
        assert_eq!(shell_path("--my file"), "'./--my file'");
        assert_eq!(shell_path("a/-b.json"), "a/-b.json");
    }
}
