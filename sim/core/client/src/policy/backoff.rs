//! Backoff between attempts, with jitter.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::make_fields_optional;
use crate::interface::Context;
use rebound_engine::Duration;

/// The wait before attempt k, counted from zero. Its bound is max(`low`, min(`base` × `factor`^k,
/// `high`)). Without `jitter`, the wait is uniformly random between `low` and that bound. With
/// `jitter`, it is the bound plus a uniformly random part of `jitter`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = make_fields_optional)]
pub struct Backoff {
    /// The shortest wait.
    pub low: Duration,
    /// The longest wait.
    pub high: Duration,
    /// The bound for the first attempt.
    pub base: Duration,
    /// The growth factor. Zero means linear growth by `base` per attempt.
    pub factor: u32,
    /// The largest random addition to the bound; `null` makes the whole wait random.
    #[serde(default)]
    pub jitter: Option<Duration>,
    /// A wait that is drawn longer than this is shortened to it; `null` for no limit.
    #[serde(default)]
    pub cap: Option<Duration>,
    /// With `jitter`, the percentage by which a wait may be shorter or longer than its bound. It no
    /// longer applies once the growth has passed `high`. More than 100 counts as 100.
    #[serde(default)]
    pub spread: u32,
    /// The resolution of the library's timer. A wait is rounded up to a multiple of it; `null` for
    /// exact waits.
    #[serde(default)]
    pub tick: Option<Duration>,
}

impl Backoff {
    /// No wait.
    pub(crate) const NONE: Backoff = Backoff {
        low: Duration::ZERO,
        high: Duration::ZERO,
        base: Duration::ZERO,
        factor: 1,
        jitter: None,
        cap: None,
        spread: 0,
        tick: None,
    };

    /// The bounce guard's backoff, with TiKV's numbers: min(500, 2·2^k) ms with jitter
    /// (tikv/client-go b75f6ef, config/retry/config.go:127-128).
    pub const GUARD: Backoff = Backoff {
        low: Duration::millis(1),
        high: Duration::millis(500),
        base: Duration::millis(2),
        factor: 2,
        ..Backoff::NONE
    };

    /// Returns a backoff that always waits for `wait`.
    pub(crate) const fn constant(wait: Duration) -> Backoff {
        Backoff {
            low: wait,
            high: wait,
            base: wait,
            ..Backoff::NONE
        }
    }

    /// Returns a backoff that grows by exactly `step` up to `high`.
    pub(crate) const fn linear(step: Duration, high: Duration) -> Backoff {
        Backoff {
            factor: 0,
            jitter: Some(Duration::ZERO),
            ..Backoff::exponential(step, high)
        }
    }

    /// Returns a backoff with full jitter, whose bound doubles from `base` up to `high`.
    pub(crate) const fn exponential(base: Duration, high: Duration) -> Backoff {
        Backoff {
            high,
            base,
            factor: 2,
            ..Backoff::NONE
        }
    }

    /// Returns a backoff with full jitter whose bound doubles from `base`, and whose draws are cut
    /// to `cap`. Unlike those of [`exponential`](Self::exponential), late waits are nearly all `cap`.
    pub(crate) const fn capped(base: Duration, cap: Duration) -> Backoff {
        Backoff {
            cap: Some(cap),
            ..Backoff::exponential(base, Duration::secs(60))
        }
    }

    /// Returns the bound for attempt `k`, before jitter.
    #[inline]
    fn bound_for_attempt(&self, k: u32) -> Duration {
        if self.high <= self.low {
            return self.low;
        }
        self.low.max(self.high.min(self.grown_base(k)))
    }

    /// Returns `base` as it has grown by attempt `k`.
    #[inline]
    fn grown_base(&self, k: u32) -> Duration {
        self.base.times(match self.factor {
            0 => u64::from(k) + 1,
            factor => u64::from(factor).saturating_pow(k),
        })
    }

    /// Returns the shortest and the longest wait before attempt `k`.
    #[inline]
    pub fn bounds(&self, k: u32) -> (Duration, Duration) {
        let (shortest, longest) = self.draw_range(k);
        (
            self.apply_cap_and_tick(shortest),
            self.apply_cap_and_tick(longest),
        )
    }

    /// Applies `cap` and `tick` to a drawn wait.
    #[inline]
    fn apply_cap_and_tick(&self, wait: Duration) -> Duration {
        let wait = self.cap.map_or(wait, |cap| wait.min(cap));
        let rounded = (self.tick).and_then(|tick| wait.0.checked_next_multiple_of(tick.0));
        rounded.map_or(wait, Duration)
    }

    /// Returns the range from which the wait before attempt `k` is drawn.
    #[inline]
    fn draw_range(&self, k: u32) -> (Duration, Duration) {
        let grown = self.bound_for_attempt(k);
        match self.jitter {
            None => (self.low, grown),
            Some(jitter) if self.spread == 0 || self.grown_base(k) > self.high => {
                (grown, grown + jitter)
            }
            Some(jitter) => {
                let spread = Duration(grown.0 / 100 * u64::from(self.spread.min(100)));
                (Duration(grown.0 - spread.0), grown + spread + jitter)
            }
        }
    }

    /// Returns the wait before attempt `k`. Makes a random choice named `topic` only if the bounds
    /// differ.
    #[inline]
    pub fn wait(&self, k: u32, topic: &'static str, ctx: &mut Context<'_>) -> Duration {
        let (shortest, longest) = self.draw_range(k);
        if shortest == longest {
            return self.apply_cap_and_tick(shortest);
        }
        self.apply_cap_and_tick((ctx.chooser).between(ctx.policy_stream, topic, shortest, longest))
    }
}

impl Default for Backoff {
    fn default() -> Self {
        Backoff::NONE
    }
}
