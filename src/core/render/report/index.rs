//! The HTML index of a folder of reports.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::metadata::ReportIndexColumns;
use crate::render::document::{RichText, Table, paragraph, title};
use crate::render::html;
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
        .texts(["Page", "Kind", "Result", "Seeds", "Versions"])
        .sortable();
    for page in pages {
        table.row(row_cells(page));
    }
    let body = title("Reports") + paragraph(format!("{number} in this folder.")) + table;
    let mut page = html::page("Reports", body);
    let metadata = ReportIndexColumns {
        kind: KIND.to_owned(),
        verdict: None,
        result: number,
        seeds: String::new(),
        versions: Vec::new(),
    };
    page.metadata = Some(metadata.to_json());
    page.render()
}

/// Returns a page's link, kind, result, seeds and behaviours.
fn row_cells(page: &ReportIndexEntry) -> [RichText; 5] {
    let address = utf8_percent_encode(&page.file, NON_ALPHANUMERIC);
    let link = RichText::from(&page.title).linked_to(&address.to_string());
    let Some(metadata) = &page.metadata else {
        let result = "not known: written by an earlier Rebound";
        return [link, "".into(), result.into(), "".into(), "".into()];
    };

    let versions = match metadata.versions.len() {
        0..=MAX_NAMED_VERSIONS => metadata.versions.join(", "),
        more => count(more as u64, "version"),
    };
    let result = RichText::verdict(metadata.verdict, &metadata.result);
    [
        link,
        (&metadata.kind).into(),
        result,
        (&metadata.seeds).into(),
        versions.into(),
    ]
}
