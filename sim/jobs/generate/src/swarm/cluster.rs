//! Builds the injections that change a cluster's members or disturb its bus.

use rebound_sim::valkey::NodeId;
use serde_json::json;

use super::injection::InjectedAction;
use super::site::{FaultTargetContext, commands_action};
use super::start::long_duration;
use crate::draw::Draw;

/// The commands with which tools and clients read the topology.
const LISTINGS: [&str; 3] = ["CLUSTER NODES", "CLUSTER SHARDS", "CLUSTER SLOTS"];

impl FaultTargetContext<'_> {
    pub(super) fn takeover_actions(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let (_, new) = self.pick_primary_and_replica(draw);
        let everywhere = draw.once_in(3);
        let takes = |node: &NodeId| *node == new || everywhere && self.is_first_replica(*node);
        self.run_at(
            self.scene.nodes().filter(takes),
            "CLUSTER FAILOVER TAKEOVER",
        )
    }

    fn is_first_replica(&self, node: NodeId) -> bool {
        let primary = self.scene.primary_of(node);
        let mut nodes = self.scene.nodes();
        primary.is_some() && nodes.find(|one| self.scene.primary_of(*one) == primary) == Some(node)
    }

    pub(super) fn membership_actions(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let is_primary = |node| node != self.node && self.scene.primary_of(node).is_none();
        let command = match draw.between(0, 4 + u64::from(self.real_servers)) {
            0 => format!("CLUSTER MEET {}", self.address(self.counterpart)),
            1 | 2 => {
                let primary = self
                    .scene
                    .pick_node(is_primary, draw)
                    .unwrap_or(self.counterpart);
                format!("CLUSTER REPLICATE {}", self.name(primary))
            }
            3 | 4 if self.real_servers => return self.forget_replica(draw),
            3 | 4 => {
                let others = self.scene.nodes().filter(|node| *node != self.node);
                return self.run_at(others, &format!("CLUSTER FORGET {}", self.name(self.node)));
            }
            _ => "CLUSTER BUMPEPOCH".to_owned(),
        };
        let mut run = vec![command.as_str()];
        if self.real_servers {
            // A tool checks its change at once, and so reads a node table that is in transition.
            run.extend(LISTINGS);
        }
        vec![commands_action(self.name(self.node), &run)]
    }

    /// Removes a replica from the cluster. `valkey-cli --cluster del-node` likewise reads the
    /// topology first, and refuses to remove a node that has slots.
    fn forget_replica(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let (primary, replica) = self.pick_primary_and_replica(draw);
        let name = self.name(replica);
        let others = self.scene.nodes().filter(|node| *node != replica);
        let forgets = self.run_at(others, &format!("CLUSTER FORGET {name}"));
        let mut steps = vec![commands_action(self.name(primary), &LISTINGS)];
        steps.extend(forgets.into_iter().map(|step| step.if_replica(name)));
        steps
    }

    /// Holds or cuts the bus between the node and one peer. Each of the two opens a connection to
    /// the other, so a fault of only one connection lets newer packets overtake older ones.
    pub(super) fn bus_fault(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let is_peer = |node| node != self.node;
        let any = self
            .scene
            .pick_node(is_peer, draw)
            .unwrap_or(self.counterpart);
        let mut ends = [self.node, *draw.entry(&[self.counterpart, any])];
        // Most faults affect the packets that the node sends.
        if draw.once_in(4) {
            ends.reverse();
        }
        let [from, to] = ends.map(|node| format!("{}@bus", self.name(node)));

        let kind = draw.one_of(&["clog", "clog", "cut"]);
        let lasts = self.length(draw);
        // The packets that `from` sends on its own connection, and on that of `to`.
        let requests = json!({"from": from, "to": to, "direction": "forward"});
        let replies = json!({"from": to, "to": from, "direction": "backward"});
        let paths = match draw.between(0, 3) {
            0 => vec![requests],
            1 => vec![replies],
            2 => vec![requests, replies],
            _ => vec![json!({"from": from, "to": to, "both_ways": true})],
        };
        (paths.into_iter())
            .map(|path| InjectedAction::new(json!({kind: path})).with_duration(lasts))
            .collect()
    }

    /// Replaces the node's process with one at another address, as Kubernetes does with a pod.
    pub(super) fn new_address(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let node = self.name(self.node);
        let address = format!("moved-{}-{}", self.node.0, draw.between(0, 999));
        let mut restart = json!({"restart": {"node": node, "address": address}});
        if draw.once_in(2) {
            restart["restart"]["old_address"] = json!("refuses");
        }
        let restart = InjectedAction::new(restart).once_stopped(node);
        vec![
            InjectedAction::new(json!({"crash": {"node": node}})),
            restart.delayed_by(long_duration(draw)),
        ]
    }
}
