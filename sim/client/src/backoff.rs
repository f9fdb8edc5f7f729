//! How long a client waits before it tries again.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::interface::Context;
use super::policy::only_changes;
use rebound_engine::Duration;

/// How long to wait before attempt k (from zero). The wait grows to
/// max(`low`, min(`base` × `factor`^k, `high`)). Without `jitter` it is drawn uniformly from `low` to
/// that; with it, it is exactly that and a uniform part of `jitter`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = only_changes)]
pub struct Backoff {
    /// The shortest wait.
    pub low: Duration,
    /// The longest wait.
    pub high: Duration,
    /// What grows.
    pub base: Duration,
    /// By how much: with zero the wait grows by `base` each time.
    pub factor: u32,
    /// What is added by chance to a wait that grows exactly; `null` for a wait that is drawn as a
    /// whole.
    #[serde(default)]
    pub jitter: Option<Duration>,
}

impl Backoff {
    /// No wait.
    pub const NONE: Backoff = Backoff {
        low: Duration::ZERO,
        high: Duration::ZERO,
        base: Duration::ZERO,
        factor: 1,
        jitter: None,
    };

    /// That of a client which waits before it goes back: TiKV's numbers, min(500, 2·2^k) ms with
    /// jitter (tikv/client-go b75f6ef, config/retry/config.go:127-128).
    pub const GUARD: Backoff = Backoff {
        low: Duration::millis(1),
        high: Duration::millis(500),
        base: Duration::millis(2),
        factor: 2,
        jitter: None,
    };

    /// Always the same wait.
    pub(crate) const fn constant(wait: Duration) -> Backoff {
        Backoff {
            low: wait,
            high: wait,
            base: wait,
            factor: 1,
            jitter: None,
        }
    }

    /// Doubles from nothing to `base`, `base` × 2 and so on, at most `high`.
    pub(super) const fn exponential(base: Duration, high: Duration) -> Backoff {
        Backoff {
            low: Duration::ZERO,
            high,
            base,
            factor: 2,
            jitter: None,
        }
    }

    /// What the wait before attempt `k` has grown to.
    #[inline]
    fn grown(&self, k: u32) -> Duration {
        if self.high <= self.low {
            return self.low;
        }
        let grown = self.base.times(match self.factor {
            0 => u64::from(k) + 1,
            factor => u64::from(factor).saturating_pow(k),
        });
        self.low.max(self.high.min(grown))
    }

    /// The shortest and the longest wait before attempt `k`.
    #[inline]
    pub fn bounds(&self, k: u32) -> (Duration, Duration) {
        let grown = self.grown(k);
        match self.jitter {
            None => (self.low, grown),
            Some(jitter) => (grown, grown + jitter),
        }
    }

    /// How long to wait before attempt `k` at what `topic` says. It asks for chance only where there
    /// is a choice.
    #[inline]
    pub fn wait(&self, k: u32, topic: &'static str, ctx: &mut Context<'_>) -> Duration {
        let (shortest, longest) = self.bounds(k);
        if shortest == longest {
            return shortest;
        }
        (ctx.chooser).between(ctx.policy_stream, topic, shortest, longest)
    }
}

impl Default for Backoff {
    fn default() -> Self {
        Backoff::NONE
    }
}
