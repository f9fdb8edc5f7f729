//! The pace of a client's ordinary work, which tells its next request from a retry.

use std::ops::Range;

use rebound_engine::{Duration, Time};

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

    /// Returns the median interval by time. The short ones within a burst hardly count.
    pub(super) fn typical(&self) -> Option<Duration> {
        let mut sorted = self.0.clone();
        sorted.sort_unstable();

        let total: u64 = sorted.iter().map(|interval| interval.0).sum();
        let mut elapsed = 0;
        sorted.into_iter().find(|interval| {
            elapsed += interval.0;
            elapsed > total / 2
        })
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

/// The start of each request of a cluster's client, in order, with whether it was for one shard.
pub(super) struct ShardDemand(pub Vec<(Time, bool)>);

impl ShardDemand {
    /// Random keys skip this many of a shard's turns in fewer than one of a thousand pauses.
    const MAX_SKIPPED_TURNS: usize = 8;

    /// Returns whether the client merely had no key of the shard during `pause`, which follows
    /// the failures that began at `failed_at`.
    ///
    /// A library that drops or queues the shard's requests looks similar. But then the client sends
    /// fewer requests than usual, or avoids the shard for longer than its keys explain.
    pub(super) fn is_idle(&self, failed_at: Time, pause: Range<Time>) -> bool {
        let length = pause.end.since(pause.start);
        if length <= MAX_RESEND_DELAY {
            return false;
        }

        let index = |time: Time| self.0.partition_point(|(at, _)| *at < time);
        let during = &self.0[index(pause.start)..index(pause.end)];
        if during.is_empty() || during.iter().any(|(_, is_own)| *is_own) {
            return false;
        }

        let mut intervals = 0;
        let mut usual_ns = 0;
        let mut turns = 0;
        let before = &self.0[..index(failed_at)];
        let after = &self.0[index(pause.end)..];
        for pair in before.windows(2).chain(after.windows(2)) {
            let (last_at, was_own) = pair[0];
            let (next_at, is_own) = pair[1];
            intervals += 1;
            usual_ns += u128::from(next_at.since(last_at).0);
            turns += usize::from(is_own && !was_own);
        }

        // The pause may begin and end between two requests, and its pace may be a tenth lower.
        let sent = during.len() as u128 + 2;
        let keeps_pace = 10 * sent * usual_ns >= 9 * intervals as u128 * u128::from(length.0);
        let is_chance = during.len() * turns <= Self::MAX_SKIPPED_TURNS * intervals;
        intervals >= UsualIntervals::MIN_SAMPLES && keeps_pace && is_chance
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges a pause from 10 s to 16 s. Outside it, every third request is for the shard, and
    /// `step` milliseconds lie between two. Within it, `step_in_pause` do.
    fn is_idle(step: usize, step_in_pause: usize) -> bool {
        let at = |millis| Time::ZERO + Duration::millis(millis);
        let usual = |period: Range<u64>| {
            let requests = period.step_by(step).enumerate();
            requests.map(|(index, millis)| (at(millis), index % 3 == 0))
        };
        let others = (10_000..16_000).step_by(step_in_pause);

        let requests = usual(0..9_000)
            .chain(others.map(|millis| (at(millis), false)))
            .chain(usual(16_000..24_000));
        ShardDemand(requests.collect()).is_idle(at(9_000), at(10_000)..at(16_000))
    }

    #[test]
    fn a_shard_is_idle_only_if_the_keys_explain_its_pause() {
        assert!(is_idle(500, 500));
        assert!(!is_idle(500, 750), "a third of the requests is missing");
        assert!(!is_idle(50, 50), "the shard has missed forty turns");
    }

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
    fn the_typical_interval_is_that_between_bursts() {
        let bursts = usual(&[0, 1, 200, 0, 1, 200]);
        assert_eq!(bursts.typical(), Some(Duration::millis(200)));
        assert_eq!(usual(&[0, 0]).typical(), None);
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
