//! A sliding-window rate limit, for `connection-storm` and `thundering-herd`.

use std::collections::VecDeque;

use rebound_engine::{Duration, Time};

/// The recent occurrences of an event. It reports an excess once per run.
#[derive(Clone, Debug, Default)]
pub(super) struct RateWindow {
    /// The times of the latest occurrences, at most as many as the limit.
    latest: VecDeque<Time>,
    reported: bool,
}

impl RateWindow {
    pub(super) fn reset(&mut self) {
        self.latest.clear();
        self.reported = false;
    }

    /// Records an occurrence. The first time that there are more than `most` in less than `within`,
    /// returns the time that they spanned.
    pub(super) fn record(&mut self, now: Time, most: u32, within: Duration) -> Option<Duration> {
        if self.reported {
            return None;
        }
        self.latest.push_back(now);
        if self.latest.len() <= most as usize {
            return None;
        }
        let took = now.since(self.latest.pop_front()?);
        self.reported = took < within;
        self.reported.then_some(took)
    }
}
