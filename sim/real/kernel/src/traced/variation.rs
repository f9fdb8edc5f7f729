//! The seed's choices of when threads switch, wake up and stall. Times are in nanoseconds.
//!
//! Different races need different schedules, and one kind of delay can hide the race that another
//! reveals. Each seed therefore turns on only some kinds, each with its own strength.

use crate::entropy::SeededEntropy;

/// How far a schedule may depart from that of an idle machine.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum MachineLoad {
    /// Delays are too short to count as an outage of a client.
    #[default]
    Light,
    /// Delays are as short, but a thread that never waits is slowed down.
    Throttled,
    /// Delays are like those on a busy CI machine.
    Heavy,
    /// As on such a machine, a process may also stall for seconds, or be slow in each call.
    Overloaded,
}

/// The shortest and the longest stall for seconds, which only an overloaded machine has.
const LONG_STALLS: std::ops::Range<u64> = 500_000_000..8_000_000_000;

/// The share of its wake-up delay that a slow process also loses in each call, if it is overloaded.
const CALLS_PER_WAKE_UP: u64 = 4;

impl MachineLoad {
    /// Returns the bounds of a wake-up delay, of that of a slow process, and of a stall.
    fn longest_delays(self) -> [u64; 3] {
        match self {
            MachineLoad::Light | MachineLoad::Throttled => [20_000, 50_000, 200_000],
            MachineLoad::Heavy => [500_000, 20_000_000, 400_000_000],
            MachineLoad::Overloaded => [500_000, 100_000_000, 400_000_000],
        }
    }
}

/// The schedule of one machine.
pub(super) struct ScheduleVariation {
    random: SeededEntropy,
    load: MachineLoad,
    wake_up_delay: u64,
    slow_process_delay: u64,
    stall: u64,
    /// The mean number of calls between two stalls, and between two switches. Zero means never.
    calls_per_stall: u64,
    calls_per_switch: u64,
    calls_per_long_stall: u64,
    /// The readings of the clock after which a thread gives up the processor.
    pub(super) readings_per_switch: u64,
}

impl ScheduleVariation {
    pub(super) fn new(seed: u64, load: MachineLoad) -> ScheduleVariation {
        let mut random = SeededEntropy::new(seed);
        let [wake_up_delay, slow_process_delay, stall] = load
            .longest_delays()
            .map(|longest| none_or_up_to(&mut random, longest));
        let mut schedule = ScheduleVariation {
            wake_up_delay,
            slow_process_delay,
            stall,
            calls_per_stall: 8 << random.below(5),
            calls_per_switch: none_or_up_to(&mut random, 32),
            readings_per_switch: 32 << random.below(4),
            calls_per_long_stall: 0,
            random,
            load,
        };

        // The seeds of other machines must keep their draws.
        if load == MachineLoad::Overloaded {
            schedule.calls_per_long_stall = none_or_up_to(&mut schedule.random, 4_096);
        }
        schedule
    }

    pub(super) fn choose<T: Copy>(&mut self, ready: &[T]) -> Option<T> {
        match ready {
            [] | [_] => ready.first().copied(),
            _ => Some(ready[self.random.below(ready.len() as u64) as usize]),
        }
    }

    /// Returns the bound of the wake-up delays of a new process.
    pub(super) fn draw_slowness(&mut self) -> u64 {
        self.wake_up_delay + self.random.below(2) * self.slow_process_delay
    }

    pub(super) fn draw_wake_up_delay(&mut self, slowness: u64) -> u64 {
        self.random.below(slowness)
    }

    /// Returns the pause after a call of a thread that has made `calls` without waiting. A test's load
    /// generator would otherwise make millions in each virtual second.
    pub(super) fn throttle(&self, calls: u32) -> u64 {
        if self.load != MachineLoad::Light && calls > 1_000 {
            500_000
        } else {
            0
        }
    }

    /// Returns for how long a thread loses the processor after a call, if it does. `slowness` is that
    /// of its process.
    pub(super) fn draw_preemption(&mut self, may_stall: bool, slowness: u64) -> Option<u64> {
        if self.calls_per_long_stall > 0 && self.random.below(self.calls_per_long_stall) == 0 {
            let longest = LONG_STALLS.end >> self.random.below(4);
            return Some(LONG_STALLS.start + self.random.below(longest - LONG_STALLS.start));
        }
        if self.load == MachineLoad::Overloaded && slowness > self.wake_up_delay {
            return Some(self.random.below(slowness / CALLS_PER_WAKE_UP));
        }

        if may_stall && self.stall > 0 && self.random.below(self.calls_per_stall) == 0 {
            return Some(self.random.below(self.stall));
        }
        (self.calls_per_switch > 0 && self.random.below(self.calls_per_switch) == 0).then_some(0)
    }
}

/// Returns zero half of the time, and otherwise between a 32nd of `largest` and all of it.
fn none_or_up_to(random: &mut SeededEntropy, largest: u64) -> u64 {
    random.below(2) * (largest >> random.below(6))
}
