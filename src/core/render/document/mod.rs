//! The document that a result builds, and the writers that print it for a terminal, as HTML and as
//! Markdown.
//!
//! A document has the words, the figures and their order. A writer only escapes them and lays them
//! out. Widths, indentation and gaps matter only to a terminal.

mod columns;
pub mod html;
mod markdown;
mod rich_text;
mod table;
mod terminal;

use std::ops::{Add, AddAssign};

use maud::Markup;

use crate::output::Style;
pub use rich_text::RichText;
pub use table::{Cell, Table};

/// The column at which a terminal prints the value of a [`fact`].
pub const VALUE_COLUMN: usize = 15;

/// A sequence of blocks. `+` and `collect` join documents.
#[derive(Clone, Default)]
pub struct Document(Vec<Block>);

#[derive(Clone)]
enum Block {
    Gap,
    Heading(HeadingLevel, RichText),
    Paragraph(RichText, Wrapping),
    Command(String),
    Lines(String),
    Script(String),
    Fact {
        label: RichText,
        column: usize,
        value: Document,
    },
    Item(ListMarker, Document),
    Table(Table),
    Figure(Markup),
    Indented(usize, Document),
    Folded(String, Document),
    Classed(&'static str, Document),
    Alternative {
        terminal: Document,
        elsewhere: Document,
    },
}

#[derive(Copy, Clone)]
enum HeadingLevel {
    Title,
    Section,
    Subsection,
}

/// The mark before an item of a list.
#[derive(Copy, Clone)]
pub enum ListMarker {
    /// A terminal prints a hanging indent instead.
    Plain,
    Dash,
    Number(usize),
}

/// The column at which a terminal breaks a paragraph.
#[derive(Copy, Clone)]
enum Wrapping {
    Never,
    Narrow,
    Wide,
}

/// A blank line.
pub fn gap() -> Document {
    Block::Gap.into()
}

pub fn title(text: impl Into<RichText>) -> Document {
    Block::Heading(HeadingLevel::Title, text.into()).into()
}

/// A heading, after a blank line.
pub fn heading(text: impl Into<RichText>) -> Document {
    gap() + Block::Heading(HeadingLevel::Section, text.into())
}

/// A heading within a section, after a blank line.
pub fn subheading(text: impl Into<RichText>) -> Document {
    gap() + Block::Heading(HeadingLevel::Subsection, text.into())
}

/// A paragraph of at most 80 columns. In any paragraph, backticks enclose names and code.
pub fn paragraph(text: impl Into<RichText>) -> Document {
    Block::Paragraph(text.into(), Wrapping::Narrow).into()
}

/// A paragraph as wide as the terminal.
pub fn wide_paragraph(text: impl Into<RichText>) -> Document {
    Block::Paragraph(text.into(), Wrapping::Wide).into()
}

/// A paragraph that a terminal does not wrap.
pub fn line(text: impl Into<RichText>) -> Document {
    Block::Paragraph(text.into(), Wrapping::Never).into()
}

/// A [`paragraph`] for each of `texts`.
pub fn paragraphs(texts: impl IntoIterator<Item: Into<RichText>>) -> Document {
    texts.into_iter().map(paragraph).collect()
}

/// A [`wide_paragraph`] for each of `texts`.
pub fn wide_paragraphs(texts: impl IntoIterator<Item: Into<RichText>>) -> Document {
    texts.into_iter().map(wide_paragraph).collect()
}

/// A list with an item for each of `texts`.
pub fn list(texts: impl IntoIterator<Item: Into<RichText>>) -> Document {
    let items = texts.into_iter().map(paragraph);
    items.map(|body| body.item(ListMarker::Plain)).collect()
}

pub fn warning(text: &str) -> Document {
    paragraph(RichText::styled(Style::Warning, "warning:") + " " + text).classed("caveat")
}

/// A line for a shell, which no writer wraps or shortens.
pub fn command(text: impl Into<String>) -> Document {
    Block::Command(text.into()).into()
}

/// A command below the words that introduce it.
pub fn next_command(words: impl Into<RichText>, text: impl Into<String>) -> Document {
    line(words) + command(text)
}

/// Preformatted text.
pub fn lines(text: impl Into<String>) -> Document {
    let text = text.into();
    (!text.is_empty()).then(|| Block::Lines(text).into()).into()
}

/// Lines for a shell, which Markdown keeps byte for byte.
pub fn script(text: &str) -> Document {
    Block::Script(text.trim_end_matches('\n').to_owned()).into()
}

/// A labelled value, which a terminal prints from `column` on.
pub fn labelled(label: impl Into<RichText>, column: usize, value: Document) -> Document {
    let label = label.into();
    Block::Fact {
        label,
        column,
        value,
    }
    .into()
}

/// A row of a list of figures.
pub fn fact(label: &str, value: impl Into<RichText>) -> Document {
    fact_with(label, wide_paragraph(value))
}

/// Like [`fact`], with a value of any form.
pub fn fact_with(label: &str, value: Document) -> Document {
    labelled(format!("  {label}"), VALUE_COLUMN, value)
}

/// A chart or a control, which only a page has.
pub fn figure(markup: Markup) -> Document {
    Block::Figure(markup).into()
}

impl Document {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Puts `lead` first, unless the document is empty.
    pub fn below(self, lead: Document) -> Document {
        if self.is_empty() { self } else { lead + self }
    }

    /// Makes it an item of a list.
    pub fn item(self, marker: ListMarker) -> Document {
        self.enclose(|body| Block::Item(marker, body))
    }

    pub fn indented(self, columns: usize) -> Document {
        self.enclose(|body| Block::Indented(columns, body))
    }

    /// Hides it below `summary`, except in a terminal.
    pub fn folded(self, summary: impl Into<String>) -> Document {
        self.enclose(|body| Block::Folded(summary.into(), body))
    }

    /// Gives it a CSS class.
    pub fn classed(self, class: &'static str) -> Document {
        self.enclose(|body| Block::Classed(class, body))
    }

    /// Replaces it in a terminal, which needs a shorter or a specially aligned form.
    pub fn or_in_terminal(self, terminal: Document) -> Document {
        Block::Alternative {
            terminal,
            elsewhere: self,
        }
        .into()
    }

    pub fn only_in_terminal(self) -> Document {
        Document::default().or_in_terminal(self)
    }

    pub fn not_in_terminal(self) -> Document {
        self.or_in_terminal(Document::default())
    }

    fn enclose(self, block: impl FnOnce(Document) -> Block) -> Document {
        if self.is_empty() {
            self
        } else {
            block(self).into()
        }
    }

    /// Returns the blocks without the enclosing ones that only concern a terminal.
    fn flattened(&self) -> Vec<&Block> {
        let mut blocks = Vec::new();
        for block in &self.0 {
            if let Block::Indented(_, body)
            | Block::Alternative {
                elsewhere: body, ..
            } = block
            {
                blocks.extend(body.flattened());
            } else {
                blocks.push(block);
            }
        }
        blocks
    }
}

impl From<Block> for Document {
    fn from(block: Block) -> Document {
        Document(vec![block])
    }
}

impl From<Table> for Document {
    fn from(table: Table) -> Document {
        Block::Table(table).into()
    }
}

impl From<Option<Document>> for Document {
    fn from(document: Option<Document>) -> Document {
        document.unwrap_or_default()
    }
}

impl<T: Into<Document>> AddAssign<T> for Document {
    fn add_assign(&mut self, more: T) {
        self.0.extend(more.into().0);
    }
}

impl<T: Into<Document>> Add<T> for Document {
    type Output = Document;

    fn add(mut self, more: T) -> Document {
        self += more;
        self
    }
}

impl FromIterator<Document> for Document {
    fn from_iter<I: IntoIterator<Item = Document>>(parts: I) -> Document {
        Document(parts.into_iter().flat_map(|part| part.0).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::ReportView;

    #[test]
    fn every_writer_prints_each_block_and_keeps_text_as_text() {
        let mut table = Table::new("a<b").text("name").number("n");
        table.row([Cell::from("<i>|"), Cell::count(1_234).bar(1e-9)]);
        let document = title("T\n<i>")
            + paragraph("`a` was <i>")
            + fact("lost", "3 writes")
            + table
            + next_command("Next:", "rebound run '<i>'")
            + line("see --verbose").only_in_terminal();

        assert_eq!(
            document.text(ReportView::SUMMARY),
            "T\\n<i>\n`a` was <i>\n  lost         3 writes\nname      n\n<i>|  1,234\n\
             Next:\nrebound run '<i>'\nsee --verbose\n"
        );
        assert_eq!(
            document.markdown(),
            "\n## T\\\\n&lt;i&gt;\n\n`a` was &lt;i&gt;\n\n- **lost:** 3 writes\n\n\
             | name | n |\n|---|--:|\n| &lt;i&gt;&#124; | 1,234 |\n\n\
             Next:\n\n```console\nrebound run '<i>'\n```\n"
        );

        let html = document.html().into_string();
        assert!(!html.contains("<i>") && !html.contains("--verbose"));
        for part in [
            "<code>a</code> was &lt;i&gt;",
            "<dt>lost</dt><dd><p>3 writes</p>",
            "data-key=\"1234\">1,234<span class=\"bar\" style=\"width:0.1%\"",
        ] {
            assert!(html.contains(part), "{html}");
        }
    }

    #[test]
    fn every_heading_leads_to_itself_and_no_two_have_one_id() {
        let document = heading("Findings")
            + subheading("At 1.5s & Größe")
            + heading("Findings")
            + heading("Main")
            + heading("…");
        let html = document.html().into_string();
        for id in [
            "findings",
            "findings-at-1-5s-größe",
            "findings-2",
            "main-2",
            "section",
        ] {
            let link = format!(" id=\"{id}\"><a class=\"anchor\" href=\"#{id}\">");
            assert!(html.contains(&link), "{id}: {html}");
        }
    }
}
