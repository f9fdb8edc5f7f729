//! Selection and order of a diagram's columns.

use super::builder::{DiagramBuilder, DiagramEntryContent};
use super::row_folding::CondensedDiagramItem;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::HostRole;
use rebound_sim::sentinel::SentinelId;
use rebound_sim::valkey::NodeId;

/// The hosts that a column stands for.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ColumnSubject {
    Host(HostRole),
    /// All nodes outside the focus.
    OtherNodes,
}

/// Returns the columns that appear in `items`, from left to right. Clients stand between two nodes,
/// so that bounces show as a zigzag, and left of three or more. Sentinels come last.
pub(super) fn select_columns(
    builder: &DiagramBuilder,
    items: &[CondensedDiagramItem],
) -> Vec<ColumnSubject> {
    let mut shown: Vec<ColumnSubject> = Vec::new();
    let mut show = |subject: ColumnSubject| {
        if !shown.contains(&subject) {
            shown.push(subject);
        }
    };
    for item in items {
        match item {
            CondensedDiagramItem::Entry(index) => match &builder.entries[*index].content {
                DiagramEntryContent::Arrow(arrow) => {
                    show(arrow.from);
                    show(arrow.to);
                }
                DiagramEntryContent::Note { host, .. } => show(*host),
            },
            CondensedDiagramItem::Fold(fold) => fold.hosts.iter().for_each(|host| show(*host)),
        }
    }

    // One or two nodes have their columns even if nothing happens in them.
    let names = builder.run.names();
    let wanted = builder.filter.nodes.as_ref();
    let has_few_nodes = names.nodes() <= 2 && names.has_servers();
    let mut nodes = Vec::new();
    for node in (0..names.nodes() as u16).map(NodeId) {
        let column = ColumnSubject::Host(HostRole::Node(node));
        let is_always_shown = has_few_nodes && wanted.is_none_or(|wanted| wanted.contains(&node));
        if is_always_shown || shown.contains(&column) {
            nodes.push(column);
        }
    }
    if shown.contains(&ColumnSubject::OtherNodes) {
        nodes.push(ColumnSubject::OtherNodes);
    }

    let mut clients: Vec<ClientId> = Vec::new();
    let mut sentinels: Vec<SentinelId> = Vec::new();
    for subject in shown {
        match subject {
            ColumnSubject::Host(HostRole::Client(client)) => clients.push(client),
            ColumnSubject::Host(HostRole::Sentinel(sentinel)) => sentinels.push(sentinel),
            ColumnSubject::Host(HostRole::Node(_) | HostRole::Operator)
            | ColumnSubject::OtherNodes => {}
        }
    }
    clients.sort_unstable();
    sentinels.sort_unstable();
    let clients = clients.into_iter().map(HostRole::Client);
    let sentinels = sentinels.into_iter().map(HostRole::Sentinel);

    let nodes_on_left = if nodes.len() == 2 { 1 } else { 0 };
    let (left, right) = nodes.split_at(nodes_on_left);
    let mut columns = left.to_vec();
    columns.extend(clients.map(ColumnSubject::Host));
    columns.extend(right);
    columns.extend(sentinels.map(ColumnSubject::Host));
    columns
}
