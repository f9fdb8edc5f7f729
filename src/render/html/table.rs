//! Tables that scroll by themselves when they are wider than the page, and can be sorted where
//! scripts run.

use super::{Markup, markup};

/// A table to be written.
pub struct Table {
    caption: String,
    heads: Vec<(String, Align)>,
    rows: Vec<Row>,
    class: Option<&'static str>,
}

/// A row, and what is said below it.
struct Row {
    cells: Vec<Cell>,
    said: Option<Markup>,
}

/// How a column is set.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Align {
    Text,
    Number,
}

/// A cell: what it shows, and by what it is sorted.
#[derive(Clone, Debug)]
pub struct Cell {
    html: Markup,
    key: Option<f64>,
    bar: Option<u32>,
}

impl Cell {
    /// Plain text.
    pub fn text(text: &str) -> Cell {
        Cell::html(markup!("{}", text))
    }

    /// Markup.
    pub fn html(html: Markup) -> Cell {
        Cell {
            html,
            key: None,
            bar: None,
        }
    }

    /// A number as it is read, and as it is sorted.
    pub fn number(shown: &str, key: f64) -> Cell {
        Cell {
            key: Some(key),
            ..Cell::text(shown)
        }
    }

    /// With a bar below that has this share of the cell's width, from 0 to 1.
    pub fn bar(mut self, share: f64) -> Cell {
        // Something is never drawn as nothing.
        let percent = (share.clamp(0.0, 1.0) * 1000.0).ceil();
        self.bar = Some(percent as u32);
        self
    }
}

impl Table {
    /// A table of this name and no columns.
    pub fn new(caption: &str) -> Table {
        Table {
            caption: caption.to_owned(),
            heads: Vec::new(),
            rows: Vec::new(),
            class: None,
        }
    }

    /// With a further column of text.
    pub fn text(mut self, head: &str) -> Table {
        self.heads.push((head.to_owned(), Align::Text));
        self
    }

    /// With a further column of numbers.
    pub fn number(mut self, head: &str) -> Table {
        self.heads.push((head.to_owned(), Align::Number));
        self
    }

    /// Can be sorted by each column.
    pub fn sortable(mut self) -> Table {
        self.class = Some("sortable");
        self
    }

    /// Has many columns: its rows' heads stay in view.
    pub fn wide(mut self) -> Table {
        self.class = Some("compared");
        self
    }

    /// Adds a row; its first cell is its head.
    pub fn row(&mut self, cells: Vec<Cell>) {
        self.rows.push(Row { cells, said: None });
    }

    /// Adds a row, and below its cells, as wide as all of them, what there is to say about it.
    pub fn told(&mut self, cells: Vec<Cell>, said: Markup) {
        let said = Some(said);
        self.rows.push(Row { cells, said });
    }

    /// As HTML.
    pub fn render(&self) -> Markup {
        let own = self.class.map_or(Markup::default(), class);
        // A region that scrolls must be reachable by keyboard, and then needs a name.
        let mut html = markup!(
            "<div class=\"scroll\" tabindex=\"0\" role=\"group\" aria-label=\"{0}\">\n<table{1}>\
             <caption>{0}</caption>\n<thead><tr>",
            self.caption,
            own
        );
        for (head, align) in &self.heads {
            // A combination of remedies may be broken between them.
            let parts: Vec<Markup> = head.split('+').map(|part| markup!("{}", part)).collect();
            html.push(markup!(
                "<th scope=\"col\"{}>{}</th>",
                align.class(),
                Markup::joined(&parts, "+<wbr>")
            ));
        }
        html.push(markup!("</tr></thead>\n<tbody>\n"));
        for row in &self.rows {
            let told = row
                .said
                .as_ref()
                .map_or(Markup::default(), |_| class("told"));
            html.push(markup!("<tr{}>", told));
            for (index, cell) in row.cells.iter().enumerate() {
                let align = self
                    .heads
                    .get(index)
                    .map_or(Align::Text, |(_, align)| *align);
                html.push(cell.render(index == 0, align));
            }
            html.push(markup!("</tr>\n"));
            if let Some(said) = &row.said {
                html.push(markup!(
                    "<tr><td colspan=\"{}\">{}</td></tr>\n",
                    self.heads.len(),
                    said
                ));
            }
        }
        html.push(markup!("</tbody>\n</table>\n</div>\n"));
        html
    }
}

/// An element's class, as an attribute.
fn class(name: &'static str) -> Markup {
    markup!(" class=\"{}\"", name)
}

impl Align {
    fn class(self) -> Markup {
        match self {
            Align::Text => Markup::default(),
            Align::Number => class("number"),
        }
    }
}

impl Cell {
    fn render(&self, head: bool, align: Align) -> Markup {
        let key = self
            .key
            .map_or(Markup::default(), |key| markup!(" data-key=\"{}\"", key));
        let bar = self.bar.map_or(Markup::default(), |tenths| {
            markup!(
                "<span class=\"bar\" style=\"width:{}.{}%\" aria-hidden=\"true\"></span>",
                tenths / 10,
                tenths % 10
            )
        });
        let (class, html) = (align.class(), &self.html);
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
    fn what_is_small_still_has_a_bar_and_what_is_nought_has_none() {
        let bar = |share| {
            Cell::number("1", 1.0)
                .bar(share)
                .render(false, Align::Number)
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
