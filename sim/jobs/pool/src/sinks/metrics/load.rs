//! Measures server load in a run: a node's peak request rate, and the burst of requests after
//! postponed commands are released, as when a client pause ends.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::NodeId;

/// The window in which requests are counted.
pub(super) const INTERVAL: Duration = Duration::millis(10);

/// The peak request counts of a run.
#[derive(Debug, Default)]
pub(super) struct PeakLoadTally {
    /// For each node, the window of its latest request and the number of requests in it.
    latest: Vec<(u64, u64)>,
    /// The most requests that one node received in one window.
    pub busiest: u64,
    /// The end of the window after the latest release, and the number of requests in it.
    release: Option<(Time, u64)>,
    /// The most requests that all nodes together received in the window after a release.
    pub rush: u64,
}

impl PeakLoadTally {
    /// Counts a client request that reached `node`.
    pub(super) fn request(&mut self, node: NodeId, now: Time) {
        let index = usize::from(node.0);
        if index >= self.latest.len() {
            self.latest.resize(index + 1, (0, 0));
        }
        let interval = now.nanos() / INTERVAL.as_nanos();
        let (latest, count) = &mut self.latest[index];
        if *latest != interval {
            (*latest, *count) = (interval, 0);
        }
        *count += 1;
        self.busiest = self.busiest.max(*count);
        if let Some((until, count)) = &mut self.release
            && now < *until
        {
            *count += 1;
            self.rush = self.rush.max(*count);
        }
    }

    /// Opens a window after postponed commands were released.
    pub(super) fn on_commands_released(&mut self, now: Time) {
        self.release = Some((now + INTERVAL, 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_counted_by_node_and_interval() {
        let mut load = PeakLoadTally::default();
        let at = |ms| Time::ZERO + Duration::millis(ms);
        for ms in [0, 1, 9, 10, 19] {
            load.request(NodeId(1), at(ms));
        }
        load.request(NodeId(0), at(9));
        assert_eq!((load.busiest, load.rush), (3, 0));
    }

    #[test]
    fn a_rush_follows_a_release() {
        let mut load = PeakLoadTally::default();
        let at = |ms| Time::ZERO + Duration::millis(ms);
        load.request(NodeId(0), at(100));
        load.on_commands_released(at(105));
        load.request(NodeId(0), at(105));
        load.request(NodeId(1), at(114));
        load.request(NodeId(1), at(115));
        assert_eq!(load.rush, 2);
    }
}
