//! Layout of a sequence diagram's entries as rows and columns.

use super::builder::{DiagramBuilder, DiagramEntryContent, UnplacedArrow};
use super::columns::{ColumnSubject, select_columns};
use super::row_folding::{CondensedDiagramItem, FoldedEntryGroup, condense, is_slow, shown_at};
use super::{
    Arrow, ArrowOutcome, DiagramLifeline, DiagramRow, DiagramRowContent, FoldedDiagramRows,
    HostStatus, Note, SequenceDiagram,
};
use crate::story::StoryFilter;
use rebound_engine::{CompactSort, Time};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::HostRole;
use rebound_sim::valkey::NodeId;

/// A row that still has its sort key.
struct UnsortedDiagramRow {
    at: Time,
    order: u64,
    content: DiagramRowContent,
}

/// Lays out the builder's entries, in at most `limit` rows.
pub(super) fn build(
    builder: &DiagramBuilder,
    report: &RunReport,
    limit: Option<usize>,
) -> SequenceDiagram {
    let items = condense(builder);
    let hosts = select_columns(builder, &items);
    let column_of = |host: ColumnSubject| hosts.iter().position(|other| *other == host);

    let mut arrows = Vec::new();
    let mut drafts = Vec::new();
    for item in items {
        match item {
            CondensedDiagramItem::Fold(fold) => drafts.push(folded_row(fold, &column_of)),
            CondensedDiagramItem::Entry(entry) => {
                let entry = &builder.entries[entry];
                let at = shown_at(entry);
                let order = entry.order;
                match &entry.content {
                    DiagramEntryContent::Note {
                        host,
                        label,
                        detail,
                        look,
                        ..
                    } => drafts.push(UnsortedDiagramRow {
                        at,
                        order,
                        content: DiagramRowContent::Note(Note {
                            column: column_of(*host),
                            label: label.clone(),
                            detail: detail.clone(),
                            look: *look,
                        }),
                    }),
                    DiagramEntryContent::Arrow(arrow) => {
                        let (Some(from), Some(to)) = (column_of(arrow.from), column_of(arrow.to))
                        else {
                            continue;
                        };
                        drafts.extend(arrow_rows(
                            arrow,
                            arrows.len(),
                            (at, order),
                            &builder.filter,
                        ));
                        arrows.push(Arrow {
                            from,
                            to,
                            sent: arrow.sent_at,
                            fate: arrow.fate,
                            label: arrow.label.clone(),
                            detail: arrow.detail.clone(),
                            look: arrow.style,
                            command: entry.client.and_then(|client| client.number),
                        });
                    }
                }
            }
        }
    }

    drafts.compact_sort_by_key(|draft| (draft.at, draft.order));
    join(&mut drafts);
    let most = limit.unwrap_or(usize::MAX);
    let cut = drafts.len().saturating_sub(most) as u64;
    drafts.truncate(most);

    let columns = hosts
        .iter()
        .map(|host| build_lifeline(builder, *host, &drafts))
        .collect();
    SequenceDiagram {
        title: format!(
            "{} under {}, seed {}: {}",
            report.scenario,
            report.version,
            report.seed,
            report.verdict.name()
        ),
        columns,
        arrows,
        rows: drafts
            .into_iter()
            .map(|draft| DiagramRow {
                at: draft.at,
                what: draft.content,
            })
            .collect(),
        cut,
    }
}

/// Returns the rows of arrow number `index`. One that arrives late has a row for its departure and
/// one for its arrival, as far as they are inside the filter's window.
fn arrow_rows(
    arrow: &UnplacedArrow,
    index: usize,
    (at, order): (Time, u64),
    filter: &StoryFilter,
) -> Vec<UnsortedDiagramRow> {
    let arrives_late = matches!(arrow.fate, ArrowOutcome::Arrived(_)) && is_slow(arrow);
    if !arrives_late {
        let content = DiagramRowContent::Arrow(index);
        return vec![UnsortedDiagramRow { at, order, content }];
    }

    let mut rows = Vec::new();
    if arrow.sent_at >= filter.from {
        rows.push(UnsortedDiagramRow {
            at: arrow.sent_at,
            order: arrow.sent_order,
            content: DiagramRowContent::Departs(index),
        });
    }
    if at < filter.until {
        let content = DiagramRowContent::Arrives(index);
        rows.push(UnsortedDiagramRow { at, order, content });
    }
    rows
}

/// Merges an arrow's departure and arrival into one row if no row lies between them.
fn join(drafts: &mut Vec<UnsortedDiagramRow>) {
    let mut index = 0;
    while index + 1 < drafts.len() {
        if let DiagramRowContent::Departs(arrow) = drafts[index].content
            && let DiagramRowContent::Arrives(arriving) = drafts[index + 1].content
            && arrow == arriving
        {
            drafts[index + 1].content = DiagramRowContent::Arrow(arrow);
            drafts.remove(index);
        }
        index += 1;
    }
}

fn folded_row(
    fold: FoldedEntryGroup,
    column_of: &impl Fn(ColumnSubject) -> Option<usize>,
) -> UnsortedDiagramRow {
    let mut columns: Vec<_> = fold
        .hosts
        .iter()
        .filter_map(|host| column_of(*host))
        .collect();
    columns.sort_unstable();
    UnsortedDiagramRow {
        at: fold.at,
        order: fold.order,
        content: DiagramRowContent::Fold(FoldedDiagramRows {
            columns,
            label: fold.label,
            until: fold.until,
            bounces: fold.bounces,
        }),
    }
}

fn build_lifeline(
    builder: &DiagramBuilder,
    subject: ColumnSubject,
    drafts: &[UnsortedDiagramRow],
) -> DiagramLifeline {
    let names = builder.run.names();
    let constant = |status| vec![(0, status)];
    let (name, lives) = match subject {
        ColumnSubject::Host(HostRole::Node(node)) => (
            names.shortened().node(node).to_owned(),
            statuses_by_row(builder, node, drafts),
        ),
        ColumnSubject::Host(HostRole::Client(client)) => {
            (names.client(client), constant(HostStatus::Client))
        }
        ColumnSubject::Host(HostRole::Sentinel(sentinel)) => {
            (names.sentinel(sentinel), constant(HostStatus::Sentinel))
        }
        ColumnSubject::Host(HostRole::Operator) => {
            ("operator".to_owned(), constant(HostStatus::Client))
        }
        // The nodes differ in status, so the lifeline is plain, like that of a client.
        ColumnSubject::OtherNodes => ("others".to_owned(), constant(HostStatus::Client)),
    };
    DiagramLifeline { name, lives }
}

/// Returns each status of `node` with the row at which it begins.
fn statuses_by_row(
    builder: &DiagramBuilder,
    node: NodeId,
    drafts: &[UnsortedDiagramRow],
) -> Vec<(usize, HostStatus)> {
    let mut statuses: Vec<(usize, HostStatus)> = Vec::new();
    for &(changed, sort_key, status) in &builder.status_changes {
        if changed != node {
            continue;
        }

        // A change after the last row is not shown, but a lifeline needs its initial status.
        let row = match drafts
            .iter()
            .position(|draft| (draft.at, draft.order) >= sort_key)
        {
            Some(row) => row,
            None if statuses.is_empty() => 0,
            None => continue,
        };

        // If the status changes several times before one row, the last change wins.
        if statuses.last().is_some_and(|(last, _)| *last == row) {
            statuses.pop();
        }
        if statuses.last().is_none_or(|(_, last)| *last != status) {
            statuses.push((row, status));
        }
    }
    statuses
}
