//! Compact copies of `clusterNode` entries, which speed up `clusterCron` and gossip selection.
//!
//! `clusterCron` visits every entry ten times a second, and each heartbeat gossips about a tenth of
//! them. Nearly all these visits change nothing. A summary shows that in 12 bytes, so that a large
//! cluster's tables stay out of the CPU's cache. [`Cluster::node_mut`] marks a summary as stale.

use super::Cluster;
use super::node::{BusLinkState, ClusterNode, NodeFailureFlag};
use super::ping::truncate_to_seconds;
use crate::valkey::NodeId;
use rebound_engine::{Duration, Time};

/// The parts of a [`ClusterNode`] that gossip and `clusterCron` read.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct CompactClusterNode {
    /// The start of the peer's silence, in milliseconds of the run. It is the minimum if the cron
    /// has to visit the peer regardless, and the maximum if never.
    silent_since: i32,
    /// `pong_received`, in whole seconds.
    pub(super) pong_received: u32,
    pub(super) health: NodeFailureFlag,
    pub(super) gossip: GossipEligibility,
    /// The peer is in the table, and no node reports it as failing.
    pub(super) is_unreported: bool,
    is_current: bool,
}

/// The treatment of a node that is randomly picked for a gossip section.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum GossipEligibility {
    Included,
    /// It is not known, or is `PFAIL` and appended anyway.
    Skipped,
    /// It has neither a link nor slots.
    Disconnected,
}

/// Returns `time - earlier` in milliseconds, rounded down. The result can be negative.
fn millis_between(time: Time, earlier: Duration) -> i32 {
    let nanos = (time.0 as i64).saturating_sub_unsigned(earlier.0);
    (nanos.div_euclid(1_000_000)).clamp(i32::MIN.into(), i32::MAX.into()) as i32
}

impl CompactClusterNode {
    pub(super) const STALE: CompactClusterNode = CompactClusterNode {
        silent_since: i32::MIN,
        pong_received: 0,
        health: NodeFailureFlag::Reachable,
        gossip: GossipEligibility::Skipped,
        is_unreported: false,
        is_current: false,
    };

    fn of(node: &ClusterNode) -> CompactClusterNode {
        let has_link = node.link.state != BusLinkState::None;
        let is_trusted = node.is_known() && node.health != NodeFailureFlag::PossiblyFailing;
        let is_idle = is_trusted && has_link && node.has_inbound_link && node.ping_sent.is_none();
        CompactClusterNode {
            silent_since: if is_idle {
                millis_between(node.pong_received, node.silent_before)
            } else if node.is_unknown() && node.health == NodeFailureFlag::Reachable {
                i32::MAX
            } else {
                i32::MIN
            },
            pong_received: truncate_to_seconds(node.pong_received),
            health: node.health,
            gossip: if !is_trusted {
                GossipEligibility::Skipped
            } else if has_link || node.slots > 0 {
                GossipEligibility::Included
            } else {
                GossipEligibility::Disconnected
            },
            is_unreported: !node.is_unknown() && node.failure_reporters().next().is_none(),
            is_current: true,
        }
    }
}

impl Cluster {
    /// Returns a node's summary, after renewing it if it is stale.
    #[inline]
    pub(super) fn summary(&mut self, node: NodeId) -> CompactClusterNode {
        let summary = self.summaries[usize::from(node.0)];
        if summary.is_current {
            summary
        } else {
            self.summarize(node)
        }
    }

    /// Renews a node's summary. This is cheapest just after a change, while the entry is cached.
    #[inline(never)]
    pub(super) fn summarize(&mut self, node: NodeId) -> CompactClusterNode {
        let summary = CompactClusterNode::of(self.node(node));
        self.summaries[usize::from(node.0)] = summary;
        summary
    }

    /// Returns, in order, at least the peers for which `clusterCron` has work at `now`.
    pub(super) fn due_peers(
        &self,
        now: Time,
        node_timeout: Duration,
    ) -> impl Iterator<Item = NodeId> {
        let overdue = millis_between(now, Duration(node_timeout.0 / 2));
        let me = self.me;
        let failover_replica = self.manual.replica;

        let peers = (0..).map(NodeId).zip(&self.summaries);
        peers.filter_map(move |(peer, summary)| {
            let is_due = summary.silent_since <= overdue || Some(peer) == failover_replica;
            (is_due && peer != me).then_some(peer)
        })
    }
}
