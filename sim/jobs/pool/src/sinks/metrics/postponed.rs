//! Measures how many commands servers postpone in a run, as in a client pause, and for how long.

use super::series::TimeSeriesAccumulator;
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_sim::valkey::NodeId;

/// A command that is currently postponed.
#[derive(Copy, Clone, Debug)]
struct PostponedCommand {
    node: NodeId,
    peer: HostId,
    since: Time,
}

/// The postponed commands of a run.
#[derive(Debug, Default)]
pub(super) struct PostponedCommandTracker {
    commands: Vec<PostponedCommand>,
    count: u64,
    longest: Duration,
}

impl PostponedCommandTracker {
    /// Records that `node` postponed a command of `peer`.
    pub(super) fn on_postponed(&mut self, node: NodeId, peer: HostId, now: Time) {
        self.count += 1;
        let since = now;
        self.commands.push(PostponedCommand { node, peer, since });
    }

    /// Ends all postponements at `node`, because it re-executes the commands or its process ended.
    /// A command that is postponed again counts again.
    pub(super) fn on_released(
        &mut self,
        node: NodeId,
        now: Time,
        series: &mut TimeSeriesAccumulator,
    ) {
        self.end(now, series, |held| held.node == node);
    }

    /// Ends the postponements on a connection that closed.
    pub(super) fn on_connection_closed(
        &mut self,
        at: (NodeId, HostId),
        now: Time,
        series: &mut TimeSeriesAccumulator,
    ) {
        self.end(now, series, |held| (held.node, held.peer) == at);
    }

    fn end(
        &mut self,
        now: Time,
        series: &mut TimeSeriesAccumulator,
        ends: impl Fn(&PostponedCommand) -> bool,
    ) {
        for held in self.commands.extract_if(.., |held| ends(held)) {
            self.longest = self.longest.max(now.since(held.since));
            series.on_postponed(held.since, now);
        }
    }

    /// Ends the remaining postponements at `end`. Returns their total number and the longest
    /// duration.
    pub(super) fn finish(
        mut self,
        end: Time,
        series: &mut TimeSeriesAccumulator,
    ) -> (u64, Duration) {
        self.end(end, series, |_| true);
        (self.count, self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: NodeId = NodeId(0);
    const B: NodeId = NodeId(1);

    #[test]
    fn a_node_releases_what_it_holds_and_nothing_else() {
        let mut postponed = PostponedCommandTracker::default();
        postponed.on_postponed(A, HostId(7), Time(10));
        postponed.on_postponed(B, HostId(8), Time(10));
        postponed.on_released(A, Time(30), &mut TimeSeriesAccumulator::default());
        let finished = postponed.finish(Time(25), &mut TimeSeriesAccumulator::default());
        assert_eq!(finished, (2, Duration(20)));
    }

    #[test]
    fn an_unreleased_command_counts_until_the_end() {
        let mut postponed = PostponedCommandTracker::default();
        postponed.on_postponed(A, HostId(7), Time(10));
        postponed.on_postponed(A, HostId(8), Time(20));
        postponed.on_connection_closed(
            (A, HostId(7)),
            Time(15),
            &mut TimeSeriesAccumulator::default(),
        );
        let finished = postponed.finish(Time(100), &mut TimeSeriesAccumulator::default());
        assert_eq!(finished, (2, Duration(80)));
    }
}
