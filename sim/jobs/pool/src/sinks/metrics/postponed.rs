//! Measures how many commands servers postpone in a run, as in a client pause, and for how long.

use super::series::SeriesBins;
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_sim::valkey::NodeId;

/// A command that is currently postponed.
#[derive(Copy, Clone, Debug)]
pub(super) struct PostponedCommand {
    pub node: NodeId,
    pub peer: HostId,
    since: Time,
}

/// The postponed commands of a run.
#[derive(Debug, Default)]
pub(super) struct PostponedCommandTracker {
    commands: Vec<PostponedCommand>,
    pub count: u64,
    pub longest: Duration,
    /// The time for which the commands that have ended were postponed.
    pub bins: SeriesBins,
}

impl PostponedCommandTracker {
    /// Records that `node` postponed a command of `peer`.
    pub(super) fn on_postponed(&mut self, node: NodeId, peer: HostId, now: Time) {
        self.count += 1;
        let since = now;
        self.commands.push(PostponedCommand { node, peer, since });
    }

    /// Ends the postponement of each command for which `ends` holds.
    pub(super) fn end(&mut self, now: Time, ends: impl Fn(&PostponedCommand) -> bool) {
        for held in self.commands.extract_if(.., |held| ends(held)) {
            self.longest = self.longest.max(now.since(held.since));
            self.bins.spread(held.since, now);
        }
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
        postponed.end(Time(30), |held| held.node == A);
        postponed.end(Time(25), |_| true);
        assert_eq!((postponed.count, postponed.longest), (2, Duration(20)));
    }

    #[test]
    fn an_unreleased_command_counts_until_the_end() {
        let mut postponed = PostponedCommandTracker::default();
        postponed.on_postponed(A, HostId(7), Time(10));
        postponed.on_postponed(A, HostId(8), Time(20));
        postponed.end(Time(15), |held| held.peer == HostId(7));
        postponed.end(Time(100), |_| true);
        assert_eq!((postponed.count, postponed.longest), (2, Duration(80)));
    }
}
