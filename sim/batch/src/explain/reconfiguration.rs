//! The party that gave a node its role.

use rebound_engine::{Duration, Time};
use rebound_sim::sentinel::{SentinelEvent, SentinelId};
use rebound_sim::valkey::NodeId;

use super::state::{DeploymentState, NodeState};

/// The longest time between a `REPLICAOF` and a change of role that is attributed to it.
const ORDER_DELAY: Duration = Duration::millis(500);

/// The longest time between the effect of an operator's command and its reply.
const REPLY_DELAY: Duration = Duration::millis(5);

/// The sender of a `REPLICAOF`.
#[derive(Copy, Clone, Debug)]
pub(super) enum ReplicaOfSender {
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
    pub(super) fn of_event(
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

impl DeploymentState<'_> {
    /// Returns the sentence that says how a node got its role, if the trace shows that.
    pub(super) fn describe_reconfiguration(&self, id: NodeId) -> Option<String> {
        let (node, name, names) = (self.node(id), self.name(id), self.plan.names());
        let at = node.reconfigured_at;
        let role = match node.primary {
            Some(primary) => format!("a replica of {}", names.host_at(primary)),
            None => "a primary".to_owned(),
        };
        if node.is_as_restarted {
            return Some(format!("{name} started as {role} at {at}."));
        }
        Some(match node.reconfigured_by? {
            ReplicaOfSender::Operator => format!("The operator made {name} {role} at {at}."),
            ReplicaOfSender::Sentinel { by, .. } if node.primary.is_none() => {
                format!("{} promoted {name} at {at}.", names.sentinel(by))
            }
            ReplicaOfSender::Sentinel {
                by,
                event,
                is_listed_twice,
            } => {
                let (sentinel, event) = (names.sentinel(by), event.name());
                if is_listed_twice
                    && node.primary.and_then(|primary| self.resolve(primary)) == Some(id)
                {
                    let moved = node.moved_to.map_or("", |_| " after its address changed");
                    format!(
                        "{sentinel} listed {name} as a replica of {name}{moved}, and demoted it ({event})."
                    )
                } else {
                    format!("{sentinel} made {name} {role} at {at} ({event}).")
                }
            }
        })
    }
}

impl NodeState {
    /// Records a `REPLICAOF`. The operator's is traced with its reply, and so after its effect.
    pub(super) fn record_order(&mut self, at: Time, sender: ReplicaOfSender) {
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

    /// Records that the running process has changed its role or its primary.
    pub(super) fn record_reconfiguration(&mut self, at: Time) {
        let order = self
            .last_order
            .take()
            .filter(|(sent, _)| at <= *sent + ORDER_DELAY);
        self.reconfigured_by = order.map(|(_, sender)| sender);
        (self.reconfigured_at, self.is_as_restarted) = (at, false);
    }
}
