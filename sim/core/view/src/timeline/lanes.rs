//! Assigns each host to a lane (a horizontal track) of the timeline chart.

use std::borrow::Cow;

use super::{TimelineLane, TimelineLaneKind};
use crate::focus::ClusterFocus;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::{HostRole, Plan};
use rebound_sim::valkey::NodeId;

/// The lane numbering: nodes, then clients, then Sentinels, then the operator. In a large cluster,
/// the nodes outside the focus share the last of the nodes' lanes.
pub(super) struct TimelineLaneLayout {
    /// The nodes that have their own lane.
    pub shown_nodes: Vec<NodeId>,
    /// The lane of each node.
    pub of_nodes: Vec<u32>,
    /// The shared lane.
    pub other_nodes: Option<u32>,
    first_client: u32,
    first_sentinel: u32,
    pub operator: u32,
}

impl TimelineLaneLayout {
    pub(super) fn new(plan: &Plan, focus: Option<&ClusterFocus>) -> TimelineLaneLayout {
        let all = || (0..plan.nodes.len() as u16).map(NodeId).collect();
        let shown: Vec<NodeId> = focus.map_or_else(all, |focus| focus.nodes().to_vec());
        let mut of_nodes = vec![shown.len() as u32; plan.nodes.len()];
        for (lane, node) in (0..).zip(&shown) {
            of_nodes[usize::from(node.0)] = lane;
        }
        let first_client = shown.len() as u32 + u32::from(focus.is_some());
        let first_sentinel = first_client + plan.clients();
        TimelineLaneLayout {
            other_nodes: focus.map(|_| shown.len() as u32),
            shown_nodes: shown,
            of_nodes,
            first_client,
            first_sentinel,
            operator: first_sentinel + plan.sentinels().count() as u32,
        }
    }

    pub(super) fn lane_of(&self, role: HostRole) -> u32 {
        match role {
            HostRole::Node(node) => self.of_nodes[usize::from(node.0)],
            HostRole::Client(client) => self.first_client + client.0,
            HostRole::Sentinel(sentinel) => self.first_sentinel + u32::from(sentinel.0),
            HostRole::Operator => self.operator,
        }
    }

    /// Returns the words of a row. In the shared lane they begin with `who`: the node, or the
    /// number of nodes.
    pub(super) fn words_in<'w>(&self, lane: u32, who: &str, words: &'w str) -> Cow<'w, str> {
        if self.other_nodes == Some(lane) {
            format!("({who}) {words}").into()
        } else {
            words.into()
        }
    }

    /// Returns the lanes in order.
    pub(super) fn describe(&self, plan: &Plan) -> Vec<TimelineLane> {
        let names = plan.names();
        let lane = |name: String, kind| TimelineLane { name, kind };
        let nodes = self.shown_nodes.iter().map(|node| names.node(*node));
        let clients = (0..plan.clients()).map(|client| names.client(ClientId(client)));
        let sentinels = plan.sentinels().map(|sentinel| names.sentinel(sentinel));
        nodes
            .chain(self.other_nodes.map(|_| "other nodes"))
            .map(|name| lane(name.to_owned(), TimelineLaneKind::Node))
            .chain(clients.map(|name| lane(name, TimelineLaneKind::Client)))
            .chain(sentinels.map(|name| lane(name, TimelineLaneKind::Sentinel)))
            .chain([lane("the operator".to_owned(), TimelineLaneKind::Operator)])
            .collect()
    }
}
