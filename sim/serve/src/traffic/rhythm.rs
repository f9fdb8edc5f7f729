//! The pace of a client's ordinary work, which tells its next request from a retry.

use rebound_engine::Duration;

use super::resends::MAX_RESEND_DELAY;

/// The intervals between a client's requests while nothing failed.
#[derive(Default)]
pub(super) struct UsualIntervals(pub Vec<Duration>);

impl UsualIntervals {
    /// Fewer intervals do not show how short an ordinary one can be.
    const MIN_SAMPLES: usize = 5;

    /// Returns whether a request after `interval` is clearly too early to be the next one.
    pub(super) fn is_early(&self, interval: Duration) -> bool {
        self.0.len() >= Self::MIN_SAMPLES && self.0.iter().all(|usual| interval.0 < usual.0 / 4 * 3)
    }

    /// Returns whether the client spends most of its time in pauses of this length, within a tenth.
    pub(super) fn is_pace(&self, pause: Duration) -> bool {
        let all = self.0.iter().map(|interval| interval.0);
        let alike = all
            .clone()
            .filter(|nanos| nanos.abs_diff(pause.0) <= nanos / 10);
        2 * alike.sum::<u64>() > all.sum()
    }

    /// Returns whether a request after `pause` is certainly the next one. A short pause proves
    /// nothing, because a library's backoff can have the same length.
    pub(super) fn is_period(&self, pause: Duration) -> bool {
        pause > MAX_RESEND_DELAY && self.is_pace(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usual(millis: &[u64]) -> UsualIntervals {
        UsualIntervals(millis.iter().copied().map(Duration::millis).collect())
    }

    #[test]
    fn a_request_is_early_only_if_enough_intervals_are_all_longer() {
        assert!(usual(&[100; 5]).is_early(Duration::millis(11)));
        assert!(!usual(&[100; 5]).is_early(Duration::millis(90)));
        assert!(!usual(&[100; 4]).is_early(Duration::millis(11)));
        assert!(!usual(&[100, 100, 10, 100, 100]).is_early(Duration::millis(11)));
    }

    #[test]
    fn a_short_pause_can_be_the_clients_pace() {
        assert!(usual(&[503; 9]).is_pace(Duration::millis(500)));
        assert!(!usual(&[503; 9]).is_pace(Duration::secs(1)));
    }

    #[test]
    fn only_a_long_and_dominant_pause_is_a_period() {
        assert!(usual(&[1, 1, 12_000]).is_period(Duration::secs(12)));
        assert!(!usual(&[12_000]).is_period(Duration::secs(24)));
        assert!(!usual(&[3_000, 2_000, 2_000]).is_period(Duration::secs(3)));
        assert!(!usual(&[1_000; 9]).is_period(Duration::secs(1)));
        assert!(!usual(&[]).is_period(Duration::secs(12)));
    }
}
