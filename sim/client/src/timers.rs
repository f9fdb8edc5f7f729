//! When to be woken. A wake-up that was asked for cannot be called back, so a client asks only
//! for one that is earlier than all it has asked for: what is pending is a short stack.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hash::{Hash, Hasher};

use rebound_engine::Time;

/// When which worker issues next.
#[derive(Clone, Debug)]
pub(super) struct Thinking(BinaryHeap<Reverse<(Time, u16)>>);

impl Default for Thinking {
    fn default() -> Self {
        Thinking(BinaryHeap::with_capacity(1))
    }
}

impl Hash for Thinking {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.as_slice().hash(state);
    }
}

impl Thinking {
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    #[inline]
    pub(super) fn push(&mut self, at: Time, worker: u16) {
        self.0.push(Reverse((at, worker)));
    }

    #[inline(always)]
    pub(super) fn prefetch(&self) {
        rebound_engine::prefetch::first(self.0.as_slice(), 1);
    }

    /// When the first of them issues.
    #[inline]
    pub(super) fn next(&self) -> Time {
        self.0.peek().map_or(Time::NEVER, |Reverse((at, _))| *at)
    }

    /// The first of them, if it issues by now, and when it was to.
    #[inline]
    pub(super) fn pop_due(&mut self, now: Time) -> Option<(Time, u16)> {
        if self.next() > now {
            return None;
        }
        self.0.pop().map(|Reverse(due)| due)
    }
}

/// The wake-ups that are still to come.
#[derive(Clone, Debug, Hash)]
#[repr(C)]
pub(super) struct Wakes {
    earliest: Time,
    /// Most clients have two at most: to issue, and to give up.
    second: Time,
    /// The others, the next one on top.
    later: Vec<Time>,
}

impl Default for Wakes {
    fn default() -> Self {
        Wakes {
            earliest: Time::NEVER,
            second: Time::NEVER,
            later: Vec::with_capacity(2),
        }
    }
}

impl Wakes {
    pub(super) fn clear(&mut self) {
        self.earliest = Time::NEVER;
        self.second = Time::NEVER;
        self.later.clear();
    }

    /// Forgets what has come.
    #[inline(always)]
    pub(super) fn passed(&mut self, now: Time) {
        while self.earliest <= now {
            self.earliest = self.second;
            self.second = self.later.pop().unwrap_or(Time::NEVER);
        }
    }

    /// Whether a wake-up at `wanted` has to be asked for; if so it now counts as pending.
    #[inline(always)]
    pub(super) fn want(&mut self, wanted: Time) -> bool {
        let sooner = wanted < self.earliest;
        if sooner {
            if self.second != Time::NEVER {
                self.later.push(self.second);
            }
            self.second = self.earliest;
            self.earliest = wanted;
        }
        sooner
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_earlier_wake_ups_are_asked_for() {
        let mut wakes = Wakes::default();
        assert!(!wakes.want(Time::NEVER));
        assert!(wakes.want(Time(100)));
        assert!(!wakes.want(Time(100)));
        assert!(!wakes.want(Time(200)));
        assert!(wakes.want(Time(50)));
        wakes.passed(Time(50));
        assert!(!wakes.want(Time(120)), "100 is still to come");
        wakes.passed(Time(100));
        assert!(wakes.want(Time(120)));
    }
}
