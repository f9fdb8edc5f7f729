//! Aligned columns without a head, for a terminal.

use textwrap::core::display_width;

/// Spaces between columns.
pub const GAP: usize = 2;

/// The side of its column that a cell touches.
#[derive(Copy, Clone)]
pub enum TextAlign {
    Left,
    Right,
}

impl TextAlign {
    /// Pads `text` to `width` terminal columns. Colour codes take no room.
    pub fn pad(self, text: &str, width: usize) -> String {
        let spaces = " ".repeat(width.saturating_sub(display_width(text)));
        match self {
            TextAlign::Left => format!("{text}{spaces}"),
            TextAlign::Right => format!("{spaces}{text}"),
        }
    }
}

/// A table in which each column is as wide as its widest cell.
pub struct AlignedTable {
    indent: usize,
    aligns: Vec<TextAlign>,
    widths: Vec<usize>,
    rows: Vec<Vec<String>>,
}

impl AlignedTable {
    /// Creates an empty table with one column for each of `aligns`.
    pub fn new(indent: usize, aligns: impl IntoIterator<Item = TextAlign>) -> AlignedTable {
        let aligns: Vec<TextAlign> = aligns.into_iter().collect();
        AlignedTable {
            indent,
            widths: vec![0; aligns.len()],
            aligns,
            rows: Vec::new(),
        }
    }

    /// Sets the minimum widths of the first columns.
    pub fn min_widths(mut self, widths: &[usize]) -> AlignedTable {
        for (width, least) in self.widths.iter_mut().zip(widths) {
            *width = (*width).max(*least);
        }
        self
    }

    /// Adds a row. Missing cells are empty.
    pub fn push(&mut self, cells: impl IntoIterator<Item = impl Into<String>>) {
        let mut row: Vec<String> = cells.into_iter().map(Into::into).collect();
        row.resize(self.widths.len(), String::new());
        for (width, cell) in self.widths.iter_mut().zip(&row) {
            *width = display_width(cell).max(*width);
        }
        self.rows.push(row);
    }

    /// Returns the width of the whole table, including its indentation.
    pub fn width(&self) -> usize {
        self.indent + self.widths.iter().map(|width| width + GAP).sum::<usize>() - GAP
    }

    pub fn render(&self) -> String {
        self.lines().map(|line| line + "\n").collect()
    }

    /// Returns each row without its line break.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.rows.iter().map(|row| {
            let mut line = " ".repeat(self.indent);
            for (column, cell) in row.iter().enumerate() {
                line += &self.aligns[column].pad(cell, self.widths[column]);
                line += &" ".repeat(GAP);
            }
            line.trim_end().to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_measured_in_terminal_columns() {
        let mut table = AlignedTable::new(1, [TextAlign::Left, TextAlign::Right]);
        table.push(["節点", "1"]);
        table.push(["\x1b[1ma\x1b[0m", "100"]);
        table.push(["b"]);
        assert_eq!(table.render(), " 節点    1\n \x1b[1ma\x1b[0m     100\n b\n");
        assert_eq!(table.width(), 10);
    }
}
