//! A node's view of the cluster in `nodes.conf` (`clusterSaveConfig`, 9.1.2, cluster_legacy.c:1058).
//!
//! A node saves the file in each iteration that changes a role, a slot, an epoch or a `FAIL` flag.
//! The file is therefore its view of the cluster between two iterations.

use std::collections::BTreeMap;

use rebound_formats::cluster_nodes::{ClusterNodesLine, SavedVariables};

use super::bus::{ClusterNodeName, SlotBitmap};

/// A node as the file describes it.
#[derive(Clone, Debug)]
pub(super) struct SavedClusterNode {
    pub(super) is_primary: bool,
    pub(super) primary: Option<ClusterNodeName>,
    pub(super) failed: bool,
    pub(super) has_address: bool,
    pub(super) epoch: u64,
    pub(super) slots: SlotBitmap,
    /// True for a primary with slots.
    pub(super) is_voter: bool,
}

/// The contents of a `nodes.conf`.
#[derive(Clone, Debug)]
pub(super) struct SavedClusterView {
    pub(super) me: ClusterNodeName,
    pub(super) nodes: BTreeMap<ClusterNodeName, SavedClusterNode>,
    pub(super) current_epoch: u64,
    pub(super) last_vote_epoch: u64,
}

impl SavedClusterView {
    /// Returns `None` if a node's ID or epoch is invalid, or no line has the flag `myself`.
    pub(super) fn parse(text: &str) -> Option<SavedClusterView> {
        let mut me = None;
        let mut nodes = BTreeMap::new();
        for line in text.lines().filter_map(ClusterNodesLine::parse) {
            let name = ClusterNodeName::parse(line.id.as_bytes())?;
            let mut slots = SlotBitmap::EMPTY;
            for (first, last) in line.slot_ranges().flatten() {
                slots.insert_range(first.into(), last.into());
            }
            if me.is_none() && line.has_flag("myself") {
                me = Some(name);
            }

            let node = SavedClusterNode {
                is_primary: line.is_primary(),
                primary: line
                    .primary
                    .and_then(|id| ClusterNodeName::parse(id.as_bytes())),
                failed: line.has_flag("fail"),
                has_address: !line.has_flag("noaddr"),
                epoch: line.epoch()?,
                is_voter: line.is_primary() && !slots.is_empty(),
                slots,
            };
            nodes.insert(name, node);
        }

        let variables = text
            .lines()
            .find_map(SavedVariables::parse)
            .unwrap_or_default();
        Some(SavedClusterView {
            me: me?,
            nodes,
            current_epoch: variables.current_epoch,
            last_vote_epoch: variables.last_vote_epoch,
        })
    }

    pub(super) fn myself(&self) -> &SavedClusterNode {
        &self.nodes[&self.me]
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = (&ClusterNodeName, &SavedClusterNode)> {
        self.nodes.iter().filter(|(_, node)| node.is_voter)
    }

    pub(super) fn is_voter(&self, name: ClusterNodeName) -> bool {
        self.nodes.get(&name).is_some_and(|node| node.is_voter)
    }

    pub(super) fn has_failed(&self, name: ClusterNodeName) -> bool {
        self.nodes.get(&name).is_some_and(|node| node.failed)
    }

    pub(super) fn primary_of(&self, name: ClusterNodeName) -> Option<ClusterNodeName> {
        self.nodes.get(&name)?.primary
    }

    pub(super) fn own_primary_has_failed(&self) -> bool {
        (self.myself().primary).is_some_and(|primary| self.has_failed(primary))
    }
}
