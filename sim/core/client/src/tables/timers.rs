//! A client's timers: the times of its next commands, and the wake-ups that it has requested.
//!
//! A requested wake-up cannot be cancelled, so a client requests one only if it is earlier than all
//! pending ones. These therefore form a short stack.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hash::{Hash, Hasher};

use rebound_engine::Time;

/// A min-heap of the times at which thinking workers issue their next command.
#[derive(Clone, Debug)]
pub(crate) struct WorkerTimers(BinaryHeap<Reverse<(Time, u16)>>);

impl Default for WorkerTimers {
    fn default() -> Self {
        WorkerTimers(BinaryHeap::with_capacity(1))
    }
}

impl Hash for WorkerTimers {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.as_slice().hash(state);
    }
}

impl WorkerTimers {
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    #[inline]
    pub(crate) fn push(&mut self, at: Time, worker: u16) {
        self.0.push(Reverse((at, worker)));
    }

    #[inline]
    pub(crate) fn prefetch(&self) {
        rebound_engine::prefetch::first(self.0.as_slice(), 1);
    }

    /// Returns the earliest issue time.
    #[inline]
    pub(crate) fn next(&self) -> Time {
        self.0.peek().map_or(Time::NEVER, |Reverse((at, _))| *at)
    }

    /// Removes and returns the earliest issue time and its worker, if it is due.
    #[inline]
    pub(crate) fn pop_due(&mut self, now: Time) -> Option<(Time, u16)> {
        if self.next() > now {
            return None;
        }
        self.0.pop().map(|Reverse(due)| due)
    }
}

/// The stack of pending wake-ups.
#[derive(Clone, Debug, Hash)]
#[repr(C)]
pub(crate) struct PendingWakeUps {
    earliest: Time,
    /// Stored inline because most clients have at most two: the next issue and a timeout.
    second: Time,
    /// The remaining ones, with the earliest last.
    later: Vec<Time>,
}

impl Default for PendingWakeUps {
    fn default() -> Self {
        PendingWakeUps {
            earliest: Time::NEVER,
            second: Time::NEVER,
            later: Vec::with_capacity(2),
        }
    }
}

impl PendingWakeUps {
    pub(crate) fn clear(&mut self) {
        self.earliest = Time::NEVER;
        self.second = Time::NEVER;
        self.later.clear();
    }

    /// Removes the wake-ups up to and including `now`.
    #[inline]
    pub(crate) fn expire(&mut self, now: Time) {
        while self.earliest <= now {
            self.earliest = self.second;
            self.second = self.later.pop().unwrap_or(Time::NEVER);
        }
    }

    /// Returns true if a wake-up at `wanted` must be requested, and if so records it as pending.
    #[inline]
    pub(crate) fn request(&mut self, wanted: Time) -> bool {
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
        let mut wake_ups = PendingWakeUps::default();
        assert!(!wake_ups.request(Time::NEVER));
        assert!(wake_ups.request(Time(100)));
        assert!(!wake_ups.request(Time(100)));
        assert!(!wake_ups.request(Time(200)));
        assert!(wake_ups.request(Time(50)));
        wake_ups.expire(Time(50));
        assert!(!wake_ups.request(Time(120)), "100 is still to come");
        wake_ups.expire(Time(100));
        assert!(wake_ups.request(Time(120)));
    }
}
