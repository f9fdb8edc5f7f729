//! Conversions between the scenario's time, the kernels' time and the wall clock.

use rebound_engine::{Duration, Time};

/// The time base of one run. The kernels' clocks start with the warm-up, and the scenario's at its
/// end.
#[derive(Copy, Clone, Debug)]
pub(crate) struct RunClock {
    /// The wall clock at the start of the warm-up, as the time since 1970.
    pub(crate) epoch: Duration,
    /// The length of the warm-up, once it is over.
    warm_up: Option<Duration>,
}

impl RunClock {
    pub(super) fn new(epoch: Duration) -> RunClock {
        RunClock {
            epoch,
            warm_up: None,
        }
    }

    pub(super) fn end_warm_up(&mut self, now: Time) {
        self.warm_up = Some(now.since(Time::ZERO));
    }

    /// Returns whether the warm-up is over.
    pub(crate) fn in_scenario(self) -> bool {
        self.warm_up.is_some()
    }

    /// Returns the wall clock at the scenario's time zero, as the time since 1970.
    pub(crate) fn wall_clock_at_start(self) -> Duration {
        self.epoch + self.warm_up.unwrap_or_default()
    }

    /// Converts the world's time to that of the kernels. The two are equal during the warm-up.
    pub(crate) fn kernel_time(self, now: Time) -> Time {
        now + self.warm_up.unwrap_or_default()
    }

    /// Converts a kernel's time to that of the world. A time in the warm-up becomes time zero.
    pub(crate) fn world_time(self, at: Time) -> Time {
        match at {
            Time::NEVER => Time::NEVER,
            at => Time(
                at.nanos()
                    .saturating_sub(self.warm_up.unwrap_or_default().as_nanos()),
            ),
        }
    }
}
