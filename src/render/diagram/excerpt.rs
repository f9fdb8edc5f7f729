//! The part of a sequence diagram that a page shows.

use std::ops::Range;

use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_view::diagram::{ArrowStyle, DiagramRow, DiagramRowContent, SequenceDiagram};

/// The number of rows that a page shows without scrolling, even if some have several lines.
const VISIBLE_ROWS: usize = 8;

/// The number of rows that lead up to the first redirect.
const LEADING_ROWS: usize = 4;

/// Returns the row at which the story of `client` opens, so that its first redirect is in view.
pub fn opening_row(
    diagram: &SequenceDiagram,
    client: Option<ClientId>,
    report: &RunReport,
) -> usize {
    match first_redirect(diagram, client, report) {
        Some(row) if row >= VISIBLE_ROWS => row - LEADING_ROWS,
        Some(_) | None => 0,
    }
}

/// Returns the row of the first redirect, unless the story is about another kind of finding.
fn first_redirect(
    diagram: &SequenceDiagram,
    client: Option<ClientId>,
    report: &RunReport,
) -> Option<usize> {
    let mut rows = diagram.rows.iter();
    if report.findings.is_empty() {
        return rows.position(|row| is_redirect(diagram, row));
    }

    let mut findings = report.worst_first();
    findings.retain(|finding| finding.client_id() == client);
    if findings.first()?.chain.is_empty() {
        return None;
    }

    // A harmless redirect can come long before, such as a MOVED when the client starts.
    let first_hops = findings.iter().filter_map(|finding| finding.chain.first());
    let since_ns = first_hops.map(|hop| hop.at_ns).min()?;
    rows.position(|row| row.at.nanos() >= since_ns)
}

fn is_redirect(diagram: &SequenceDiagram, row: &DiagramRow) -> bool {
    matches!(
        row.what,
        DiagramRowContent::Arrow(arrow) | DiagramRowContent::Arrives(arrow)
            if diagram.arrows[arrow].look == ArrowStyle::Redirect
    )
}

/// Returns a diagram of the rows in `range`, cut off after `limit` of them.
pub fn of(diagram: &SequenceDiagram, range: Range<usize>, limit: usize) -> SequenceDiagram {
    let start = range.start;
    let end = range.end.min(start + limit);

    let mut columns = diagram.columns.clone();
    for column in &mut columns {
        // A lifeline begins with the status that its host has in the first row.
        let begun = column.lives.partition_point(|(row, _)| *row <= start);
        column.lives.drain(..begun.saturating_sub(1));
        column.lives.retain(|(row, _)| *row <= start || *row < end);
        for (row, _) in &mut column.lives {
            *row = row.saturating_sub(start);
        }
    }

    SequenceDiagram {
        title: diagram.title.clone(),
        columns,
        arrows: diagram.arrows.clone(),
        rows: diagram.rows[start..end].to_vec(),
        cut: (range.end - end) as u64,
    }
}
