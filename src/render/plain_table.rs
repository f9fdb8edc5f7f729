//! A table of plain cells, in each format.

use rebound_sim::scenario::escape;

use super::ci::markdown;
use super::html::{Markup, markup};
use super::text::table::{AlignedTable, TextAlign};

pub struct PlainTable {
    pub head: &'static [&'static str],
    pub rows: Vec<Vec<String>>,
}

impl PlainTable {
    pub fn markdown(&self) -> String {
        let escape_row =
            |row: &Vec<String>| row.iter().map(|cell| markdown::escape(cell)).collect();
        let rows: Vec<Vec<String>> = self.rows.iter().map(escape_row).collect();
        markdown::table(self.head, &rows)
    }

    pub fn aligned(&self) -> AlignedTable {
        let mut table = AlignedTable::new(0, vec![TextAlign::Left; self.head.len()]);
        table.push(self.head.iter().copied());
        for row in &self.rows {
            table.push(row.iter().map(|cell| escape(cell)));
        }
        table
    }

    pub fn html(&self) -> Markup {
        let head = self.head.iter().map(|cell| markup!("<th>{}</th>", cell));
        let rows = self.rows.iter().map(|row| {
            let cells = row.iter().map(|cell| markup!("<td>{}</td>", cell));
            markup!("<tr>{}</tr>\n", cells.collect::<Markup>())
        });
        markup!(
            "<table>\n<tr>{}</tr>\n{}</table>\n",
            head.collect::<Markup>(),
            rows.collect::<Markup>()
        )
    }
}
