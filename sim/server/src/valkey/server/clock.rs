//! What a process makes of the time: whole seconds of its machine's clock, and timers that come
//! late.

use rebound_engine::{Duration, Time};

/// A machine's clock, as far as a process notices it. By default its seconds begin when the run
/// does, and no timer is late.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Clock {
    /// How much of a second of `time()` has passed when the run begins: less than a second.
    pub ahead: Duration,
    /// How much later than its period each `serverCron` comes: the next one is due a period after
    /// the last began, and waits for the loop to wake (`processTimeEvents`, 8.0.1, ae.c).
    pub late: Duration,
}

impl Clock {
    /// How much has passed, in whole seconds, as a difference of `time()` gives it: anything up to
    /// a second more or less than the truth.
    pub(super) fn seconds(self, since: Time, now: Time) -> Duration {
        const SECOND: u64 = 1_000_000_000;
        let second = |at: Time| (at + self.ahead).0 / SECOND;
        Duration::secs(second(now) - second(since))
    }

    /// Whether more than `timeout` has passed: whole seconds compared with `>`, as everywhere in
    /// `replicationCron` (8.0.1, replication.c:4505–4598).
    pub(super) fn longer_than(self, timeout: Duration, since: Time, now: Time) -> bool {
        const SECOND: u64 = 1_000_000_000;
        self.seconds(since, now).0 / SECOND > timeout.0 / SECOND
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_out_ends_up_to_a_second_early_or_late() {
        let ms = |n| Time(Duration::millis(n).0);
        let two = Duration::secs(2);
        let over = |ahead, since, now| {
            let clock = Clock {
                ahead: Duration::millis(ahead),
                ..Clock::default()
            };
            clock.longer_than(two, ms(since), ms(now))
        };
        // From the beginning of a second, or from its end.
        assert!(!over(0, 1_000, 3_999) && over(0, 1_000, 4_000));
        assert!(!over(0, 1_999, 3_999) && over(0, 1_999, 4_000));
        // Real servers were seen to drop a link 2,913 ms after the last write.
        assert!(!over(90, 1_000, 3_909) && over(90, 1_000, 3_910));
    }
}
