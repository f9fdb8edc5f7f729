//! Detects changes of role that a server makes without a log line that Rebound recognizes.
//!
//! Several checks learn of elections and failovers only from the log. A build that rewords those
//! lines would pass them without being judged.

use std::net::SocketAddrV4;

use rebound_sim::valkey::{ClusterFailover, FailoverState, NodeId, Role};

use crate::hosted::observe::status::NodeStatus;
use crate::server_log::{ClusterLogEvent, NodeLogEvent, ReplicationLogEvent};

/// The recognized lines of one process that no change has been attributed to yet.
///
/// They are counted because a status can be one iteration older than the log.
#[derive(Debug, Default)]
pub(super) struct RoleChangeLogCoverage {
    promotions: u32,
    demotions: u32,
    failovers: u32,
    switches: u32,
    /// Whether the last cluster event was a victory in an election.
    has_just_won: bool,
    /// A node's last role, and whether a `FAILOVER` was under way.
    node: Option<(Role, bool)>,
    /// The last primary of a Sentinel.
    primary: Option<SocketAddrV4>,
}

/// Decrements a count of log lines. Returns `false` if the count was already zero.
fn consume(lines: &mut u32) -> bool {
    lines.checked_sub(1).map(|left| *lines = left).is_some()
}

impl RoleChangeLogCoverage {
    /// Handles a log line, and the event that it stands for on a node.
    pub(super) fn on_log_line(&mut self, text: &str, event: Option<NodeLogEvent<'_>>) {
        use {ClusterLogEvent as Cluster, ReplicationLogEvent as Replication};
        const SWITCHES: [&str; 3] = ["+switch-master ", "+reset-master ", "+promoted-slave "];

        match event {
            Some(NodeLogEvent::Replication(event)) => {
                let is_promotion = matches!(
                    event,
                    Replication::PrimaryModeEnabled | Replication::FailoverAborted(_)
                );
                let is_demotion = matches!(
                    event,
                    Replication::Connecting {
                        is_reconnection: false,
                        ..
                    }
                );
                let is_failover = matches!(event, Replication::FailoverRequested(_));
                self.promotions += u32::from(is_promotion);
                self.demotions += u32::from(is_demotion);
                self.failovers += u32::from(is_failover);
            }
            Some(NodeLogEvent::Cluster(event)) => {
                // A winner logs its victory, and then its new epoch only if that is higher.
                let has_won = matches!(event, Cluster::ElectionWon);
                let had_won = std::mem::replace(&mut self.has_just_won, has_won);
                let has_new_epoch = matches!(
                    event,
                    Cluster::EpochSet {
                        by_election: true,
                        ..
                    }
                );
                let took_over = matches!(
                    event,
                    Cluster::ManualFailoverAccepted {
                        how: ClusterFailover::Takeover,
                        ..
                    } | Cluster::ShardFailedOver
                );
                let shows_victory_by_epoch = has_new_epoch && !had_won;
                self.promotions += u32::from(has_won || shows_victory_by_epoch || took_over);
            }
            None => self.switches += u32::from(SWITCHES.iter().any(|name| text.contains(name))),
        }
    }

    /// Handles a status of the node `me`. Returns the change in it that no line explains.
    pub(super) fn unlogged_change_in_status(
        &mut self,
        me: NodeId,
        status: &NodeStatus,
    ) -> Option<&'static str> {
        let role = status.replication.role;
        let fails_over = status.replication.failover != FailoverState::NoFailover;
        let (old_role, failed_over) = self.node.replace((role, fails_over))?;

        // `CLUSTER RESET` makes a replica an empty primary, and older versions do not log that.
        // After a hard reset it has a random ID, under which the status does not list it.
        let is_empty = status.cluster.is_some()
            && status
                .claimed_slots(me)
                .is_none_or(|claim| claim.slots == 0);

        if fails_over && !failed_over && !consume(&mut self.failovers) {
            return Some("began a FAILOVER");
        }
        match role {
            _ if role == old_role => None,
            Role::Primary => {
                (!is_empty && !consume(&mut self.promotions)).then_some("became a primary")
            }
            Role::Replica => (!consume(&mut self.demotions)).then_some("became a replica"),
        }
    }

    /// Handles the primary in a Sentinel's file. Returns the change that no line explains.
    pub(super) fn unlogged_switch_to(&mut self, primary: SocketAddrV4) -> Option<&'static str> {
        let has_changed = self
            .primary
            .replace(primary)
            .is_some_and(|old| old != primary);
        (has_changed && !consume(&mut self.switches)).then_some("switched its primary")
    }
}
