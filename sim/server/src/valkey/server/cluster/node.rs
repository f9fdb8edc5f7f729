//! A node as another node knows it (`clusterNode`, 8.0.1, cluster_legacy.h).

use super::membership::Acquaintance;
use super::packet::SlotsId;
use crate::valkey::address::NodeId;
use crate::valkey::cluster_rules::FailureReports;
use crate::valkey::message::BusMessage;
use rebound_engine::{Duration, Time};

/// Whether a node is taken for reachable (`CLUSTER_NODE_PFAIL` and `CLUSTER_NODE_FAIL`, of which
/// at most one is set).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Health {
    /// It is.
    #[default]
    Reachable,
    /// `PFAIL`: this node has not heard of it for too long.
    PossiblyFailing,
    /// `FAIL`: a majority has not.
    Failing,
}

/// How far the connection that a node opens to another is (`link`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum LinkState {
    /// There is none.
    #[default]
    None,
    /// It is being made; what is sent waits.
    Connecting,
    /// It is there.
    Connected,
}

/// The connection that a node opens to another.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Link {
    pub(super) state: LinkState,
    /// When it was opened (`ctime`).
    pub(super) opened_at: Time,
    /// What waits for it to be made.
    pub(super) queue: Vec<BusMessage>,
}

/// A node as another node knows it, or as it knows itself.
#[derive(Clone, Debug, Hash)]
pub(super) struct ClusterNode {
    /// Its primary (`replicaof`); none for a primary.
    pub(super) replicaof: Option<NodeId>,
    /// Which shard it belongs to (`shard_id`), by the primary with which that was formed.
    pub(super) shard: NodeId,
    pub(super) health: Health,
    /// Whether replicas of others may move to it (`CLUSTER_NODE_MIGRATE_TO`).
    pub(super) takes_replicas: bool,
    /// Since when it is a primary without working replicas (`orphaned_time`).
    pub(super) orphaned_at: Option<Time>,
    /// `fail_time`
    pub(super) failed_at: Time,
    /// `CLUSTER_NODE_NOFAILOVER`
    pub(super) nofailover: bool,
    /// Whether it says that its primary has failed (`CLUSTER_NODE_MY_PRIMARY_FAIL`, 9.1).
    pub(super) primary_failed: bool,
    /// `configEpoch`
    pub(super) config_epoch: u64,
    /// `numslots`; which they are is in the table of owners.
    pub(super) slots: u32,
    /// These slots as packets carry them; none once they have changed.
    pub(super) slots_id: Option<SlotsId>,
    /// When the PING was sent that is not answered yet.
    pub(super) ping_sent: Option<Time>,
    pub(super) pong_received: Time,
    /// How much longer ago that counts as: what happened before the run began.
    pub(super) silent_before: Duration,
    pub(super) data_received: Time,
    /// `repl_offset`
    pub(super) offset: u64,
    /// When this node last voted for one of its replicas (`voted_time`).
    pub(super) voted_at: Option<Time>,
    /// Who reports it as failing, and when last (`fail_reports`).
    reports: Vec<(NodeId, Time)>,
    pub(super) acquaintance: Acquaintance,
    /// Whether it gets a MEET until it answers (`CLUSTER_NODE_MEET`).
    pub(super) greets: bool,
    /// When it last got one (`meet_sent`).
    pub(super) greeted_at: Time,
    /// When its last connection to this node ended (`inbound_link_freed_time`).
    pub(super) cut_off_at: Time,
    pub(super) link: Link,
    /// Whether the other has a connection to this node (`inbound_link`).
    pub(super) is_connected_here: bool,
    /// When this node last tried to connect to the other.
    pub(super) dialled_at: Option<Time>,
}

impl ClusterNode {
    pub(super) fn new(shard: NodeId) -> ClusterNode {
        ClusterNode {
            replicaof: None,
            shard,
            health: Health::Reachable,
            takes_replicas: false,
            orphaned_at: None,
            failed_at: Time::ZERO,
            nofailover: false,
            primary_failed: false,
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
            acquaintance: Acquaintance::Known,
            greets: false,
            greeted_at: Time::ZERO,
            cut_off_at: Time::ZERO,
            link: Link::default(),
            is_connected_here: false,
            dialled_at: None,
        }
    }

    /// One that is not in the table, since this time.
    pub(super) fn stranger(node: NodeId, since: Time) -> ClusterNode {
        ClusterNode {
            acquaintance: Acquaintance::Stranger,
            cut_off_at: since,
            ..ClusterNode::new(node)
        }
    }

    pub(super) fn is_stranger(&self) -> bool {
        self.acquaintance == Acquaintance::Stranger
    }

    /// For how long it has not answered a PING.
    pub(super) fn silence(&self, now: Time) -> Duration {
        now.since(self.pong_received) + self.silent_before
    }

    pub(super) fn is_primary(&self) -> bool {
        self.replicaof.is_none()
    }

    pub(super) fn is_failed(&self) -> bool {
        self.health == Health::Failing
    }

    /// `clusterNodeIsVotingPrimary`: a primary with slots.
    pub(super) fn votes(&self) -> bool {
        self.is_primary() && self.slots > 0
    }

    /// `clusterNodeAddFailureReport`: a primary reports it as failing.
    pub(super) fn add_report(&mut self, from: NodeId, kept: FailureReports, now: Time) {
        let now = match kept {
            FailureReports::OfAll | FailureReports::OfVoters => now,
            FailureReports::BySecond if self.is_failed() => return,
            FailureReports::BySecond => Time(now.0.next_multiple_of(Duration::secs(1).0)),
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

    /// Who reports it as failing.
    pub(super) fn reporters(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.reports.iter().map(|report| report.0)
    }

    /// `clusterNodeFailureReportsCount`: reports count for twice the node time-out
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
        let kept = FailureReports::OfAll;
        node.add_report(NodeId(1), kept, Time(0));
        node.add_report(NodeId(2), kept, Time(0) + Duration::secs(10));
        node.add_report(NodeId(2), kept, Time(0) + Duration::secs(20));
        assert_eq!(node.count_reports(timeout, Time(0) + Duration::secs(30)), 2);
        assert_eq!(node.count_reports(timeout, Time(0) + Duration::secs(31)), 1);
        node.remove_report(NodeId(2));
        assert_eq!(node.count_reports(timeout, Time(0) + Duration::secs(31)), 0);
    }

    #[test]
    fn reports_by_second_count_up_to_a_second_longer() {
        let timeout = Duration::secs(1);
        for (kept, until) in [
            (FailureReports::OfAll, 2_001),
            (FailureReports::BySecond, 3_000),
        ] {
            let mut node = ClusterNode::new(NodeId(0));
            node.add_report(NodeId(1), kept, Time(0) + Duration::millis(1));
            let last = Time(0) + Duration::millis(until);
            assert_eq!(node.count_reports(timeout, last), 1, "{kept:?}");
            let after = last + Duration::millis(1);
            assert_eq!(node.count_reports(timeout, after), 0, "{kept:?}");
        }
    }
}
