//! The steps that prepare a deployment for another failover, once its processes run again.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{InSync, Primary, Ready};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Behaviour, NodeId};

use crate::catalogue::{FailoverIntent, FailoverKind, FailoverScript, LONG_FAULT, OTHER_PRIMARY};
use crate::site::{FailoverSite, failover_time};
use crate::steps::{after, command, first, once, optional, send, then};

/// `CLUSTER FORGET` bans a node for 60 s (`cluster-blacklist-ttl`), and gossip rounds that up.
const FORGET_BAN: Duration = Duration::secs(65);

impl FailoverSite<'_> {
    /// Returns the operator's work after a failover of `struck`. Sentinel and the cluster reattach
    /// an old primary themselves.
    pub fn undo(
        &self,
        kind: FailoverKind,
        intent: FailoverIntent,
        struck: NodeId,
    ) -> FailoverScript {
        let (old, old_address) = (self.primary, self.address_of(struck));
        let mut steps = match self.successor() {
            _ if kind == FailoverKind::SlotMigration && self.behaviour.binaries().is_some() => {
                return self.slot_migration(OTHER_PRIMARY, old);
            }
            _ if kind == FailoverKind::SlotMigration => [old, OTHER_PRIMARY]
                .map(|it| then(command(it, "CLUSTER SETSLOT request/slot STABLE")))
                .into(),
            _ if kind == FailoverKind::RetiredNode => {
                let others = self.plan.buses().filter(|it| *it != struck);
                let meet = |it| {
                    then(command(
                        self.plan.node_name(it),
                        format!("CLUSTER MEET {old_address}"),
                    ))
                };
                [after(FORGET_BAN, None)]
                    .into_iter()
                    .chain(others.map(meet))
                    .chain([after(Duration::secs(2), None)])
                    .collect()
            }
            _ if !intent.moves_primary || failover_time(self.plan).is_some() => Vec::new(),
            // Without the rewrite, a later restart would bring back a node's former role.
            Ok((new, address)) if self.has_operator => vec![
                once(old, Ready, command(old, format!("REPLICAOF {address}"))),
                then(command(old, "CONFIG REWRITE")),
                then(command(new, "CONFIG REWRITE")),
            ],
            // The clients know only the old primary's address.
            Ok((new, _)) => vec![
                once(
                    old,
                    InSync,
                    command(new, format!("FAILOVER TO {old_address}")),
                ),
                once(old, Primary, None),
            ],
            Err(_) => Vec::new(),
        };
        if kind == FailoverKind::LongOutage && intent.moves_primary {
            steps.extend(self.set_detection_time(None));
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
}

impl FailoverScript {
    /// Returns the steps that delete all data. A cached script would hide a later `NOSCRIPT`.
    /// `replicas_of` counts the replicas of a primary, and returns `None` for any other node.
    pub fn flush(
        plan: &Plan,
        behaviour: &Behaviour,
        replicas_of: impl Fn(NodeId) -> Option<usize>,
    ) -> FailoverScript {
        let mut steps = Vec::new();
        for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
            let replicas = replicas_of(id);
            let commands = replicas
                .into_iter()
                .flat_map(|count| ["FLUSHALL".to_owned(), format!("WAIT {count} 0")]);
            steps.extend(commands.map(|it| first(command(&node.name, it))));
            if behaviour.binaries().is_some() {
                let flush = |what| first(send(&node.name, [what, "FLUSH"]));
                steps.push(flush("SCRIPT"));
                // Redis 6.2 has no functions.
                steps.extend(replicas.map(|_| optional(flush("FUNCTION"))));
            }
        }
        FailoverScript::new("The operator deletes all data.", steps)
    }
}
