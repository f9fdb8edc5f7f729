//! HTML tables, which scroll horizontally and can be sorted if scripts are enabled.

use super::{Markup, markup};
use crate::render::text::format::grouped;
use crate::render::text::table::TextAlign;

/// A table under construction.
pub struct Table {
    caption: String,
    headers: Vec<(String, TextAlign)>,
    rows: Vec<TableRow>,
    class: Option<&'static str>,
}

/// A row, with an optional full-width note below it.
struct TableRow {
    cells: Vec<Cell>,
    note: Option<Markup>,
}

/// A table cell, with an optional sort key and bar.
#[derive(Clone, Debug)]
pub struct Cell {
    html: Markup,
    key: Option<f64>,
    bar: Option<u32>,
}

impl Cell {
    pub fn text(text: &str) -> Cell {
        Cell::html(markup!("{}", text))
    }

    /// Creates a cell of markup.
    pub fn html(html: Markup) -> Cell {
        Cell {
            html,
            key: None,
            bar: None,
        }
    }

    /// Creates a cell that displays `shown` and sorts by `key`.
    pub fn number(shown: &str, key: f64) -> Cell {
        Cell {
            key: Some(key),
            ..Cell::text(shown)
        }
    }

    /// Creates a cell for a count, with grouped digits.
    pub fn count(n: u64) -> Cell {
        Cell::number(&grouped(n), n as f64)
    }

    /// Adds a bar that fills `share` of the cell's width, from 0 to 1.
    pub fn bar(mut self, share: f64) -> Cell {
        // Round up, so that a non-zero share stays visible.
        let percent = (share.clamp(0.0, 1.0) * 1000.0).ceil();
        self.bar = Some(percent as u32);
        self
    }
}

impl Table {
    /// Creates a table without columns.
    pub fn new(caption: &str) -> Table {
        Table {
            caption: caption.to_owned(),
            headers: Vec::new(),
            rows: Vec::new(),
            class: None,
        }
    }

    /// Adds a column. One that is aligned to the right has the style of numbers.
    pub fn column(mut self, head: &str, align: TextAlign) -> Table {
        self.headers.push((head.to_owned(), align));
        self
    }

    /// Adds a text column.
    pub fn text(self, head: &str) -> Table {
        self.column(head, TextAlign::Left)
    }

    /// Adds a numeric column.
    pub fn number(self, head: &str) -> Table {
        self.column(head, TextAlign::Right)
    }

    /// Adds a numeric column for each of `heads`.
    pub fn numbers(self, heads: impl IntoIterator<Item: AsRef<str>>) -> Table {
        (heads.into_iter()).fold(self, |table, head| table.number(head.as_ref()))
    }

    /// Makes the table sortable by every column.
    pub fn sortable(mut self) -> Table {
        self.class = Some("sortable");
        self
    }

    /// Keeps the row headers in view while the table scrolls. Replaces `sortable`.
    pub fn wide(mut self) -> Table {
        self.class = Some("compared");
        self
    }

    /// Adds a row. Its first cell is the row header.
    pub fn row(&mut self, cells: impl IntoIterator<Item = Cell>) {
        let cells = cells.into_iter().collect();
        self.rows.push(TableRow { cells, note: None });
    }

    /// Adds a row with a full-width note below it.
    pub fn row_with_note(&mut self, cells: Vec<Cell>, note: Markup) {
        let note = Some(note);
        self.rows.push(TableRow { cells, note });
    }

    /// Renders a table that may have thousands of rows, in a region of limited height.
    pub fn render_long(&self) -> Markup {
        markup!("<div class=\"long\">\n{}</div>\n", self.render())
    }

    /// Renders the table inside a scrollable region.
    pub fn render(&self) -> Markup {
        let table_class = self.class.map(class_attribute);
        // A region that scrolls must be reachable by keyboard, and then needs a name.
        let mut html = markup!(
            "<div class=\"scroll\" tabindex=\"0\" role=\"group\" aria-label=\"{0}\">\n<table{1}>\
             <caption>{0}</caption>\n<thead><tr>",
            self.caption,
            table_class
        );
        for (head, align) in &self.headers {
            // Allow line breaks between the remedies of a behaviour's name.
            let head = Markup::joined(head.split('+'), "+<wbr>");
            let class = class_of_column(*align);
            html.push(markup!("<th scope=\"col\"{}>{}</th>", class, head));
        }
        html.push(markup!("</tr></thead>\n<tbody>\n"));

        for row in &self.rows {
            // The class `told` removes the border between a row and its note.
            let row_class = row.note.as_ref().map(|_| class_attribute("told"));
            html.push(markup!("<tr{}>", row_class));
            for (index, cell) in row.cells.iter().enumerate() {
                let header = self.headers.get(index);
                let class = header.and_then(|(_, align)| class_of_column(*align));
                html.push(cell.render(index == 0, class));
            }
            html.push(markup!("</tr>\n"));
            if let Some(note) = &row.note {
                html.push(markup!(
                    "<tr><td colspan=\"{}\">{}</td></tr>\n",
                    self.headers.len(),
                    note
                ));
            }
        }

        html.push(markup!("</tbody>\n</table>\n</div>\n"));
        html
    }
}

/// Renders a `class` attribute.
fn class_attribute(name: &'static str) -> Markup {
    markup!(" class=\"{}\"", name)
}

fn class_of_column(align: TextAlign) -> Option<Markup> {
    matches!(align, TextAlign::Right).then(|| class_attribute("number"))
}

impl Cell {
    fn render(&self, head: bool, class: Option<Markup>) -> Markup {
        let key = self.key.map(|key| markup!(" data-key=\"{}\"", key));
        let bar = self.bar.map(|tenths| {
            markup!(
                "<span class=\"bar\" style=\"width:{}.{}%\" aria-hidden=\"true\"></span>",
                tenths / 10,
                tenths % 10
            )
        });

        let html = &self.html;
        if head {
            markup!("<th scope=\"row\"{}{}>{}{}</th>", class, key, html, bar)
        } else {
            markup!("<td{}{}>{}{}</td>", class, key, html, bar)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_zero_share_has_no_bar() {
        let bar = |share| {
            Cell::number("1", 1.0)
                .bar(share)
                .render(false, None)
                .into_text()
        };
        assert!(bar(1e-9).contains("width:0.1%"), "{}", bar(1e-9));
        assert!(bar(0.0).contains("width:0.0%"), "{}", bar(0.0));
        assert!(bar(7.0).contains("width:100.0%"), "{}", bar(7.0));
    }

    #[test]
    fn text_in_cells_stays_text() {
        let mut table = Table::new("a<b").text("x").number("n");
        table.row(vec![Cell::text("<i>"), Cell::number("2", 2.0)]);
        let html = table.render().into_text();
        assert!(html.contains("<th scope=\"row\">&lt;i&gt;</th>"), "{html}");
        assert!(
            html.contains("<td class=\"number\" data-key=\"2\">2</td>"),
            "{html}"
        );
        assert!(html.contains("<caption>a&lt;b</caption>"), "{html}");
    }
}
