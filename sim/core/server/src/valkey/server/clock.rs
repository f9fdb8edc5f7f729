//! Simulated host clocks: timeouts that are measured in whole seconds, and timers that fire late.

use rebound_engine::{Duration, Time};

/// A host's clock, as a process observes it. By default its seconds are aligned with the run, and
/// timers fire on time.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct HostClock {
    /// The fraction of a `time()` second that has passed at time zero.
    pub ahead: Duration,
    /// The lateness of each `serverCron`. The next run is due one period after the last one
    /// started, and then waits for the event loop to wake (`processTimeEvents`, 8.0.1, ae.c).
    pub late: Duration,
}

impl HostClock {
    /// Returns the elapsed time as a difference of `time()` values, which is off by up to a second.
    pub(super) fn elapsed_whole_seconds(self, since: Time, now: Time) -> Duration {
        const SECOND: u64 = 1_000_000_000;
        let second = |at: Time| (at + self.ahead).0 / SECOND;
        Duration::secs(second(now) - second(since))
    }

    /// Returns whether more than `timeout` has passed. This compares whole seconds with `>`, as
    /// `replicationCron` does throughout (8.0.1, replication.c:4505–4598).
    pub(super) fn longer_than(self, timeout: Duration, since: Time, now: Time) -> bool {
        const SECOND: u64 = 1_000_000_000;
        self.elapsed_whole_seconds(since, now).0 / SECOND > timeout.0 / SECOND
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_expires_up_to_a_second_early_or_late() {
        let ms = |n| Time(Duration::millis(n).0);
        let two = Duration::secs(2);
        let over = |ahead, since, now| {
            let clock = HostClock {
                ahead: Duration::millis(ahead),
                ..HostClock::default()
            };
            clock.longer_than(two, ms(since), ms(now))
        };
        // Measured from the start of a second, and from its end.
        assert!(!over(0, 1_000, 3_999) && over(0, 1_000, 4_000));
        assert!(!over(0, 1_999, 3_999) && over(0, 1_999, 4_000));
        // Real servers were seen to drop a link 2,913 ms after the last write.
        assert!(!over(90, 1_000, 3_909) && over(90, 1_000, 3_910));
    }
}
