//! The arrangement of a table within the width of a terminal.

use std::ops::Range;

use itertools::Itertools;
use rebound_sim::scenario::escape;
use textwrap::core::display_width;

use super::{Cell, Table};
use crate::output::{ReportView, Style};
use crate::render::text::table::{GAP, TextAlign};
use crate::render::text::width;

/// The lines of each cell of a row.
type RowLines = Vec<Vec<String>>;

pub(super) struct TableLayout {
    view: ReportView,
    indent: usize,
    heads: RowLines,
    rows: Vec<RowLines>,
    aligns: Vec<TextAlign>,
    widths: Vec<usize>,
    /// False if each row's name has a line of its own.
    has_name_column: bool,
    /// The other columns. A table that is too wide continues in a block below.
    blocks: Vec<Range<usize>>,
}

impl TableLayout {
    pub(super) fn new(table: &Table, view: ReportView, indent: usize) -> TableLayout {
        let (separator, max_width) = if table.is_compact {
            (' ', width::text())
        } else {
            ('\n', width::table())
        };
        let heads = table.columns.iter().map(|(head, _)| escape(head));
        let heads: RowLines = heads
            .map(|head| head.split(separator).map(str::to_owned).collect())
            .collect();
        let cell = |cell: &Cell| cell.lines.iter().map(|line| line.one_line(view)).collect();
        let rows = table.rows.iter().map(|row| row.iter().map(cell).collect());
        let rows: Vec<RowLines> = rows.collect();

        let mut widths = vec![0; heads.len()];
        for row in rows.iter().filter(|row| row.len() > 1).chain([&heads]) {
            for (width, cell) in widths.iter_mut().zip(row) {
                let lines = cell.iter().map(|line| display_width(line));
                *width = lines.fold(*width, usize::max);
            }
        }

        // The names give up their column only if it saves a split, or leaves little room.
        let room = max_width.saturating_sub(indent);
        let beside = split(&widths, room.saturating_sub(widths[0]));
        let below = split(&widths, room);
        let has_name_column = beside.len() == 1 || (below.len() > 1 && widths[0] <= room / 2);
        TableLayout {
            view,
            indent,
            heads,
            rows,
            aligns: table.columns.iter().map(|(_, align)| *align).collect(),
            widths,
            has_name_column,
            blocks: if has_name_column { beside } else { below },
        }
    }

    pub(super) fn render(&self) -> String {
        let blocks = self.blocks.iter();
        blocks.map(|columns| self.render_block(columns)).join("\n")
    }

    fn render_block(&self, columns: &Range<usize>) -> String {
        let height = |row: &RowLines| row[columns.clone()].iter().map(Vec::len).max();
        let mut lines = Vec::new();

        // A head of one line stands on the lowest line, next to its cells.
        for from_bottom in (0..height(&self.heads).unwrap_or(1)).rev() {
            let head = |index: usize| self.heads[index].iter().nth_back(from_bottom);
            lines.push(self.bold(&self.render_line(columns, head)));
        }

        for row in &self.rows {
            let name = row[0].concat();
            if row.len() == 1 {
                lines.push(" ".repeat(self.indent.saturating_sub(GAP)) + &self.bold(&name));
                continue;
            }
            if !self.has_name_column {
                lines.push(" ".repeat(self.indent) + &name);
            }
            for number in 0..height(row).unwrap_or(1) {
                lines.push(self.render_line(columns, |index| row[index].get(number)));
            }
        }
        lines.join("\n") + "\n"
    }

    fn bold(&self, text: &str) -> String {
        self.view.paint(Style::Bold, text)
    }

    fn render_line<'a>(
        &self,
        columns: &Range<usize>,
        cell: impl Fn(usize) -> Option<&'a String>,
    ) -> String {
        let pad = |index: usize| {
            self.aligns[index].pad(cell(index).map_or("", String::as_str), self.widths[index])
        };
        let mut line = " ".repeat(self.indent);
        if self.has_name_column {
            line += &pad(0);
        }
        for index in columns.clone() {
            line += &(" ".repeat(GAP) + &pad(index));
        }
        line.trim_end().to_owned()
    }
}

/// Divides all columns but the first into blocks of at most `room`. A block has at least one.
fn split(widths: &[usize], room: usize) -> Vec<Range<usize>> {
    let mut blocks = Vec::new();
    let mut start = 1;
    let mut used = 0;
    for (index, width) in widths.iter().enumerate().skip(1) {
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
        assert_eq!(split(&[5, 8, 8, 30, 8], 20), [1..3, 3..4, 4..5]);
        assert_eq!(split(&[5, 30, 8], 20), [1..2, 2..3]);
    }
}
