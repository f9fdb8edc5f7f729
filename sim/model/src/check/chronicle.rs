//! What nodes became in a run, in order: few records, from which the cause of what was found at its
//! end is told.

use super::primaries::Standing;
use crate::trace::Event;
use rebound_engine::{Time, memory};
use rebound_server::valkey::{ClusterEvent, FailoverEnd, NodeId, Note as NodeNote};

/// What a node became.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Became {
    /// A primary; a process that starts as one, too.
    Primary,
    /// A replica.
    Replica,
    /// One that hands over by FORCE to a target that lacks something.
    Forced,
    /// Its process died, or its machine went down.
    Dead,
}

/// A node became something.
#[derive(Copy, Clone, Debug)]
pub(super) struct Moment {
    pub(super) at: Time,
    pub(super) node: NodeId,
    pub(super) became: Became,
}

/// All such moments of a run, and what decided who serves in its cluster.
#[derive(Default)]
pub(super) struct Chronicle {
    moments: Vec<Moment>,
    elections: Vec<(Time, NodeId, ClusterEvent)>,
}

impl Chronicle {
    /// Takes note of a record that is about nodes.
    pub(super) fn observe(&mut self, at: Time, event: &Event) {
        let (node, became) = if let Some((node, standing)) = Standing::after(event) {
            let became = match standing {
                Standing::Primary => Became::Primary,
                Standing::Replica => Became::Replica,
                Standing::Gone => Became::Dead,
            };
            (node, became)
        } else if let Event::Node(node, NodeNote::Failover { how, .. }) = *event
            && how == FailoverEnd::Forced
        {
            (node, Became::Forced)
        } else {
            if let Event::Node(node, NodeNote::Cluster(what)) = *event
                && decides_who_serves(node, what)
            {
                self.elections.push((at, node, what));
            }
            return;
        };
        // A node says what it is whenever its link changes, too.
        if self.of(node).next_back().map(|last| last.became) != Some(became) {
            self.moments.push(Moment { at, node, became });
        }
    }

    /// What a node became, in order.
    pub(super) fn of(&self, node: NodeId) -> impl DoubleEndedIterator<Item = &Moment> {
        self.moments
            .iter()
            .filter(move |moment| moment.node == node)
    }

    /// What nodes became between these times. What a process starts as is no change.
    pub(super) fn changes(&self, since: Time, until: Time) -> impl Iterator<Item = &Moment> {
        let all = self.moments.iter();
        all.filter(move |moment| since < moment.at && moment.at <= until)
    }

    /// Whether a node was a primary until this time.
    pub(super) fn was_primary_before(&self, node: NodeId, at: Time) -> bool {
        let before = self.of(node).take_while(|moment| moment.at < at);
        let last = before.last();
        last.is_some_and(|last| last.became == Became::Primary)
    }

    /// Who ceased to be a primary at this time.
    pub(super) fn resigned(&self, at: Time) -> Option<&Moment> {
        self.moments.iter().find(|moment| {
            moment.at == at
                && matches!(moment.became, Became::Replica | Became::Dead)
                && self.was_primary_before(moment.node, at)
        })
    }

    /// Who became a primary at this time.
    pub(super) fn promoted(&self, at: Time) -> Option<&Moment> {
        let mut all = self.moments.iter();
        all.find(|moment| moment.at == at && moment.became == Became::Primary)
    }

    /// Whether a node was a primary from the one time to the other.
    pub(super) fn was_primary(&self, node: NodeId, since: Time, until: Time) -> bool {
        let mut last = None;
        for moment in self.of(node).take_while(|moment| moment.at < until) {
            if moment.at > since && moment.became != Became::Primary {
                return false;
            }
            last = Some(moment);
        }
        last.is_some_and(|last| last.at <= since && last.became == Became::Primary)
    }

    /// What happened in elections between these times, in order, and to which node.
    pub(super) fn elections(
        &self,
        since: Time,
        until: Time,
    ) -> impl Iterator<Item = &(Time, NodeId, ClusterEvent)> {
        let within = move |(at, _, _): &&(Time, NodeId, ClusterEvent)| since <= *at && *at <= until;
        self.elections.iter().filter(within)
    }

    /// How many nodes have voted for this one in an epoch.
    pub(super) fn votes(&self, to: NodeId, epoch: u64) -> usize {
        let vote = ClusterEvent::Voted { to, epoch };
        let votes = self.elections.iter().filter(|(_, _, what)| *what == vote);
        votes.count()
    }

    /// The last epoch before this one in which anybody has voted for the node.
    pub(super) fn last_voted(&self, node: NodeId, before: u64) -> Option<u64> {
        let epochs = self.elections.iter().filter_map(|(_, _, what)| {
            let ClusterEvent::Voted { to, epoch } = *what else {
                return None;
            };
            (to == node && epoch < before).then_some(epoch)
        });
        epochs.max()
    }

    pub(super) fn reset(&mut self) {
        self.moments.clear();
        self.elections.clear();
    }

    /// Bytes that it takes.
    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<Moment>(self.moments.len())
            + memory::of_list::<(Time, NodeId, ClusterEvent)>(self.elections.len())
    }
}

/// Whether it is about an election, or a node that takes slots.
fn decides_who_serves(node: NodeId, what: ClusterEvent) -> bool {
    match what {
        ClusterEvent::Failed { .. }
        | ClusterEvent::CannotFailOver { .. }
        | ClusterEvent::ElectionPlanned { .. }
        | ClusterEvent::ElectionMoved { .. }
        | ClusterEvent::ElectionReset { .. }
        | ClusterEvent::ElectionStarted { .. }
        | ClusterEvent::ElectionWon { .. }
        | ClusterEvent::Voted { .. }
        | ClusterEvent::VoteRefused { .. } => true,
        ClusterEvent::SlotsMoved { to, .. } => to == node,
        ClusterEvent::PossiblyFailing { .. }
        | ClusterEvent::Reachable { .. }
        | ClusterEvent::State { .. }
        | ClusterEvent::ManualFailoverStarted { .. }
        | ClusterEvent::ManualFailoverEnded { .. }
        | ClusterEvent::EpochTaken { .. }
        | ClusterEvent::ShardJoined { .. }
        | ClusterEvent::NodeMet { .. }
        | ClusterEvent::NodeForgotten { .. }
        | ClusterEvent::SlotMigration { .. } => false,
    }
}
