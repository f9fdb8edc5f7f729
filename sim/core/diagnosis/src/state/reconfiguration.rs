//! The history of a node's role, and the party that gave it that role.

use rebound_engine::{Duration, Time};
use rebound_server::sentinel::{SentinelEvent, SentinelId};
use rebound_server::valkey::{LinkState, NodeId};

use super::node::ReplicationRoleState;

/// The longest time between a `REPLICAOF` and a change of role that is attributed to it.
const ORDER_DELAY: Duration = Duration::millis(500);

/// The longest time between the effect of an operator's command and its reply.
pub(super) const REPLY_DELAY: Duration = Duration::millis(5);

/// The sender of a `REPLICAOF`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaOfSender {
    Operator,
    Sentinel {
        by: SentinelId,
        event: SentinelEvent,
        /// The receiver was also that Sentinel's primary.
        is_listed_twice: bool,
    },
}

impl ReplicaOfSender {
    /// Returns the sender, if a Sentinel logs `event` when it sends `REPLICAOF`.
    pub(crate) fn of_event(
        by: SentinelId,
        event: SentinelEvent,
        is_listed_twice: bool,
    ) -> Option<ReplicaOfSender> {
        use SentinelEvent as E;
        matches!(
            event,
            E::ConvertToReplica
                | E::FixReplica
                | E::ReconfSent
                | E::ReconfSentBestEffort
                | E::WaitPromotion
        )
        .then_some(ReplicaOfSender::Sentinel {
            by,
            event,
            is_listed_twice,
        })
    }
}

/// The state that a node entered.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RoleTransition {
    /// It was promoted, or started as a primary.
    Primary,
    /// It was demoted, or started as a replica.
    Replica,
    /// It began a `FAILOVER FORCE` to a target that had not caught up.
    Forced,
    /// Its process died, or its host went down.
    Dead,
}

/// One entry of the log of roles.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RoleLogEntry {
    pub at: Time,
    pub node: NodeId,
    pub became: RoleTransition,
}

/// The past of a node's current process.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeHistory {
    /// The last change of its process, its role or its primary.
    pub reconfigured_at: Time,
    pub(crate) reconfigured_by: Option<ReplicaOfSender>,
    /// It has restarted, and still has the role and the primary with which it did.
    pub(crate) is_as_restarted: bool,
    /// The time at which it stopped being a primary.
    pub(crate) demoted_at: Option<Time>,
    /// The last time at which its link stopped being up.
    pub(crate) link_lost_at: Option<Time>,
    /// The last `REPLICAOF` that it was sent, until that takes effect.
    last_order: Option<(Time, ReplicaOfSender)>,
    /// The number of links that its primary has closed for their output buffer.
    pub(crate) buffer_overflows: u64,
    /// Whether its start script has reached a Sentinel, if that has dialled any.
    pub(crate) reached_sentinel: Option<bool>,
}

impl NodeHistory {
    pub(super) fn since(reconfigured_at: Time) -> NodeHistory {
        NodeHistory {
            reconfigured_at,
            ..NodeHistory::default()
        }
    }

    /// Records a `REPLICAOF`. The operator's is traced with its reply, and so after its effect.
    pub(crate) fn record_order(&mut self, at: Time, sender: ReplicaOfSender) {
        if matches!(sender, ReplicaOfSender::Operator)
            && self.reconfigured_by.is_none()
            && !self.is_as_restarted
            && self.reconfigured_at > Time::ZERO
            && at <= self.reconfigured_at + REPLY_DELAY
        {
            self.reconfigured_by = Some(sender);
        } else {
            self.last_order = Some((at, sender));
        }
    }

    /// Records a report of the role. `before` is the previous report of the same process.
    pub(super) fn on_role(
        &mut self,
        at: Time,
        before: Option<ReplicationRoleState>,
        now: ReplicationRoleState,
    ) {
        let Some(before) = before else {
            self.reconfigured_at = at;
            self.is_as_restarted = at > Time::ZERO;
            return;
        };
        if before.primary != now.primary {
            let order = self
                .last_order
                .take()
                .filter(|(sent, _)| at <= *sent + ORDER_DELAY);
            self.reconfigured_by = order.map(|(_, sender)| sender);
            self.reconfigured_at = at;
            self.is_as_restarted = false;
            self.demoted_at = before.primary.map_or(Some(at), |_| self.demoted_at);
        }
        if before.link == LinkState::Up && now.link != LinkState::Up {
            self.link_lost_at = Some(at);
        }
    }
}
