//! Reads a cluster node's slot map in each of the three forms in which it reports it.

use rebound_sim::inspection::{NodeSlotMapView, SlotListing};
use rebound_sim::valkey::{CommandKind, HashSlot, NodeId, SlotRange};

use super::node::{Answer, InspectedNode};
use crate::hosted::checks::keyspace::to_query;
use crate::hosted::cluster_ids::ClusterIds;
use crate::reply::{Resp, field, field_items};

/// Returns a node's slot map from `CLUSTER NODES`, with its listings from `CLUSTER SLOTS` and
/// `CLUSTER SHARDS`, and its shard ID.
pub(super) fn read(node: &mut InspectedNode<'_, '_>) -> Answer<NodeSlotMapView> {
    let Some(status) = node.read_status()? else {
        return Ok(None);
    };
    let Some(cluster) = status.cluster else {
        return Ok(None);
    };

    let mut view = NodeSlotMapView::default();
    for (node, member) in cluster.members {
        view.known.push(node);
        for &(first, last) in &member.slots {
            let range = SlotRange {
                first: HashSlot(first as u16),
                last: HashSlot(last as u16),
            };
            view.owners.push((range, node));
        }
    }

    let Some(replies) = node.ask(&[
        to_query(&["CLUSTER", "SLOTS"]),
        to_query(&["CLUSTER", "SHARDS"]),
        to_query(&["CLUSTER", "MYSHARDID"]),
    ])?
    else {
        return Ok(None);
    };
    let ids = node.cluster_ids();
    // A version without `CLUSTER SHARDS` answers with an error.
    if let Some(ranges) = replies[0].items() {
        let listing = ranges.iter().filter_map(|range| slots_entry(ids, range));
        view.listings
            .push((CommandKind::ClusterSlots, listing.collect()));
    }
    if let Some(shards) = replies[1].items() {
        let listing = shards.iter().filter_map(|shard| shards_entry(ids, shard));
        view.listings
            .push((CommandKind::ClusterShards, listing.flatten().collect()));
    }
    if let Resp::Bulk(id) = &replies[2]
        && status.primary.is_none()
    {
        view.primary_shard_id = Some(String::from_utf8_lossy(id).into_owned());
    }
    Ok(Some(view))
}

/// Parses the ends of a range. Redis 7.0.0 gives those of `CLUSTER SHARDS` as strings.
fn slot_range(first: &Resp, last: &Resp) -> Option<SlotRange> {
    let slot = |end: &Resp| {
        end.to_integer()
            .or_else(|| end.text()?.parse().ok())
            .map(HashSlot)
    };
    Some(SlotRange {
        first: slot(first)?,
        last: slot(last)?,
    })
}

/// Parses an entry of `CLUSTER SLOTS` into its range and its primary.
fn slots_entry(ids: &ClusterIds, entry: &Resp) -> Option<(SlotRange, NodeId)> {
    let [first, last, primary] = entry.items()?.first_chunk()?;
    let id = primary.items()?.get(2)?.text()?;
    Some((slot_range(first, last)?, ids.node(&id)?))
}

/// Parses an entry of `CLUSTER SHARDS` into each of its ranges with each of its nodes.
fn shards_entry(ids: &ClusterIds, entry: &Resp) -> Option<SlotListing> {
    let list = |name: &str| field_items(entry.items()?, name);
    let ranges = list("slots")?.chunks_exact(2);
    let ranges = ranges.filter_map(|ends| slot_range(&ends[0], &ends[1]));
    let nodes = list("nodes")?.iter();
    let nodes = nodes.filter_map(|node| ids.node(&field(node.items()?, "id")?));
    Some(
        ranges
            .flat_map(|range| nodes.clone().map(move |node| (range, node)))
            .collect(),
    )
}
