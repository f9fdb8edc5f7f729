//! The IDs that cluster nodes have or had during a run.
//!
//! Rebound writes a node's ID into each new volume, and can read the node's index from such an ID.
//! `CLUSTER RESET HARD` makes the server draw a random one, which has to be learned.

use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

use crate::addresses;

/// An ID that a server has drawn itself.
#[derive(Debug)]
struct DrawnId {
    id: String,
    node: NodeId,
    /// The number of volumes that the node had lost by then.
    incarnation: u32,
}

/// The mapping between cluster IDs and the scenario's nodes.
#[derive(Debug)]
pub(crate) struct ClusterIds {
    node_count: usize,
    /// The oldest first.
    drawn: Vec<DrawnId>,
}

impl ClusterIds {
    pub(crate) fn new(plan: &Plan) -> ClusterIds {
        ClusterIds {
            node_count: plan.nodes.len(),
            drawn: Vec::new(),
        }
    }

    /// Returns the node that has or had this ID.
    pub(crate) fn node(&self, id: &str) -> Option<NodeId> {
        addresses::index_of_id(id)
            .filter(|index| usize::from(*index) < self.node_count)
            .map(NodeId)
            .or_else(|| Some(self.drawn.iter().find(|drawn| drawn.id == id)?.node))
    }

    /// Notes the ID of `node` if `reply` is its answer to `CLUSTER NODES`.
    pub(crate) fn learn(&mut self, node: NodeId, incarnation: u32, reply: &str) {
        let mut lines = reply.lines().filter_map(ClusterNodesLine::parse);
        if let Some(myself) = lines.find(|line| line.has_flag("myself"))
            && self.node(myself.id).is_none()
        {
            self.drawn.push(DrawnId {
                id: myself.id.to_owned(),
                node,
                incarnation,
            });
        }
    }

    /// Returns the IDs of a node that has lost its volume `incarnation` times, the newest first.
    pub(crate) fn history(&self, node: NodeId, incarnation: u32) -> impl Iterator<Item = String> {
        (0..=incarnation).rev().flat_map(move |volume| {
            (self.drawn.iter().rev())
                .filter(move |drawn| drawn.node == node && drawn.incarnation == volume)
                .map(|drawn| drawn.id.clone())
                .chain([addresses::process_id(node.0, volume)])
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drawn_id_is_learned_only_from_its_own_node() {
        let text = r#"{"name": "c", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}]}"#;
        let mut ids = ClusterIds::new(&rebound_sim::scenario::parse(text, "c.json").unwrap());
        let (node, drawn) = (NodeId(1), "f".repeat(40));
        let reply = |flags| format!("{drawn} 192.0.2.2:6379@16379 {flags} - 0 0 0 connected\n");
        ids.learn(NodeId(0), 0, &reply("master"));
        assert_eq!(ids.node(&drawn), None);
        for _ in 0..2 {
            ids.learn(node, 0, &reply("myself,master"));
        }
        assert_eq!(ids.node(&drawn), Some(node));
        let [first, second] = [0, 1].map(|volume| addresses::process_id(1, volume));
        assert_eq!(Vec::from_iter(ids.history(node, 1)), [second, drawn, first]);
    }
}
