//! Tracks a client's pending blocking pops, and how long each is not waiting on any server.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_server::valkey::NodeId;

/// An open blocking pop.
#[derive(Copy, Clone, Debug)]
pub(super) struct BlockingPop {
    /// The node on which it is blocked, or was blocked last.
    blocked_on: Option<HostId>,
    /// The time at which that node died, if it has.
    node_died_at: Option<Time>,
    /// The list's key.
    pub key: u32,
    /// The time since which it is known to be blocked on no node.
    pub unserved_since: Option<Time>,
    /// `true` if it was redirected, postponed or lost, and so is not merely in transit.
    pub is_disrupted: bool,
}

/// The open blocking pops of one client.
#[derive(Debug, Default)]
pub(super) struct BlockingPops {
    /// By command number.
    open_pops: BTreeMap<u32, BlockingPop>,
    /// The pops that blocked on a node after that node's last lost connection.
    waiting_pops: BTreeSet<(HostId, u32)>,
}

impl BlockingPops {
    pub(super) fn on_issued(&mut self, number: u32, key: u32, now: Time) {
        let pop = BlockingPop {
            key,
            blocked_on: None,
            node_died_at: None,
            unserved_since: Some(now),
            is_disrupted: false,
        };
        self.open_pops.insert(number, pop);
    }

    /// Records that a pop is blocked on `node`, and returns its previous state.
    pub(super) fn on_blocked(&mut self, number: u32, node: NodeId) -> Option<BlockingPop> {
        let before = self.take(number)?;
        let host = HostId(node.0.into());
        let pop = BlockingPop {
            key: before.key,
            blocked_on: Some(host),
            node_died_at: None,
            unserved_since: None,
            is_disrupted: false,
        };
        self.open_pops.insert(number, pop);
        self.waiting_pops.insert((host, number));
        Some(before)
    }

    /// Records that a pop was redirected, postponed or lost.
    pub(super) fn on_disrupted(&mut self, number: u32, now: Time) {
        if let Some(pop) = self.open_pops.get_mut(&number) {
            pop.unserved_since.get_or_insert(now);
            pop.is_disrupted = true;
        }
    }

    /// Records the loss of `node`, or of a connection to it. Its pops count as unserved until they
    /// block again.
    pub(super) fn on_node_lost(&mut self, node: HostId, now: Time) {
        while let Some(&(_, number)) = self.waiting_pops.range((node, 0)..=(node, u32::MAX)).next()
        {
            self.waiting_pops.remove(&(node, number));
            self.on_disrupted(number, now);
        }
    }

    /// Records the death of `node`.
    pub(super) fn on_node_died(&mut self, node: HostId, now: Time) {
        self.on_node_lost(node, now);
        for pop in self
            .open_pops
            .values_mut()
            .filter(|pop| pop.blocked_on == Some(node))
        {
            pop.node_died_at.get_or_insert(now);
        }
    }

    /// Corrects a pop whose own connection is known to be open, whatever became of the client's
    /// others. If it was issued after `in_transit_since`, it may still be on its way. Returns the
    /// time since which it is blocked on no node.
    pub(super) fn mark_connected(&mut self, number: u32, in_transit_since: Time) -> Option<Time> {
        let pop = self.open_pops.get_mut(&number)?;
        pop.unserved_since = match pop.blocked_on {
            Some(_) => pop.node_died_at,
            None => pop.unserved_since.filter(|since| *since < in_transit_since),
        };
        pop.unserved_since
    }

    /// Removes a pop and returns its state.
    pub(super) fn take(&mut self, number: u32) -> Option<BlockingPop> {
        let pop = self.open_pops.remove(&number)?;
        if let Some(host) = pop.blocked_on {
            self.waiting_pops.remove(&(host, number));
        }
        Some(pop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_loss_troubles_what_still_waits_at_that_node() {
        let mut pops = BlockingPops::default();
        for number in [0, 1] {
            pops.on_issued(number, 0, Time(1));
            pops.on_blocked(number, NodeId(0));
        }
        pops.on_blocked(1, NodeId(1));
        pops.on_node_lost(HostId(0), Time(2));
        pops.on_node_lost(HostId(0), Time(3));
        let unserved = [0, 1].map(|number| pops.take(number).unwrap().unserved_since);
        assert_eq!(unserved, [Some(Time(2)), None]);
    }
}
