//! The replies with which nodes have refused to serve a host, whether or not an application saw them.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_server::valkey::{ErrorKind, NodeId};

/// An error with which a node would have answered any client.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    pub(crate) at: Time,
    pub(crate) by: NodeId,
    /// The host that was refused.
    pub(crate) peer: HostId,
    pub(crate) error: ErrorKind,
}

/// The denials of a run, each list in order of time.
#[derive(Default)]
pub(crate) struct DenialHistory {
    by_peer: BTreeMap<HostId, Vec<Denial>>,
    /// Those of a node that was handing over to the one that refused it.
    of_hand_overs: Vec<Denial>,
}

impl DenialHistory {
    pub(super) fn add(&mut self, denial: Denial, is_of_hand_over: bool) {
        self.by_peer.entry(denial.peer).or_default().push(denial);
        if is_of_hand_over {
            self.of_hand_overs.push(denial);
        }
    }

    pub(crate) fn last_of(&self, peer: HostId, period: &Range<Time>) -> Option<Denial> {
        last_within(self.by_peer.get(&peer)?, period)
    }

    pub(crate) fn last_of_hand_over(&self, period: &Range<Time>) -> Option<Denial> {
        last_within(&self.of_hand_overs, period)
    }
}

fn last_within(denials: &[Denial], period: &Range<Time>) -> Option<Denial> {
    let earlier = &denials[..denials.partition_point(|denial| denial.at <= period.end)];
    let last = *earlier.last()?;
    (period.start <= last.at).then_some(last)
}
