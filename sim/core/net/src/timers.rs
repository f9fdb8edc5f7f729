//! TCP retransmission timers, and the number of times that a segment is lost.
//!
//! The rules are those of Linux 6.18 as measured with its defaults, which follow RFC 6298
//! (retransmission timeout, doubling). `connection::recovery` retransmits sooner where it can.

use crate::types::TcpTimers;
use rebound_engine::{Duration, Probability};

/// The longest timeout: doubling ends here (Linux `TCP_RTO_MAX`).
const RTO_MAX: Duration = Duration::secs(120);

/// A segment is lost at most this many times in a row.
pub(super) const MAX_LOSSES: u32 = 20;

/// Maps the draw `raw` to a number of consecutive losses: at least `n` with probability pⁿ. Raising
/// p never lowers the result for a given draw.
#[inline]
pub(super) fn consecutive_losses(raw: u64, probability: Probability) -> u32 {
    if raw >= probability.raw() {
        return 0;
    }
    more_losses(raw, probability)
}

#[cold]
fn more_losses(raw: u64, probability: Probability) -> u32 {
    let mut power = probability.raw();
    let mut losses = 0;
    while raw < power && losses < MAX_LOSSES {
        losses += 1;
        power = ((u128::from(power) * u128::from(probability.raw())) >> 64) as u64;
    }
    losses
}

impl TcpTimers {
    /// Returns the retransmission times after the first transmission: R, 2R, 4R, 8R …, where R is
    /// `rto_min` plus one round trip. The gaps are R, R, 2R, 4R, because the first retransmission
    /// is the tail-loss probe, which does not back off (measured on Linux 6.18).
    fn retransmission_times(&self, latency: Duration) -> impl Iterator<Item = Duration> {
        let first = (self.rto_min + latency.times(2)).max(Duration::nanos(1));
        let mut at = first;
        let mut gap = first;
        std::iter::once(first).chain(std::iter::repeat_with(move || {
            at += gap;
            gap = gap.times(2).min(RTO_MAX);
            at
        }))
    }

    /// Returns the time from the first transmission to the `n`th retransmission.
    #[cold]
    pub(super) fn nth_retransmission_time(&self, latency: Duration, n: u32) -> Duration {
        match n.checked_sub(1) {
            None => Duration::ZERO,
            Some(earlier) => self
                .retransmission_times(latency)
                .nth(earlier as usize)
                .expect("retransmissions are endless"),
        }
    }

    /// Returns the first retransmission at or after `elapsed`. Both count from the first
    /// transmission.
    pub fn retransmission_after(&self, latency: Duration, elapsed: Duration) -> Duration {
        self.retransmission_times(latency)
            .find(|at| *at >= elapsed)
            .expect("retransmissions are endless")
    }

    /// Returns the times of the SYN retransmissions after the first SYN, followed by the timeout.
    /// The defaults are 1, 2, 3, 4, 5, 7, 11, 19, 35 and 67 s (Linux 6.18, measured up to 35 s).
    fn syn_retransmissions(&self) -> impl Iterator<Item = Duration> {
        let mut at = Duration::ZERO;
        let linear = self.syn_linear_timeouts + 1;
        (1..=self.syn_linear_timeouts + self.syn_retries + 1).map(move |n| {
            let doublings = n.saturating_sub(linear).min(63);
            at += self.syn_timeout.times(1 << doublings).min(RTO_MAX);
            at
        })
    }

    /// Returns the time from the first SYN to its `n`th retransmission, or `None` if the kernel
    /// gives up first.
    pub(super) fn syn_retransmission(&self, n: u32) -> Option<Duration> {
        match n.checked_sub(1) {
            None => Some(Duration::ZERO),
            Some(_) if n > self.syn_linear_timeouts + self.syn_retries => None,
            Some(earlier) => self.syn_retransmissions().nth(earlier as usize),
        }
    }

    /// Returns the first SYN retransmission at or after `elapsed`, if any. Both count from the
    /// first SYN.
    pub fn syn_retransmission_after(&self, elapsed: Duration) -> Option<Duration> {
        let count = self.syn_linear_timeouts + self.syn_retries;
        self.syn_retransmissions()
            .take(count as usize)
            .find(|at| *at >= elapsed)
    }

    /// Returns the time from the first SYN to the connect timeout: 131 s by default.
    pub(super) fn syn_timed_out(&self) -> Duration {
        self.syn_retransmissions().last().unwrap_or(Duration::ZERO)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn data_is_sent_again_at_r_times_powers_of_two() {
        let timers = TcpTimers::default();
        let latency = Duration::millis(5); // R = 210 ms
        let at = |n| timers.nth_retransmission_time(latency, n).as_nanos() / 1_000_000;
        let measured: Vec<u64> = (0..8).map(at).collect();
        assert_eq!(measured, [0, 210, 420, 840, 1_680, 3_360, 6_720, 13_440]);
    }

    #[test]
    fn a_cut_heals_at_the_next_retransmission() {
        let timers = TcpTimers::default();
        for (lasted, recovered) in [
            (500, 840),
            (1_000, 1_680),
            (2_000, 3_360),
            (5_000, 6_720),
            (10_000, 13_440),
        ] {
            assert_eq!(
                timers.retransmission_after(Duration::millis(5), Duration::millis(lasted)),
                Duration::millis(recovered)
            );
        }
    }

    #[test]
    fn gaps_between_retransmissions_end_at_two_minutes() {
        let timers = TcpTimers::default();
        let latency = Duration::micros(500);
        let gap = timers.nth_retransmission_time(latency, 20)
            - timers.nth_retransmission_time(latency, 19);
        assert_eq!(gap, Duration::secs(120));
    }

    #[test]
    fn syns_are_sent_again_linearly_and_then_doubling() {
        let timers = TcpTimers::default();
        let seconds: Vec<u64> = (1..=10)
            .filter_map(|n| timers.syn_retransmission(n))
            .map(|span| span.as_nanos() / 1_000_000_000)
            .collect();
        assert_eq!(seconds, [1, 2, 3, 4, 5, 7, 11, 19, 35, 67]);
        assert_eq!(timers.syn_retransmission(11), None);
        assert_eq!(timers.syn_timed_out(), Duration::secs(131));
        let before_linear = TcpTimers {
            syn_linear_timeouts: 0,
            ..TcpTimers::default()
        };
        assert_eq!(before_linear.syn_timed_out(), Duration::secs(127));
    }

    proptest! {
        #[test]
        fn raising_the_odds_only_adds_losses(
            raw in any::<u64>(), mut probability in any::<[u32; 2]>()
        ) {
            probability.sort_unstable();
            let [low, high] = probability.map(|parts| Probability::per_million(parts % 1_000_001));
            let (low, high) = (low.min(high), low.max(high));
            prop_assert!(consecutive_losses(raw, low) <= consecutive_losses(raw, high));
        }
    }

    #[test]
    fn losses_in_a_row_have_the_power_of_the_odds() {
        let probability = Probability::per_million(100_000);
        let draws = 1_u64 << 16;
        let mut counts = [0_u64; 4];
        for i in 0..draws {
            counts[consecutive_losses(i << 48, probability).min(3) as usize] += 1;
        }
        assert_eq!(counts, [58_982, 5_898, 590, 66]);
        assert_eq!(consecutive_losses(0, Probability::NEVER), 0);
        assert_eq!(
            consecutive_losses(5, Probability::per_million(1_000_000)),
            MAX_LOSSES
        );
    }
}
