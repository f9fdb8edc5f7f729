//! The table of a document. The first cell of each row names that row, and a row of one cell
//! names the rows below it.

use super::RichText;
use crate::render::text::format::grouped;
use crate::render::text::table::TextAlign;

#[derive(Clone, Default)]
pub struct Table {
    /// The name by which a page introduces the table.
    pub(super) caption: String,
    pub(super) columns: Vec<(String, TextAlign)>,
    pub rows: Vec<Vec<Cell>>,
    pub(super) class: Option<&'static str>,
    pub(super) is_compact: bool,
}

#[derive(Clone, Default)]
pub struct Cell {
    pub lines: Vec<RichText>,
    /// The number by which a page sorts it.
    pub(super) key: Option<f64>,
    /// The width of its bar on a page, in percent.
    pub(super) bar: Option<f64>,
}

impl Cell {
    pub fn of_lines(lines: Vec<RichText>) -> Cell {
        Cell {
            lines,
            ..Cell::default()
        }
    }

    /// Creates a cell that displays `shown` and sorts by `key`.
    pub fn number(shown: &str, key: f64) -> Cell {
        Cell {
            key: Some(key),
            ..shown.into()
        }
    }

    pub fn count(number: u64) -> Cell {
        Cell::number(&grouped(number), number as f64)
    }

    /// Adds a bar that fills `share` of the cell's width, from 0 to 1.
    pub fn bar(mut self, share: f64) -> Cell {
        // Round up, so that a share above zero stays visible.
        self.bar = Some((share.clamp(0.0, 1.0) * 1000.0).ceil() / 10.0);
        self
    }
}

impl<T: Into<RichText>> From<T> for Cell {
    fn from(text: T) -> Cell {
        Cell::of_lines(vec![text.into()])
    }
}

impl Table {
    /// Creates a table without columns.
    pub fn new(caption: &str) -> Table {
        Table {
            caption: caption.to_owned(),
            ..Table::default()
        }
    }

    /// Adds a column that is aligned to the left.
    pub fn text(self, head: &str) -> Table {
        self.texts([head])
    }

    pub fn texts(self, heads: impl IntoIterator<Item: AsRef<str>>) -> Table {
        self.with_columns(heads, TextAlign::Left)
    }

    /// Adds a column that is aligned to the right.
    pub fn number(self, head: &str) -> Table {
        self.numbers([head])
    }

    pub fn numbers(self, heads: impl IntoIterator<Item: AsRef<str>>) -> Table {
        self.with_columns(heads, TextAlign::Right)
    }

    fn with_columns(
        mut self,
        heads: impl IntoIterator<Item: AsRef<str>>,
        align: TextAlign,
    ) -> Table {
        for head in heads {
            self.columns.push((head.as_ref().to_owned(), align));
        }
        self
    }

    /// Lets a page sort the table by every column.
    pub fn sortable(mut self) -> Table {
        self.class = Some("sortable");
        self
    }

    /// Lets a page keep the first column in view. Replaces `sortable`.
    pub fn wide(mut self) -> Table {
        self.class = Some("compared");
        self
    }

    /// Keeps it as narrow as prose, even without a terminal. Each word of a head gets a line.
    pub fn compact(mut self) -> Table {
        self.is_compact = true;
        self
    }

    /// Adds a row. Missing cells are empty.
    pub fn row(&mut self, cells: impl IntoIterator<Item: Into<Cell>>) {
        let mut row: Vec<Cell> = cells.into_iter().map(Into::into).collect();
        if row.len() > 1 {
            row.resize_with(self.columns.len(), Cell::default);
        }
        self.rows.push(row);
    }
}
