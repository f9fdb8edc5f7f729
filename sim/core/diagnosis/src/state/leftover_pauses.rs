//! The periods in which a node kept writes paused although its manual failover had ended.
//!
//! Up to Redis 6.2.7, `resetManualFailover` does not lift the pause (Redis PR 9676). A demoted node
//! redirects new writes, but holds those that it has postponed until the pause expires.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_server::valkey::{ClusterEvent, NodeId};

use super::TrackedNodeState;

/// `CLUSTER_MF_TIMEOUT` times `CLUSTER_MF_PAUSE_MULT` (`clusterProcessPacket`, 6.2.6, cluster.c).
const PAUSE_LENGTH: Duration = Duration::secs(10);

/// The period of `serverCron`, which notices that a pause has expired.
pub(crate) const EXPIRY_DELAY: Duration = Duration::millis(100);

#[derive(Default)]
pub(crate) struct LeftoverPauses {
    /// The expiry of the pause of each manual failover that is under way.
    expiries: BTreeMap<NodeId, Time>,
    /// The end of a period may lie in the future.
    periods: Vec<(NodeId, Range<Time>)>,
}

impl LeftoverPauses {
    pub(super) fn on_cluster_event(
        &mut self,
        now: Time,
        id: NodeId,
        node: &TrackedNodeState,
        event: ClusterEvent,
    ) {
        if node.version.redis.manual_failover_unpauses {
            return;
        }

        if matches!(event, ClusterEvent::ManualFailoverStarted { replica } if replica != id) {
            self.lift(now, id);
            self.expiries.insert(id, now + PAUSE_LENGTH + EXPIRY_DELAY);
        } else if matches!(event, ClusterEvent::ManualFailoverEnded { .. })
            && let Some(expiry) = self.expiries.remove(&id)
        {
            self.periods.push((id, now..expiry));
        }
    }

    /// Ends the pause of a node that has died, or that an operator has unpaused.
    pub(super) fn lift(&mut self, now: Time, id: NodeId) {
        self.expiries.remove(&id);
        for (_, period) in self.periods.iter_mut().filter(|(node, _)| *node == id) {
            period.end = period.end.min(now);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, &Range<Time>)> {
        self.periods.iter().map(|(id, period)| (*id, period))
    }
}
