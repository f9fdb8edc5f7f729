//! The printable snapshot of a node.

use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::NodeId;

use super::{ActiveFaultReport, ClusterStateReport, NodeStateReport, TrackedNodeState};
use crate::format;

pub(super) fn report(
    state: &TrackedNodeState,
    names: DisplayNames<'_>,
    node: NodeId,
) -> NodeStateReport {
    let link = state.is.link.name();
    NodeStateReport {
        node: names.node(node).to_owned(),
        up: state.up,
        role: state.is.role.name().to_owned(),
        replica_of: state.is.primary.map(|primary| names.listener(primary)),
        link: link.map(str::to_owned),
        replid: state
            .replication
            .map(|(replid, _)| format::format_replid(replid)),
        offset: state.replication.map_or(0, |(_, offset)| offset),
        failover: state.failover.name().to_owned(),
        target: state.target.map(|target| names.listener(target)),
        manual_failover: state.manual_failover(),
        cluster: ClusterStateReport::of(&state.membership, names),
        postponed: state.held.len() as u64,
        loading: state.loading,
        faults: state
            .faults
            .iter()
            .map(|(kind, since)| ActiveFaultReport {
                since_ns: since.nanos(),
                words: format::describe_fault(*kind, None),
            })
            .collect(),
    }
}
