//! Tracks how much of its primary's replication stream has reached a real replica, and when.
//!
//! A replica's offset shows only what it has applied. The bytes that the network has delivered tell
//! a replica that has stopped applying them from one that is still waiting for them.

use rebound_engine::{Duration, Time};

/// Of the arrivals within one interval of this length, only the last is kept.
const RESOLUTION: Duration = Duration::millis(100);

/// The deliveries on one replication link.
#[derive(Debug, Default)]
pub(super) struct StreamArrivals {
    /// A lower bound of the replication offset that has been delivered.
    delivered_offset: u64,
    /// The values of `delivered_offset` at the ends of commands, with their times, in ascending
    /// order.
    checkpoints: Vec<(Time, u64)>,
}

impl StreamArrivals {
    /// Adds a segment. `applied` is any offset that the replica has reported on this link before.
    pub(super) fn add(&mut self, now: Time, applied: u64, bytes: usize, ends_command: bool) {
        self.delivered_offset = self.delivered_offset.max(applied) + bytes as u64;
        // A replica cannot apply a command whose rest is still on its way.
        if !ends_command {
            return;
        }
        let interval = |at: Time| at.nanos() / RESOLUTION.as_nanos();
        match self.checkpoints.last_mut() {
            Some(last) if interval(last.0) == interval(now) => *last = (now, self.delivered_offset),
            Some(_) | None => self.checkpoints.push((now, self.delivered_offset)),
        }
    }

    /// Returns a time by which a whole command beyond `offset` had arrived.
    pub(super) fn first_beyond(&self, offset: u64) -> Option<Time> {
        let first = self.checkpoints.iter().find(|(_, end)| *end > offset);
        first.map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_commands_beyond_the_offset_count() {
        let second = |count: u64| Time::ZERO + Duration::secs(count);
        let mut arrivals = StreamArrivals::default();
        arrivals.add(second(1), 100, 30, true);
        arrivals.add(second(2), 100, 50, false);
        assert_eq!(arrivals.first_beyond(100), Some(second(1)));
        assert_eq!(arrivals.first_beyond(130), None);
        arrivals.add(second(3), 130, 20, true);
        assert_eq!(arrivals.first_beyond(130), Some(second(3)));
        assert_eq!(arrivals.first_beyond(200), None);
    }
}
