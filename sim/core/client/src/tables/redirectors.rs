//! Tracks the nodes that have redirected each command, for node IDs beyond its 64-bit set.

use std::collections::BTreeSet;

use rebound_server::valkey::NodeId;

/// Pairs of a command's index in the in-flight table and a node with an ID of 64 or more.
///
/// Each method also takes the command's bit set, which holds the lower IDs.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct RedirectingNodesSpillSet(BTreeSet<(u32, NodeId)>);

impl RedirectingNodesSpillSet {
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Removes the entries of an earlier command at this index.
    #[inline]
    pub(crate) fn forget(&mut self, command: u32) {
        if !self.0.is_empty() {
            self.0.retain(|(other, _)| *other != command);
        }
    }

    #[inline]
    pub(crate) fn insert(&mut self, command: u32, bits: &mut u64, node: NodeId) {
        if node.0 < 64 {
            *bits |= 1 << node.0;
        } else {
            self.0.insert((command, node));
        }
    }

    #[inline]
    pub(crate) fn contains(&self, command: u32, bits: u64, node: NodeId) -> bool {
        if node.0 < 64 {
            bits >> node.0 & 1 == 1
        } else {
            self.0.contains(&(command, node))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_and_commands_are_told_apart() {
        let (mut overflow, mut bits) = (RedirectingNodesSpillSet::default(), 0);
        overflow.insert(7, &mut bits, NodeId(1));
        overflow.insert(7, &mut bits, NodeId(66));
        let found = [1, 2, 65, 66].map(|node| overflow.contains(7, bits, NodeId(node)));
        assert_eq!(found, [true, false, false, true]);
        assert!(!overflow.contains(8, 0, NodeId(66)));
        overflow.forget(7);
        assert!(!overflow.contains(7, 0, NodeId(66)));
    }
}
