//! The HTML index of a folder of reports.

use std::iter::once;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::assets;
use super::metadata::ReportIndexColumns;
use crate::render::html::{self, Cell, Table, markup};
use crate::render::text::format::count;

/// A row with more behaviours than this shows only their number.
const MAX_NAMED_VERSIONS: usize = 6;

/// One page in the index.
pub struct ReportIndexEntry {
    pub file: String,
    pub title: String,
    /// `None` for a page from a Rebound version that wrote no metadata.
    pub metadata: Option<ReportIndexColumns>,
}

/// The value of [`ReportIndexColumns::kind`] for an index.
pub const KIND: &str = "index";

pub fn page(pages: &[ReportIndexEntry]) -> String {
    let number = count(pages.len() as u64, "page");
    let mut table = Table::new("The pages of this folder")
        .text("Page")
        .text("Kind")
        .text("Result")
        .text("Seeds")
        .text("Versions")
        .sortable();
    for page in pages {
        table.row(row_cells(page));
    }
    let heading = html::heading("Reports", &markup!("{} in this folder.", number));
    let page = assets::page("Reports", [heading, table.render()], None);
    let metadata = ReportIndexColumns {
        kind: KIND.to_owned(),
        verdict: None,
        result: number,
        seeds: String::new(),
        versions: Vec::new(),
    };
    metadata.insert_into(&page)
}

/// Returns a page's link, kind, result, seeds and behaviours.
fn row_cells(page: &ReportIndexEntry) -> Vec<Cell> {
    let address = utf8_percent_encode(&page.file, NON_ALPHANUMERIC);
    let link = markup!("<a href=\"{}\">{}</a>", address.to_string(), page.title);
    let Some(metadata) = &page.metadata else {
        let texts = ["", "not known: written by an earlier Rebound", "", ""];
        return once(Cell::html(link))
            .chain(texts.map(Cell::text))
            .collect();
    };

    let versions = match metadata.versions.len() {
        0..=MAX_NAMED_VERSIONS => metadata.versions.join(", "),
        more => count(more as u64, "version"),
    };
    let result = match metadata.verdict {
        Some(verdict) => html::verdict(verdict, &metadata.result),
        None => markup!("{}", metadata.result),
    };

    vec![
        Cell::html(link),
        Cell::text(&metadata.kind),
        Cell::html(result),
        Cell::text(&metadata.seeds),
        Cell::text(&versions),
    ]
}
