//! The progress of a run, for a progress bar on another thread.

use std::sync::atomic::{AtomicU64, Ordering};

use rebound_engine::Time;

/// The position of the runs that [report to it](super::ScenarioRunner::report_progress_to), one
/// after the other. No run reads it.
#[derive(Debug, Default)]
pub struct RunProgress {
    started: AtomicU64,
    now: AtomicU64,
    planned: AtomicU64,
}

impl RunProgress {
    /// Returns the number of runs that have started.
    pub fn runs_started(&self) -> u64 {
        self.started.load(Ordering::Relaxed)
    }

    /// Returns the latest run's virtual time, which can pass [`planned`](Self::planned).
    pub fn now(&self) -> Time {
        Time(self.now.load(Ordering::Relaxed))
    }

    /// Returns the time at which the latest run's load ends.
    pub fn planned(&self) -> Time {
        Time(self.planned.load(Ordering::Relaxed))
    }

    pub(super) fn start(&self, planned: Time) {
        self.advance(Time::ZERO);
        self.planned.store(planned.nanos(), Ordering::Relaxed);
        self.started.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn advance(&self, now: Time) {
        self.now.store(now.nanos(), Ordering::Relaxed);
    }
}
