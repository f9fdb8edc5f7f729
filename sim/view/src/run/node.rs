//! The printable snapshot of a node.

use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::NodeId;

use super::{ActiveFaultReport, ClusterStateReport, NodeStateReport, TrackedNodeState};
use crate::format;

pub(super) fn report(
    own: &TrackedNodeState,
    names: DisplayNames<'_>,
    node: NodeId,
) -> NodeStateReport {
    let link = own.is.link.name();
    NodeStateReport {
        node: names.node(node).to_owned(),
        up: own.up,
        role: own.is.role.name().to_owned(),
        replica_of: own.is.primary.map(|primary| names.listener(primary)),
        link: link.map(str::to_owned),
        replid: own
            .replication
            .map(|(replid, _)| format::format_replid(replid)),
        offset: own.replication.map_or(0, |(_, offset)| offset),
        failover: own.failover.name().to_owned(),
        target: own.target.map(|target| names.listener(target)),
        manual_failover: own.manual_failover(),
        cluster: ClusterStateReport::of(&own.membership, names),
        postponed: own.held.len() as u64,
        loading: own.loading,
        faults: own
            .faults
            .iter()
            .map(|(kind, since)| ActiveFaultReport {
                since_ns: since.nanos(),
                words: format::describe_fault(*kind, None),
            })
            .collect(),
    }
}
