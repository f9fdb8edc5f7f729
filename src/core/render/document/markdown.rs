//! The writer of documents as Markdown, which is safe for arbitrary text.

use itertools::Itertools;
use rebound_sim::scenario::{self, truncate};

use super::rich_text::split_at_code;
use super::{Block, Cell, Document, HeadingLevel, ListMarker, RichText, Table};
use crate::output::{Style, sanitize};
use crate::render::text::table::TextAlign;

const MAX_CELL_CHARS: usize = 500;
/// Enough for a remedy with all of its costs.
const MAX_PARAGRAPH_CHARS: usize = 4_000;

impl Document {
    /// Returns it without a blank line at its start.
    pub fn markdown_file(&self) -> String {
        self.markdown().trim_start().to_owned()
    }

    /// Each block begins with a blank line, except within a list.
    pub fn markdown(&self) -> String {
        let mut text = String::new();
        let mut is_in_list = false;
        for block in self.flattened() {
            let written = write(block);
            let is_item = matches!(block, Block::Fact { .. } | Block::Item(..));
            let continues_list = is_item && is_in_list;
            if !written.is_empty() && !continues_list {
                text.push('\n');
            }
            text += written.trim_start_matches('\n');
            is_in_list = is_item;
        }
        text
    }
}

fn write(block: &Block) -> String {
    match block {
        Block::Gap | Block::Figure(_) | Block::Indented(..) | Block::Alternative { .. } => {
            String::new()
        }
        Block::Heading(level, text) => {
            let marks = match level {
                HeadingLevel::Title => "##",
                HeadingLevel::Section => "###",
                HeadingLevel::Subsection => "####",
            };
            format!("{marks} {}\n", paragraph(&text.plain()))
        }
        Block::Paragraph(text, _) => spans(text) + "\n",
        Block::Command(text) => fenced("console", &scenario::escape(text)),
        Block::Lines(text) => fenced("text", sanitize::lines(text, &[]).trim_end()),
        Block::Script(text) => fenced("sh", &sanitize::lines(text, &["\r"])),
        Block::Fact { label, value, .. } => match label.plain().trim().trim_end_matches(':') {
            "" => list_item("-", "", value),
            label => list_item("-", &format!("**{}:** ", escape(label)), value),
        },
        Block::Item(ListMarker::Number(number), body) => list_item(&format!("{number}."), "", body),
        Block::Item(ListMarker::Plain | ListMarker::Dash, body) => list_item("-", "", body),
        Block::Table(table) => table.markdown(),
        Block::Folded(summary, body) => format!(
            "<details><summary>{}</summary>\n{}\n</details>\n",
            escape(summary),
            body.markdown()
        ),
        Block::Classed(_, body) => body.markdown(),
    }
}

fn list_item(marker: &str, label: &str, body: &Document) -> String {
    let text = textwrap::indent(&body.markdown(), &" ".repeat(marker.len() + 1));
    // Only a paragraph can share its line with the label.
    if matches!(body.flattened().first(), Some(Block::Paragraph(..))) {
        format!("{marker} {label}{}\n", text.trim())
    } else {
        format!("{marker} {}{}\n", label.trim_end(), text.trim_end())
    }
}

fn spans(text: &RichText) -> String {
    let spans = text.0.iter().map(|span| match span.style {
        None | Some(Style::Faint) => paragraph(&span.words),
        Some(Style::Bold | Style::Good | Style::Bad | Style::Warning) => {
            // A space before the closing mark would void it.
            let (words, padding) = span.words.split_at(span.words.trim_end().len());
            format!("**{}**{padding}", paragraph(words))
        }
    });
    spans.collect()
}

impl Table {
    fn markdown(&self) -> String {
        let mut heads = self.columns.iter().map(|(head, _)| escape(head));
        let mut rules = self.columns.iter().map(|(_, align)| match align {
            TextAlign::Left => "---",
            TextAlign::Right => "--:",
        });
        let mut text = format!("| {} |\n|{}|\n", heads.join(" | "), rules.join("|"));

        let cell = |cell: &Cell| {
            cell.lines
                .iter()
                .map(|line| escape(&line.plain()))
                .join("<br>")
        };
        for row in &self.rows {
            text += &format!("| {} |\n", row.iter().map(cell).join(" | "));
        }
        text
    }
}

/// Escapes `text` to one line without markup, which is also safe in a table cell.
fn escape(text: &str) -> String {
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

/// Like [`escape`], for a longer text in which words in backticks stay code. Outside a table, a code
/// span shows every character as it is.
fn paragraph(text: &str) -> String {
    let text = truncate(&scenario::escape(text), MAX_PARAGRAPH_CHARS);
    let mut markdown = String::new();
    let mut rest = text.as_str();
    while let Some([plain, code, more]) = split_at_code(rest) {
        // Two spans without a gap would pair their backticks differently.
        let is_inert = !more.starts_with('`');
        let span = format!("`{code}`");
        markdown += &escape_markup(plain);
        markdown += &if is_inert { span } else { escape_markup(&span) };
        rest = more;
    }
    markdown + &escape_markup(rest)
}

/// Returns a code block whose fence is longer than any run of backticks in `text`.
fn fenced(language: &str, text: &str) -> String {
    let mut fence = "```".to_owned();
    while text.contains(&fence) {
        fence.push('`');
    }
    format!("{fence}{language}\n{text}\n{fence}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paired_backticks_stay_code() {
        assert_eq!(paragraph("`x' on `a_1`, `<b>`"), "\\`x' on `a_1`, `<b>`");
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
        let text = write(&Block::Command("rebound replay 'a```b' c\nd".to_owned()));
        assert_eq!(text, "````console\nrebound replay 'a```b' c\\nd\n````\n");
    }
}
