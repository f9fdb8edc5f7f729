//! A comparison's table of harms, whose cells have several lines.

use std::ops::Range;

use itertools::Itertools;
use rebound_batch::compare::{HarmRow, HarmTable};
use rebound_sim::scenario::escape;
use textwrap::core::display_width;

use super::harms::{stale_read_note, tabulate};
use crate::output::{ReportView, Style};
use crate::render::document::{Cell, Document, Table, gap, lines, paragraph};
use crate::render::text::table::TextAlign;
use crate::render::text::{own_versions, width};

/// The spaces before each column.
const GAP: usize = 2;

/// Returns the table with its caption and its notes.
pub fn document(view: ReportView, harms: &HarmTable) -> Document {
    let (table, caption) = tabulate(harms);
    let aligned = HarmTableLayout::new(view, harms, &table).render(view, harms);

    let mut document = Document::from(table)
        .classed("harms")
        .or_in_terminal(lines(aligned));
    document += gap() + paragraph(caption).classed("note");
    document += stale_read_note(harms).map(|note| paragraph(note).classed("caveat"));
    document + harms.own_versions.as_ref().map(own_versions::note)
}

/// Returns the case of a row, which is empty unless the table is a grid, and its choice.
fn case_and_choice(row: &HarmRow) -> (&str, &str) {
    match &row.standing {
        Some(standing) => (&standing.case, &standing.choice),
        None => ("", &row.label),
    }
}

/// The arrangement of a table within the terminal's width, without the column of its labels.
struct HarmTableLayout {
    /// The lines of each cell, beginning with the heads.
    rows: Vec<Vec<Vec<String>>>,
    aligns: Vec<TextAlign>,
    widths: Vec<usize>,
    /// The width of the labels' column, or `None` if each label has a line of its own.
    label_width: Option<usize>,
    /// The columns of each block. A table that is too wide continues in a block below.
    blocks: Vec<Range<usize>>,
}

impl HarmTableLayout {
    fn new(view: ReportView, harms: &HarmTable, table: &Table) -> HarmTableLayout {
        let columns = &table.columns[1..];
        let head = |(head, _): &(String, TextAlign)| head.split(' ').map(escape).collect_vec();
        let cell = |cell: &Cell| {
            cell.lines
                .iter()
                .map(|line| line.one_line(view))
                .collect_vec()
        };
        let mut rows = vec![columns.iter().map(head).collect_vec()];
        for row in &table.rows {
            rows.push(row[1..].iter().map(cell).collect_vec());
        }

        let column_width = |index: usize| {
            let lines = rows.iter().flat_map(|row| &row[index]);
            lines.map(|line| display_width(line)).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..columns.len()).map(column_width).collect();
        let labels = harms
            .rows
            .iter()
            .map(|row| display_width(case_and_choice(row).1));
        let label_width = labels.max().unwrap_or(0);

        // The labels give up their column only if the table then stays in one piece.
        let max_width = width::text();
        let beside = split(&widths, max_width.saturating_sub(GAP + label_width));
        let below = split(&widths, max_width.saturating_sub(GAP));
        let saves_split = beside.len() > 1 && below.len() == 1;
        let keeps_column = !saves_split && label_width <= max_width / 2;
        HarmTableLayout {
            rows,
            aligns: columns.iter().map(|(_, align)| *align).collect(),
            widths,
            label_width: keeps_column.then_some(label_width),
            blocks: if keeps_column { beside } else { below },
        }
    }

    fn render(&self, view: ReportView, harms: &HarmTable) -> String {
        let blocks = self.blocks.iter();
        blocks
            .map(|columns| self.render_block(view, harms, columns))
            .join("\n")
    }

    fn render_block(&self, view: ReportView, harms: &HarmTable, columns: &Range<usize>) -> String {
        let height = |row: &[Vec<String>]| {
            row[columns.clone()]
                .iter()
                .map(Vec::len)
                .fold(1, usize::max)
        };
        let mut lines = Vec::new();

        // A head of one line stands on the lowest line, next to its cells.
        let heads = &self.rows[0];
        for from_bottom in (0..height(heads)).rev() {
            let line = self.render_line("", columns, |index| {
                heads[index].iter().nth_back(from_bottom)
            });
            lines.push(view.paint(Style::Bold, &line));
        }

        let mut last_case = "";
        for (harm, row) in harms.rows.iter().zip(&self.rows[1..]) {
            let (case, choice) = case_and_choice(harm);
            if case != last_case {
                last_case = case;
                lines.push(view.paint(Style::Bold, case));
            }
            if self.label_width.is_none() {
                lines.push(format!("{:GAP$}{choice}", ""));
            }
            for number in 0..height(row) {
                let label = if number == 0 { choice } else { "" };
                lines.push(self.render_line(label, columns, |index| row[index].get(number)));
            }
        }
        lines.join("\n") + "\n"
    }

    fn render_line<'a>(
        &self,
        label: &str,
        columns: &Range<usize>,
        cell: impl Fn(usize) -> Option<&'a String>,
    ) -> String {
        let mut line = " ".repeat(GAP);
        if let Some(width) = self.label_width {
            line += &TextAlign::Left.pad(label, width);
        }
        for index in columns.clone() {
            line += &" ".repeat(GAP);
            line +=
                &self.aligns[index].pad(cell(index).map_or("", String::as_str), self.widths[index]);
        }
        line.trim_end().to_owned()
    }
}

/// Divides columns into blocks of at most `room`. A block has at least one column.
fn split(widths: &[usize], room: usize) -> Vec<Range<usize>> {
    let mut blocks = Vec::new();
    let mut start = 0;
    let mut used = 0;
    for (index, width) in widths.iter().enumerate() {
        if index > start && used + GAP + width > room {
            blocks.push(start..index);
            start = index;
            used = 0;
        }
        used += GAP + width;
    }
    blocks.push(start..widths.len());
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_column_is_in_one_block_even_if_it_is_too_wide() {
        assert_eq!(split(&[8, 8, 30, 8], 20), [0..2, 2..3, 3..4]);
        assert_eq!(split(&[30, 8], 20), [0..1, 1..2]);
    }
}
