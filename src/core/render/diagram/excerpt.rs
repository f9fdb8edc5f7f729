//! The part of a sequence diagram that a page shows.

use std::ops::Range;

use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_view::diagram::{
    ArrowStyle, DiagramRow, DiagramRowContent, HostStatus, SequenceDiagram,
};

/// The number of rows that a page shows without scrolling, even if some have several lines.
const VISIBLE_ROWS: usize = 8;

/// The number of rows that lead up to the explained command, and that follow a promotion.
const CONTEXT_ROWS: usize = 4;

/// Returns the row at which the story of `client` opens, so that the explained command is in view.
pub fn opening_row(
    diagram: &SequenceDiagram,
    client: Option<ClientId>,
    report: &RunReport,
) -> usize {
    match explained_row(diagram, client, report) {
        Some(row) if row >= VISIBLE_ROWS => row - CONTEXT_ROWS,
        Some(_) | None => 0,
    }
}

/// Returns the row at which the command of the worst finding first goes wrong, or the first redirect
/// of a run without findings.
fn explained_row(
    diagram: &SequenceDiagram,
    client: Option<ClientId>,
    report: &RunReport,
) -> Option<usize> {
    let mut rows = diagram.rows.iter();
    if report.findings.is_empty() {
        return rows.position(|row| is_redirect(diagram, row));
    }

    let mut findings = report.worst_first().into_iter();
    let finding = findings.find(|finding| finding.client_id() == client)?;
    let since_ns = match finding.chain.first() {
        Some(hop) => hop.at_ns,
        None => {
            let (number, _) = finding.data.as_ref()?.command?;
            let mut arrows = diagram.arrows.iter();
            let request = arrows
                .find(|arrow| arrow.look == ArrowStyle::Request && arrow.command == Some(number))?;
            request.sent.nanos()
        }
    };
    rows.position(|row| row.at.nanos() >= since_ns)
}

/// Returns at most `limit` rows that end with the run's first promotion, if it follows row `after`.
pub fn failover_rows(
    diagram: &SequenceDiagram,
    after: usize,
    limit: usize,
) -> Option<Range<usize>> {
    let changes = diagram
        .columns
        .iter()
        .flat_map(|column| column.lives.windows(2));
    let promotions = changes.filter_map(|pair| match *pair {
        [(_, HostStatus::Replica), (row, HostStatus::Primary)] => Some(row),
        _ => None,
    });
    let promotion = promotions.min().filter(|row| *row >= after)?;
    let end = diagram.rows.len().min(promotion + CONTEXT_ROWS);
    Some(after.max(end.saturating_sub(limit))..end)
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
