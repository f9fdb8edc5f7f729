//! Parsing of `nodes.conf` (`clusterSaveConfig`, 9.1.2, cluster_legacy.c:1058).
//!
//! A node saves the file in each iteration that changes a role, a slot, an epoch or a `FAIL` flag.
//! The file is therefore its view of the cluster between two iterations.

use std::collections::BTreeMap;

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
    pub(super) votes: bool,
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
    pub(super) fn parse(text: &str) -> Option<SavedClusterView> {
        let (mut me, mut nodes) = (None, BTreeMap::new());
        let (mut current_epoch, mut last_vote_epoch) = (0, 0);
        for line in text.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            if let ["vars", variables @ ..] = &words[..] {
                let value = |name| variables.chunks(2).find(|pair| pair[0] == name)?.get(1);
                let number = |name| value(name).and_then(|value| value.parse().ok());
                current_epoch = number("currentEpoch").unwrap_or(0);
                last_vote_epoch = number("lastVoteEpoch").unwrap_or(0);
            } else if let [name, _, flags, primary, _, _, epoch, _, ranges @ ..] = &words[..] {
                let name = ClusterNodeName::parse(name.as_bytes())?;
                let has_flag = |wanted| flags.split(',').any(|flag| flag == wanted);
                let mut slots = SlotBitmap::EMPTY;
                for range in ranges {
                    let (first, last) = range.split_once('-').unwrap_or((range, range));
                    if let (Ok(first), Ok(last)) = (first.parse(), last.parse()) {
                        slots.insert_range(first, last);
                    }
                }
                me = me.or(has_flag("myself").then_some(name));
                let is_primary = has_flag("master") || has_flag("primary");
                let node = SavedClusterNode {
                    is_primary,
                    primary: ClusterNodeName::parse(primary.as_bytes()),
                    failed: has_flag("fail"),
                    has_address: !has_flag("noaddr"),
                    epoch: epoch.parse().ok()?,
                    votes: is_primary && !slots.is_empty(),
                    slots,
                };
                nodes.insert(name, node);
            }
        }
        Some(SavedClusterView {
            me: me?,
            nodes,
            current_epoch,
            last_vote_epoch,
        })
    }

    pub(super) fn myself(&self) -> &SavedClusterNode {
        &self.nodes[&self.me]
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = (&ClusterNodeName, &SavedClusterNode)> {
        self.nodes.iter().filter(|(_, node)| node.votes)
    }

    pub(super) fn is_voter(&self, name: ClusterNodeName) -> bool {
        self.nodes.get(&name).is_some_and(|node| node.votes)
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
