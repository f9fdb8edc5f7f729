//! The duration of hand-overs: the part of a `FAILOVER` in which the old primary has demoted itself
//! and does not know yet whether the target has taken over.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{FailoverState, NodeId};

/// The hand-overs of a run.
#[derive(Debug, Default)]
pub(super) struct FailoverHandOverTimer {
    /// The hand-overs in progress, with their start times.
    open_hand_overs: Vec<(NodeId, Time)>,
    longest: Duration,
}

impl FailoverHandOverTimer {
    /// Records a change of a node's failover state.
    pub(super) fn state(&mut self, node: NodeId, state: FailoverState, now: Time) {
        match state {
            FailoverState::InProgress => self.open_hand_overs.push((node, now)),
            FailoverState::NoFailover | FailoverState::WaitForSync => self.end_at_node(node, now),
        }
    }

    /// Ends the hand-over of `node`, if it has one.
    pub(super) fn end_at_node(&mut self, node: NodeId, now: Time) {
        for (_, since) in self
            .open_hand_overs
            .extract_if(.., |(owner, _)| *owner == node)
        {
            self.longest = self.longest.max(now.since(since));
        }
    }

    /// Ends all hand-overs at `end` and returns the longest duration.
    pub(super) fn finish(self, end: Time) -> Duration {
        let open = self
            .open_hand_overs
            .iter()
            .map(|(_, since)| end.since(*since));
        open.fold(self.longest, Duration::max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_hand_over_counts_including_an_unfinished_one() {
        let at = |ms| Time::ZERO + Duration::millis(ms);
        let mut hand_overs = FailoverHandOverTimer::default();
        hand_overs.state(NodeId(0), FailoverState::WaitForSync, at(0));
        hand_overs.state(NodeId(0), FailoverState::InProgress, at(10));
        hand_overs.state(NodeId(0), FailoverState::NoFailover, at(13));
        hand_overs.state(NodeId(1), FailoverState::InProgress, at(20));
        hand_overs.end_at_node(NodeId(1), at(21));
        hand_overs.state(NodeId(2), FailoverState::InProgress, at(30));
        assert_eq!(hand_overs.finish(at(35)), Duration::millis(5));
    }
}
