//! The page section that compares findings with earlier reports.

use rebound_batch::baseline::FindingWithStatus;

use crate::render::html::{self, Cell, Markup, Table};
use crate::render::text::baseline;
use crate::render::text::summary::findings::signature_text;

/// Renders the section, which is empty if there is no earlier report.
pub fn section(followed: &[FindingWithStatus]) -> Markup {
    if followed.is_empty() {
        return Markup::default();
    }
    let mut table = Table::new("Findings since the last report")
        .text("Finding")
        .text("Since")
        .text("How often");
    for finding in followed {
        table.row(vec![
            Cell::text(&signature_text(&finding.same)),
            Cell::text(finding.course.name()),
            Cell::text(&baseline::frequency(finding)),
        ]);
    }
    html::section("Since the last report", &table.render())
}
