//! The blocking pops of one application: where each waits, and since when it waits nowhere.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_server::valkey::NodeId;

/// A blocking pop.
#[derive(Copy, Clone, Debug)]
pub(super) struct Pop {
    /// The node that has it waiting, or had it last.
    at: Option<HostId>,
    /// The list's key.
    pub key: u32,
    /// Since when no node has it waiting, as far as is known.
    pub unserved_since: Option<Time>,
    /// Whether more than the way there keeps it from waiting.
    pub troubled: bool,
}

/// Blocking pops without an end.
#[derive(Debug, Default)]
pub(super) struct Pops {
    /// By number.
    open: BTreeMap<u32, Pop>,
    /// Those that began to wait at a node after the last loss there.
    waiting: BTreeSet<(HostId, u32)>,
}

impl Pops {
    pub(super) fn issued(&mut self, number: u32, key: u32, now: Time) {
        let pop = Pop {
            key,
            at: None,
            unserved_since: Some(now),
            troubled: false,
        };
        self.open.insert(number, pop);
    }

    /// A node has a pop waiting. Returns how that stood until now.
    pub(super) fn waits(&mut self, number: u32, node: NodeId) -> Option<Pop> {
        let (before, host) = (self.take(number)?, HostId(node.0.into()));
        let pop = Pop {
            key: before.key,
            at: Some(host),
            unserved_since: None,
            troubled: false,
        };
        self.open.insert(number, pop);
        self.waiting.insert((host, number));
        Some(before)
    }

    /// A pop does not wait where it was sent: it was redirected, postponed or lost.
    pub(super) fn trouble(&mut self, number: u32, now: Time) {
        if let Some(pop) = self.open.get_mut(&number) {
            pop.unserved_since.get_or_insert(now);
            pop.troubled = true;
        }
    }

    /// A connection from a node is gone, or the node is. What waited there may wait no more: it
    /// does not if it is sent again.
    pub(super) fn lost(&mut self, node: HostId, now: Time) {
        while let Some(&(_, number)) = self.waiting.range((node, 0)..=(node, u32::MAX)).next() {
            self.waiting.remove(&(node, number));
            self.trouble(number, now);
        }
    }

    /// Forgets a pop, and returns how it stood.
    pub(super) fn take(&mut self, number: u32) -> Option<Pop> {
        let pop = self.open.remove(&number)?;
        if let Some(host) = pop.at {
            self.waiting.remove(&(host, number));
        }
        Some(pop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_loss_troubles_what_still_waits_at_that_node() {
        let mut pops = Pops::default();
        for number in [0, 1] {
            pops.issued(number, 0, Time(1));
            pops.waits(number, NodeId(0));
        }
        pops.waits(1, NodeId(1));
        pops.lost(HostId(0), Time(2));
        pops.lost(HostId(0), Time(3));
        let unserved = [0, 1].map(|number| pops.take(number).unwrap().unserved_since);
        assert_eq!(unserved, [Some(Time(2)), None]);
    }
}
