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
        self.0.len() >= Self::MIN_SAMPLES && self.0.iter().all(|it| interval.0 < it.0 / 4 * 3)
    }

    /// Returns whether the client spends most of its time in pauses of this length, within a tenth.
    /// A short pause proves nothing, because a library's backoff can have the same length.
    pub(super) fn is_period(&self, pause: Duration) -> bool {
        let all = self.0.iter().map(|it| it.0);
        let alike = all.clone().filter(|it| it.abs_diff(pause.0) <= it / 10);
        pause > MAX_RESEND_DELAY && 2 * alike.sum::<u64>() > all.sum()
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
    fn only_a_long_and_dominant_pause_is_a_period() {
        assert!(usual(&[1, 1, 12_000]).is_period(Duration::secs(12)));
        assert!(!usual(&[12_000]).is_period(Duration::secs(24)));
        assert!(!usual(&[3_000, 2_000, 2_000]).is_period(Duration::secs(3)));
        assert!(!usual(&[1_000; 9]).is_period(Duration::secs(1)));
        assert!(!usual(&[]).is_period(Duration::secs(12)));
    }
}
