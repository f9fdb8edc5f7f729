//! Markdown fragments that are safe for arbitrary text.

use itertools::Itertools;
use rebound_sim::scenario::{self, truncate};

use crate::render::text::format::split_at_code;

const MAX_CELL_CHARS: usize = 500;
/// Enough for a remedy with all of its costs.
const MAX_PARAGRAPH_CHARS: usize = 4_000;

/// Escapes `text` to one line without markup, which is also safe in a table cell.
pub fn escape(text: &str) -> String {
    escape_markup(&truncate(&scenario::escape(text), MAX_CELL_CHARS))
}

fn escape_markup(text: &str) -> String {
    let mut escaped = String::new();
    for char in text.chars() {
        match char {
            // Entities also work where a backslash does not: before a letter, and inside HTML.
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '&' => escaped.push_str("&amp;"),
            // GitHub would link and notify `@user` and `#123`.
            '@' => escaped.push_str("&#64;"),
            '#' => escaped.push_str("&#35;"),
            '|' => escaped.push_str("&#124;"),
            '\\' | '`' | '*' | '_' | '{' | '}' | '[' | ']' | '!' | '~' | '$' => {
                escaped.push('\\');
                escaped.push(char);
            }
            _ => escaped.push(char),
        }
    }
    escaped
}

/// Like [`escape`], but a name or a setting in backticks stays code.
pub fn prose(text: &str) -> String {
    paragraph(&truncate(text, MAX_CELL_CHARS))
}

/// Like [`prose`], for a longer text outside a table.
pub fn paragraph(text: &str) -> String {
    with_code(text, |char| {
        char.is_alphanumeric() || "-_. =:,/%+".contains(char)
    })
}

/// Like [`paragraph`], for a file that is also read as plain text, and whose commands are pasted.
/// Outside a table, a code span shows every character as it is.
pub fn readable_paragraph(text: &str) -> String {
    with_code(text, |_| true)
}

fn with_code(text: &str, may_be_code: fn(char) -> bool) -> String {
    let text = truncate(&scenario::escape(text), MAX_PARAGRAPH_CHARS);
    let mut markdown = String::new();
    let mut rest = text.as_str();
    while let Some([plain, code, more]) = split_at_code(rest) {
        // Two spans without a gap would pair their backticks differently.
        let is_inert = code.chars().all(may_be_code) && !more.starts_with('`');
        let span = format!("`{code}`");
        markdown += &escape_markup(plain);
        markdown += &if is_inert { span } else { escape_markup(&span) };
        rest = more;
    }
    markdown + &escape_markup(rest)
}

/// Returns a code block whose fence is longer than any run of backticks in `lines`.
pub fn code_block(lines: &[String]) -> String {
    let text = lines.iter().map(|line| scenario::escape(line)).join("\n");
    let mut fence = "```".to_owned();
    while text.contains(&fence) {
        fence.push('`');
    }
    format!("{fence}console\n{text}\n{fence}\n")
}

/// Returns a table. The cells must already be escaped.
pub fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    let mut table = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(head.len()));
    for row in rows {
        table.push_str(&format!("| {} |\n", row.join(" | ")));
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_stay_code() {
        assert_eq!(
            prose("`x' on `a_1`, `<b>`"),
            "\\`x' on `a_1`, \\`&lt;b&gt;\\`"
        );
    }

    #[test]
    fn markup_is_escaped() {
        assert_eq!(
            escape("a|b\n<img src=x> *b* `c` @d #1 [e](f) \\"),
            "a&#124;b\\\\n&lt;img src=x&gt; \\*b\\* \\`c\\` &#64;d &#35;1 \\[e\\](f) \\\\"
        );
        assert_eq!(escape("8.0.0-rc1, seeds 0..20"), "8.0.0-rc1, seeds 0..20");
        assert!(escape(&"x".repeat(MAX_CELL_CHARS + 1)).ends_with('…'));
    }

    #[test]
    fn text_cannot_close_its_code_block() {
        let text = code_block(&["rebound replay 'a```b'".to_owned(), "c\nd".to_owned()]);
        assert_eq!(text, "````console\nrebound replay 'a```b'\nc\\nd\n````\n");
    }
}
