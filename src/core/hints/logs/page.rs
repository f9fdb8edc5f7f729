//! The entries of the manual's page of symptoms.

use crate::render::text::format::wrap;

const PAGE: &str = include_str!("../../docs/operators/symptoms.md");
pub(super) const PAGE_PATH: &str = "docs/operators/symptoms.md";

const OTHER_WORDINGS: &str = "Other wordings: ";

/// A section of the page.
pub(super) struct SymptomEntry {
    title: &'static str,
    /// Whether a server or Sentinel logs its messages, rather than an application.
    pub is_of_server: bool,
    /// The code spans that begin its list items.
    pub messages: Vec<&'static str>,
    /// Vaguer phrases, for the errors of other libraries and versions.
    pub other_wordings: Vec<&'static str>,
    /// Its first paragraph, which says what to check.
    summary: &'static str,
    /// The rows of its table: a cause, what the check then shows, and the next step.
    causes: Vec<Vec<&'static str>>,
    /// The command that reproduces the symptom, if the model can.
    command: Option<&'static str>,
}

impl SymptomEntry {
    pub(super) fn all() -> Vec<SymptomEntry> {
        let mut entries = Vec::new();
        for part in PAGE.split("\n## ").skip(1) {
            let is_of_server = !part.starts_with("In the application");
            let sections = part.split("\n### ").skip(1);
            entries.extend(sections.filter_map(|section| Self::parse(section, is_of_server)));
        }
        entries
    }

    fn parse(section: &'static str, is_of_server: bool) -> Option<SymptomEntry> {
        let after = |prefix: &'static str| {
            let lines = section.lines();
            lines.filter_map(move |line| line.strip_prefix(prefix))
        };
        let is_prose = |line: &&str| {
            !line.is_empty() && !line.starts_with("- ") && !line.starts_with(OTHER_WORDINGS)
        };
        let code_spans = |line: &'static str| line.split('`').skip(1).step_by(2);
        let cells = |row: &'static str| row.trim_end_matches(" |").split(" | ").collect();

        Some(SymptomEntry {
            title: section.lines().next()?,
            is_of_server,
            messages: after("- ")
                .filter_map(|item| code_spans(item).next())
                .collect(),
            other_wordings: after(OTHER_WORDINGS).flat_map(code_spans).collect(),
            summary: section.lines().skip(1).find(is_prose)?,
            causes: after("| ").skip(1).map(cells).collect(),
            command: after("$ ").next(),
        })
    }

    /// Returns the link to the entry, its summary and its causes, as indented lines.
    pub(super) fn describe(&self) -> String {
        let anchor = self.title.to_lowercase().replace(' ', "-");
        let mut lines = vec![
            format!("  {PAGE_PATH}#{anchor}"),
            wrap(&without_links(self.summary), "    "),
        ];

        for (number, row) in (1..).zip(&self.causes) {
            let labels = [format!("{number}."), "You see:".into(), "Next:".into()];
            let indents = ["    ", "       ", "       "];
            for ((label, indent), cell) in labels.iter().zip(indents).zip(row) {
                lines.push(wrap(&format!("{label} {}", without_links(cell)), indent));
            }
        }

        let reproduction = self
            .command
            .map(|command| format!("    Example: {command}"));
        lines.extend(reproduction);
        let lines: Vec<&str> = lines.iter().map(|line| line.trim_end()).collect();
        lines.join("\n")
    }
}

/// Rewrites each Markdown link as its text, with its target in parentheses.
fn without_links(markdown: &str) -> String {
    let mut pieces = markdown.split("](");
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        // The targets are relative to the page, and the text is read from the repository's root.
        let (base, target) = if let Some(target) = piece.strip_prefix("../../") {
            ("", target)
        } else if let Some(target) = piece.strip_prefix("../") {
            ("docs/", target)
        } else if piece.starts_with("https:") {
            ("", piece)
        } else if piece.starts_with('#') {
            (PAGE_PATH, piece)
        } else {
            ("docs/operators/", piece)
        };
        if let Some(bracket) = text.rfind('[') {
            text.remove(bracket);
        }
        text += &format!(" ({base}{target}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_section_has_messages_a_summary_whole_rows_and_a_plain_anchor() {
        let entries = SymptomEntry::all();
        assert_eq!(entries.len(), PAGE.matches("\n### ").count());
        assert!(entries.iter().any(|entry| !entry.is_of_server));

        for entry in entries {
            let is_plain = |char: char| char.is_ascii_alphanumeric() || " -".contains(char);
            let title = entry.title;
            assert!(title.chars().all(is_plain), "{title}");
            assert!(!entry.messages.is_empty(), "{title}");
            assert!(entry.summary.ends_with('.'), "{title}");
            assert!(entry.causes.iter().all(|row| row.len() == 3), "{title}");
        }
    }

    #[test]
    fn a_link_keeps_its_target() {
        assert_eq!(
            without_links(
                "See [`A`](#tilt), [b](README.md), [c](../), [e](../../reports/) or [d](https://d.org)."
            ),
            "See `A` (docs/operators/symptoms.md#tilt), b (docs/operators/README.md), c (docs/), e (reports/) or d (https://d.org)."
        );
    }
}
