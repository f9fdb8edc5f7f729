//! The length of a server's turn under `slow` faults.

use rebound_engine::{Duration, Time};

/// An active `slow` fault.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Slowdown {
    pub(super) factor: u32,
    /// The time at which the fault expires or the run heals.
    pub(super) until: Time,
}

/// Returns the length of a turn that begins at `start` and takes `work` at full speed. At each
/// instant, the largest factor of the faults that have not ended applies.
#[cold]
pub(super) fn slowed_length(faults: &[Slowdown], start: Time, mut work: Duration) -> Duration {
    let mut at = start;
    loop {
        let active = faults.iter().filter(|fault| fault.until > at);
        let Some(slowest) = active.max_by_key(|fault| fault.factor) else {
            return at.since(start) + work;
        };

        let factor = u64::from(slowest.factor);
        let needed = work.times(factor);
        let left = slowest.until.since(at);
        if needed <= left {
            return at.since(start) + needed;
        }

        work = work - Duration(left.0 / factor);
        at = slowest.until;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_turn_speeds_up_as_each_fault_ends() {
        let fault = |factor, millis| Slowdown {
            factor,
            until: Time::ZERO + Duration::millis(millis),
        };
        let length = |faults: &[Slowdown]| slowed_length(faults, Time::ZERO, Duration::millis(10));
        assert_eq!(length(&[fault(5, 100)]), Duration::millis(50));
        assert_eq!(length(&[fault(100, 100)]), Duration::millis(109));
        assert_eq!(
            length(&[fault(20, 200), fault(100, 100)]),
            Duration::millis(204)
        );
    }
}
