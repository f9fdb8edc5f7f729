//! An entry of the node table (`clusterNode`, 8.0.1, cluster_legacy.h).

use super::membership::PeerHandshakeStatus;
use super::packet::SlotBitmapId;
use crate::valkey::{BusMessage, FailureReportCountRule, NodeId};
use rebound_engine::{Duration, Time};

/// A node's failure flag. At most one of `CLUSTER_NODE_PFAIL` and `CLUSTER_NODE_FAIL` is set.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum NodeFailureFlag {
    /// Neither flag is set.
    #[default]
    Reachable,
    /// `PFAIL`: this node has had no reply for the node timeout.
    PossiblyFailing,
    /// `FAIL`: a majority of the primaries agree.
    Failing,
}

/// The state of an outbound link (`link`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum BusLinkState {
    #[default]
    None,
    /// Messages are queued until the link is established.
    Connecting,
    Connected,
}

/// An outbound cluster bus link.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct BusLink {
    pub(super) state: BusLinkState,
    /// `ctime`
    pub(super) opened_at: Time,
    /// Messages that wait for the link to be established.
    pub(super) queue: Vec<BusMessage>,
}

/// A node's record of a peer, or of itself.
#[derive(Clone, Debug, Hash)]
pub(super) struct ClusterNode {
    /// Its primary (`replicaof`); none for a primary.
    pub(super) replicaof: Option<NodeId>,
    /// `shard_id`, represented by the shard's original primary.
    pub(super) shard: NodeId,
    pub(super) health: NodeFailureFlag,
    /// `CLUSTER_NODE_MIGRATE_TO`: the node is a valid target for replica migration.
    pub(super) migrate_to: bool,
    /// `orphaned_time`: the time since which this primary has had no working replicas.
    pub(super) orphaned_at: Option<Time>,
    /// `fail_time`
    pub(super) failed_at: Time,
    /// `CLUSTER_NODE_NOFAILOVER`
    pub(super) nofailover: bool,
    /// `CLUSTER_NODE_MY_PRIMARY_FAIL` (9.1): the node reports that its primary has failed.
    pub(super) primary_failed: bool,
    /// `CLUSTER_NODE_MULTI_MEET_SUPPORTED`: the node accepts a repeated MEET.
    pub(super) multi_meet: bool,
    /// `CLUSTER_NODE_LIGHT_HDR_SUPPORTED`, which `nodes.conf` does not store.
    pub(super) supports_light_header: bool,
    /// `configEpoch`
    pub(super) config_epoch: u64,
    /// `numslots`. The slots themselves are in the slot table.
    pub(super) slots: u32,
    /// The cached ID of the node's slot bitmap. A change of its slots clears it.
    pub(super) slots_id: Option<SlotBitmapId>,
    /// The send time of the outstanding PING.
    pub(super) ping_sent: Option<Time>,
    pub(super) pong_received: Time,
    /// Extra age of `pong_received`, for a PONG from before time zero.
    pub(super) silent_before: Duration,
    pub(super) data_received: Time,
    /// `repl_offset`
    pub(super) offset: u64,
    /// `voted_time`: the last vote for one of this node's replicas.
    pub(super) voted_at: Option<Time>,
    /// `fail_reports`: each reporter with the time of its latest report.
    reports: Vec<(NodeId, Time)>,
    pub(super) membership: PeerHandshakeStatus,
    /// `ctime`: the time at which the node entered the table.
    pub(super) added_at: Time,
    /// `CLUSTER_NODE_MEET`: new links send MEET until the peer replies.
    pub(super) meet_pending: bool,
    /// `meet_sent`
    pub(super) meet_sent: Time,
    /// `inbound_link_freed_time`
    pub(super) inbound_freed_at: Time,
    pub(super) link: BusLink,
    /// `inbound_link`
    pub(super) has_inbound_link: bool,
    /// The time of the last turn that closed the inbound link because of a light header.
    pub(super) inbound_rejected_at: Option<Time>,
    /// The time of the last outbound connection attempt.
    pub(super) dialled_at: Option<Time>,
}

impl ClusterNode {
    pub(super) fn new(shard: NodeId) -> ClusterNode {
        ClusterNode {
            replicaof: None,
            shard,
            health: NodeFailureFlag::Reachable,
            migrate_to: false,
            orphaned_at: None,
            failed_at: Time::ZERO,
            nofailover: false,
            primary_failed: false,
            multi_meet: false,
            supports_light_header: false,
            config_epoch: 0,
            slots: 0,
            slots_id: None,
            ping_sent: None,
            pong_received: Time::ZERO,
            silent_before: Duration::ZERO,
            data_received: Time::ZERO,
            offset: 0,
            voted_at: None,
            reports: Vec::new(),
            membership: PeerHandshakeStatus::Known,
            added_at: Time::ZERO,
            meet_pending: false,
            meet_sent: Time::ZERO,
            inbound_freed_at: Time::ZERO,
            link: BusLink::default(),
            has_inbound_link: false,
            inbound_rejected_at: None,
            dialled_at: None,
        }
    }

    /// Creates the record of a node that is not in the table.
    pub(super) fn unknown(node: NodeId) -> ClusterNode {
        ClusterNode {
            membership: PeerHandshakeStatus::Unknown,
            ..ClusterNode::new(node)
        }
    }

    /// Records that the node enters the table, which also starts the wait for its inbound link
    /// (`createClusterNode`, 8.1.1, cluster_legacy.c:1581).
    pub(super) fn mark_added(&mut self, now: Time) {
        self.added_at = now;
        self.inbound_freed_at = now;
    }

    pub(super) fn is_known(&self) -> bool {
        self.membership == PeerHandshakeStatus::Known
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.membership == PeerHandshakeStatus::Unknown
    }

    /// Returns the time since the node's last PONG.
    pub(super) fn time_since_pong(&self, now: Time) -> Duration {
        now.since(self.pong_received) + self.silent_before
    }

    pub(super) fn is_primary(&self) -> bool {
        self.replicaof.is_none()
    }

    pub(super) fn is_failed(&self) -> bool {
        self.health == NodeFailureFlag::Failing
    }

    /// `clusterNodeIsVotingPrimary`: a primary with slots.
    pub(super) fn is_voting_primary(&self) -> bool {
        self.is_primary() && self.slots > 0
    }

    /// `clusterNodeAddFailureReport`
    pub(super) fn add_report(&mut self, from: NodeId, rule: FailureReportCountRule, now: Time) {
        let now = match rule {
            FailureReportCountRule::OfAll | FailureReportCountRule::OfVoters => now,
            FailureReportCountRule::BySecond if self.is_failed() => return,
            FailureReportCountRule::BySecond => Time(now.0.next_multiple_of(Duration::secs(1).0)),
        };
        match self.reports.iter_mut().find(|report| report.0 == from) {
            Some(report) => report.1 = now,
            None => self.reports.push((from, now)),
        }
    }

    /// `clusterNodeDelFailureReport`
    pub(super) fn remove_report(&mut self, from: NodeId) {
        self.reports.retain(|report| report.0 != from);
    }

    /// Returns the nodes that report this one as failing.
    pub(super) fn failure_reporters(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.reports.iter().map(|report| report.0)
    }

    /// `clusterNodeFailureReportsCount`: reports expire after twice the node timeout
    /// (`CLUSTER_FAIL_REPORT_VALIDITY_MULT`).
    pub(super) fn count_reports(&mut self, node_timeout: Duration, now: Time) -> u32 {
        let valid = node_timeout.times(2);
        self.reports.retain(|report| now.since(report.1) <= valid);
        self.reports.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_counted_once_for_each_reporter_and_grow_old() {
        let mut node = ClusterNode::new(NodeId(0));
        let timeout = Duration::secs(15);
        let rule = FailureReportCountRule::OfAll;
        node.add_report(NodeId(1), rule, Time(0));
        node.add_report(NodeId(2), rule, Time(0) + Duration::secs(10));
        node.add_report(NodeId(2), rule, Time(0) + Duration::secs(20));
        assert_eq!(node.count_reports(timeout, Time(0) + Duration::secs(30)), 2);
        assert_eq!(node.count_reports(timeout, Time(0) + Duration::secs(31)), 1);
        node.remove_report(NodeId(2));
        assert_eq!(node.count_reports(timeout, Time(0) + Duration::secs(31)), 0);
    }

    #[test]
    fn reports_by_second_count_up_to_a_second_longer() {
        let timeout = Duration::secs(1);
        for (rule, until) in [
            (FailureReportCountRule::OfAll, 2_001),
            (FailureReportCountRule::BySecond, 3_000),
        ] {
            let mut node = ClusterNode::new(NodeId(0));
            node.add_report(NodeId(1), rule, Time(0) + Duration::millis(1));
            let last = Time(0) + Duration::millis(until);
            assert_eq!(node.count_reports(timeout, last), 1, "{rule:?}");
            let after = last + Duration::millis(1);
            assert_eq!(node.count_reports(timeout, after), 0, "{rule:?}");
        }
    }
}
