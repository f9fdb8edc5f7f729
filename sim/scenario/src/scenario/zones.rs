//! Availability zones: named sets of nodes, Sentinels and clients that faults can target together.

use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::NodeId;

/// The prefix of a zone's name in faults and paths, as in `zone/a`.
pub(super) const INSIDE: &str = "zone/";
/// The prefix that selects all hosts except those of a zone, as in `outside/a`.
pub(super) const OUTSIDE: &str = "outside/";

/// The index of a zone, in order of first mention.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ZoneId(pub(super) u16);

/// The zones of a scenario and their members.
#[derive(Clone, Debug, Default)]
pub struct ZoneLayout {
    pub(super) names: Vec<String>,
    /// By node.
    pub(super) nodes: Vec<Option<ZoneId>>,
    /// By Sentinel.
    pub(super) sentinels: Vec<Option<ZoneId>>,
    /// By client group.
    pub(super) groups: Vec<Option<ZoneId>>,
}

impl ZoneLayout {
    /// Returns all zones.
    pub fn iter(&self) -> impl Iterator<Item = ZoneId> + use<> {
        (0..self.names.len() as u16).map(ZoneId)
    }

    /// Returns a zone's name, such as `a`.
    pub fn name(&self, zone: ZoneId) -> &str {
        &self.names[usize::from(zone.0)]
    }

    /// Returns the name by which faults target a zone, such as `zone/a`.
    pub fn target(&self, zone: ZoneId) -> String {
        format!("{INSIDE}{}", self.name(zone))
    }

    /// Returns the zone of a node, if it has one.
    pub fn of_node(&self, node: NodeId) -> Option<ZoneId> {
        *self.nodes.get(usize::from(node.0))?
    }

    /// Returns the zone of a Sentinel, if it has one.
    pub fn of_sentinel(&self, sentinel: SentinelId) -> Option<ZoneId> {
        *self.sentinels.get(usize::from(sentinel.0))?
    }

    /// Returns the zone of the client group at this index, if it has one.
    pub fn of_group(&self, group: usize) -> Option<ZoneId> {
        *self.groups.get(group)?
    }

    /// Returns the nodes of a zone in order.
    pub fn nodes_in(&self, zone: ZoneId) -> impl Iterator<Item = NodeId> {
        let nodes = (0..).map(NodeId).zip(&self.nodes);
        nodes.filter_map(move |(node, own)| (*own == Some(zone)).then_some(node))
    }

    pub(super) fn find(&self, name: &str) -> Option<ZoneId> {
        self.iter().find(|zone| self.name(*zone) == name)
    }
}
