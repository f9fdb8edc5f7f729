//! The steps that prepare a deployment for another failover, once its processes run again.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{InSync, Primary, Ready};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::steps::StepSpec;
use rebound_server::valkey::{Behaviour, NodeId};

use super::{FailoverIntent, FailoverKind, FailoverScript, LONG_FAULT};
use crate::site::{FailoverSite, failover_time, host_and_port};
use crate::steps::{after, command, first, once, optional, send, then};

/// `CLUSTER FORGET` bans a node for 60 s (`cluster-blacklist-ttl`), and gossip rounds that up.
const FORGET_BAN: Duration = Duration::secs(65);

/// A Sentinel that was frozen leads no failover for 30 s (`sentinelHandleValkeyInstance`, 8.0.1).
const TILT_TIME: Duration = Duration::secs(31);

impl FailoverSite<'_> {
    /// Returns the operator's work after a failover of `struck`. Sentinel and the cluster reattach
    /// an old primary themselves.
    pub fn undo(
        &self,
        kind: FailoverKind,
        intent: FailoverIntent,
        struck: NodeId,
    ) -> FailoverScript {
        let old = self.primary;
        if kind == FailoverKind::SlotMigration {
            return self.return_slot();
        }

        let mut steps = if kind == FailoverKind::RetiredNode {
            self.rejoin_cluster(struck)
        } else if intent.moves_primary && failover_time(self.plan).is_none() {
            self.restore_replication(struck)
        } else {
            Vec::new()
        };

        // These failovers have raised the detection timeouts, so restore them.
        let has_delayed_promotion = kind == FailoverKind::LongOutage && intent.moves_primary;
        let has_hidden_stall = kind == FailoverKind::SlowServer && self.would_detect_stall();
        if has_delayed_promotion || has_hidden_stall {
            steps.extend(self.set_detection_time(None));
        }

        if kind == FailoverKind::FrozenSentinel {
            steps.push(after(TILT_TIME, None));
        }

        // TCP doubles its timeout, so bytes from a cut can arrive as long after its end as it lasted.
        if kind == FailoverKind::ClientPartition {
            steps.push(after(LONG_FAULT + Duration::secs(1), None));
        } else if kind == FailoverKind::Partition {
            steps.push(after(self.fault_length + Duration::secs(1), None));
        }

        if !steps.is_empty() {
            // A sequence needs a first step that can run at once.
            steps.insert(0, optional(first(command(old, "PING"))));
        }
        FailoverScript::new("The operator repairs the deployment.", steps)
    }

    /// Returns the steps in which all other nodes meet a node that they have forgotten.
    fn rejoin_cluster(&self, retired: NodeId) -> Vec<StepSpec> {
        let meet = format!("CLUSTER MEET {}", host_and_port(self.plan, retired));

        let mut steps = vec![after(FORGET_BAN, None)];
        for node in self.plan.buses().filter(|node| *node != retired) {
            steps.push(then(command(self.plan.node_name(node), &meet)));
        }
        steps.push(after(Duration::secs(2), None));
        steps
    }

    /// Returns the steps that leave standalone servers with one primary, which the clients can find.
    fn restore_replication(&self, struck: NodeId) -> Vec<StepSpec> {
        let old = self.primary;
        let Ok((new, new_address)) = self.successor() else {
            return Vec::new();
        };

        if self.has_operator {
            // Without the rewrite, a later restart would bring back a node's former role.
            vec![
                once(old, Ready, command(old, format!("REPLICAOF {new_address}"))),
                then(command(old, "CONFIG REWRITE")),
                then(command(new, "CONFIG REWRITE")),
            ]
        } else {
            // The clients know only the old primary's address.
            let fail_back = command(
                new,
                format!("FAILOVER TO {}", host_and_port(self.plan, struck)),
            );
            vec![once(old, InSync, fail_back), once(old, Primary, None)]
        }
    }
}

impl FailoverScript {
    /// Returns the steps that delete all data. A cached script would hide a later `NOSCRIPT`.
    /// `replicas_of` counts the replicas of a primary, and returns `None` for any other node.
    pub fn flush(
        plan: &Plan,
        version: &Behaviour,
        replicas_of: impl Fn(NodeId) -> Option<usize>,
    ) -> FailoverScript {
        let mut steps = Vec::new();
        for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
            let replicas = replicas_of(id);
            if let Some(count) = replicas {
                steps.push(first(command(&node.name, "FLUSHALL")));
                steps.push(first(command(&node.name, format!("WAIT {count} 0"))));
            }

            if version.binaries().is_some() {
                let flush = |what| first(send(&node.name, [what, "FLUSH"]));
                steps.push(flush("SCRIPT"));
                if replicas.is_some() {
                    // Redis 6.2 has no functions.
                    steps.push(optional(flush("FUNCTION")));
                }
            }
        }
        FailoverScript::new("The operator deletes all data.", steps)
    }
}
