//! The writer of documents for a terminal.

use itertools::Itertools;
use rebound_sim::scenario::escape;

use super::{Block, Cell, Document, RichText, Table, Wrapping};
use crate::output::ReportView;
use crate::render::text::format::wrap_to;
use crate::render::text::table::{AlignedTable, TextAlign};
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

    match block {
        Block::Gap => "\n".to_owned(),
        Block::Heading(_, text) | Block::Paragraph(text, Wrapping::Never) => {
            format!("{margin}{}\n", text.one_line(view))
        }
        Block::Paragraph(text, Wrapping::Narrow) => wrap(text, width::narrow()),
        Block::Paragraph(text, Wrapping::Wide) => wrap(text, width::text()),
        Block::Command(text) => format!("{margin}{}\n", escape(text)),
        Block::Lines(text) => {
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
        } => {
            let label = TextAlign::Left.pad(&label.one_line(view), *column);
            let value = value.indented_text(view, indent + column);
            let value = value.strip_prefix(&" ".repeat(indent + column));
            format!("{margin}{label}{}", value.unwrap_or("\n"))
        }
        // Cutting two spaces from the first line gives a hanging indent.
        Block::Item(body) => body.indented_text(view, indent + 4).replacen("  ", "", 1),
        Block::Table(table) => {
            let aligned = table.aligned(view, indent + 2);
            aligned.render_split(view, width::table())
        }
        Block::Figure(_) => String::new(),
        Block::Indented(columns, body) => body.indented_text(view, indent + columns),
        Block::Folded(_, body)
        | Block::Classed(_, body)
        | Block::Alternative { terminal: body, .. } => body.indented_text(view, indent),
    }
}

impl RichText {
    /// Returns it in its colours, with its control characters escaped.
    pub fn one_line(&self, view: ReportView) -> String {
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

impl Table {
    /// Returns its head and its rows in aligned columns.
    pub fn aligned(&self, view: ReportView, indent: usize) -> AlignedTable {
        let mut aligned = AlignedTable::new(indent, self.columns.iter().map(|(_, align)| *align));
        aligned.push(self.columns.iter().map(|(head, _)| escape(head)));

        let text = |cell: &Cell| cell.lines.iter().map(|line| line.one_line(view)).join(", ");
        for row in &self.rows {
            aligned.push(row.iter().map(text));
        }
        aligned
    }
}
