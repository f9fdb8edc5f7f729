//! Selection and order of a diagram's columns.

use super::builder::{DiagramBuilder, DiagramEntryContent};
use super::row_folding::CondensedDiagramItem;
use super::summaries::OTHER_NODES;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::HostRole;
use rebound_sim::sentinel::SentinelId;
use rebound_sim::valkey::NodeId;

/// Returns the hosts that appear in `items`, from left to right. Clients stand between two nodes,
/// so that bounces show as a zigzag, and left of three or more. Sentinels come last.
pub(super) fn columns(builder: &DiagramBuilder, items: &[CondensedDiagramItem]) -> Vec<HostRole> {
    let names = builder.run.names();
    let mut shown: Vec<HostRole> = Vec::new();
    let mut show = |role: HostRole| {
        if !shown.contains(&role) {
            shown.push(role);
        }
    };
    for item in items {
        match item {
            CondensedDiagramItem::Entry(index) => match &builder.entries[*index].what {
                DiagramEntryContent::Arrow(arrow) => {
                    show(arrow.from);
                    show(arrow.to);
                }
                DiagramEntryContent::Note { host, .. } => show(*host),
            },
            CondensedDiagramItem::Fold(fold) => fold.hosts.iter().for_each(|host| show(*host)),
        }
    }
    let wanted = builder.filter.nodes.as_ref();
    let every = (0..names.nodes() as u16).map(NodeId);
    let few = names.nodes() <= 2;
    let nodes: Vec<_> = every
        .filter(|node| {
            shown.contains(&HostRole::Node(*node))
                || (few && wanted.is_none_or(|wanted| wanted.contains(node)))
        })
        .map(HostRole::Node)
        .chain(shown.contains(&OTHER_NODES).then_some(OTHER_NODES))
        .collect();
    let mut clients: Vec<ClientId> = Vec::new();
    let mut sentinels: Vec<SentinelId> = Vec::new();
    for role in shown {
        match role {
            HostRole::Client(client) => clients.push(client),
            HostRole::Sentinel(sentinel) => sentinels.push(sentinel),
            HostRole::Node(_) | HostRole::Operator => {}
        }
    }
    clients.sort_unstable();
    sentinels.sort_unstable();
    let clients = clients.into_iter().map(HostRole::Client);
    let before = if nodes.len() == 2 { 1 } else { 0 };
    let (left, right) = nodes.split_at(before);
    let mut columns = left.to_vec();
    columns.extend(clients);
    columns.extend(right);
    columns.extend(sentinels.into_iter().map(HostRole::Sentinel));
    columns
}
