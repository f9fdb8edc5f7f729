//! The writer of documents for a terminal.

use rebound_sim::scenario::escape;

use super::columns::TableLayout;
use super::{Block, Document, ListMarker, RichText, Wrapping};
use crate::output::ReportView;
use crate::render::text::format::wrap_to;
use crate::render::text::table::TextAlign;
use crate::render::text::width;

impl Document {
    pub fn text(&self, view: ReportView) -> String {
        self.indented_text(view, 0)
    }

    fn indented_text(&self, view: ReportView, indent: usize) -> String {
        let blocks = self.0.iter();
        blocks.map(|block| write(block, view, indent)).collect()
    }
}

fn write(block: &Block, view: ReportView, indent: usize) -> String {
    let margin = " ".repeat(indent);
    let wrap =
        |text: &RichText, columns| wrap_to(&text.paint(view, str::to_owned), &margin, columns);
    let beside = |label: &str, column, value: &Document| {
        let label = TextAlign::Left.pad(label, column);
        let value = value.indented_text(view, indent + column);
        let value = value.strip_prefix(&" ".repeat(indent + column));
        format!("{margin}{label}{}", value.unwrap_or("\n"))
    };

    match block {
        Block::Gap => "\n".to_owned(),
        Block::Heading(_, text) | Block::Paragraph(text, Wrapping::Never) => {
            format!("{margin}{}\n", text.one_line(view))
        }
        Block::Paragraph(text, Wrapping::Narrow) => wrap(text, width::narrow()),
        Block::Paragraph(text, Wrapping::Wide) => wrap(text, width::text()),
        Block::Command(text) => format!("{margin}{}\n", escape(text)),
        Block::Lines(text) | Block::Script(text) => {
            let lines = text.lines().map(|line| match line {
                "" => "\n".to_owned(),
                _ => format!("{margin}{line}\n"),
            });
            lines.collect()
        }
        Block::Fact {
            label,
            column,
            value,
        } => beside(&label.one_line(view), *column, value),
        Block::Item(ListMarker::Dash, body) => beside("  -", 4, body),
        Block::Item(ListMarker::Number(number), body) => beside(&format!("{number}."), 4, body),
        // Cutting two spaces from the first line gives a hanging indent.
        Block::Item(ListMarker::Plain, body) => {
            body.indented_text(view, indent + 4).replacen("  ", "", 1)
        }
        Block::Table(table) => TableLayout::new(table, view, indent).render(),
        Block::Figure(_) => String::new(),
        Block::Indented(columns, body) => body.indented_text(view, indent + columns),
        Block::Folded(_, body)
        | Block::Classed(_, body)
        | Block::Alternative { terminal: body, .. } => body.indented_text(view, indent),
    }
}

impl RichText {
    /// Returns it in its colours, with its control characters escaped.
    pub(super) fn one_line(&self, view: ReportView) -> String {
        self.paint(view, escape)
    }

    fn paint(&self, view: ReportView, prepare: fn(&str) -> String) -> String {
        let spans = self.0.iter().map(|span| match span.style {
            Some(style) => view.paint(style, &prepare(&span.words)),
            None => prepare(&span.words),
        });
        spans.collect()
    }
}
