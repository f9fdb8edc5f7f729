//! A 1000× time scale, for libraries whose shortest sleep is a millisecond.
//!
//! Each microsecond of the workload takes a millisecond of virtual time. The cost of a run depends
//! on its events, not on how much virtual time passes.

use rebound_engine::{Duration, Time};

const SLOWDOWN: u64 = 1_000;

/// Converts a duration of the workload to the library's virtual time.
pub fn slow(span: Duration) -> std::time::Duration {
    std::time::Duration::from_nanos(span.times(SLOWDOWN).as_nanos())
}

/// Converts the library's elapsed virtual time to the workload's time.
pub fn workload_time(elapsed: std::time::Duration) -> Time {
    let nanos = elapsed.as_nanos() / u128::from(SLOWDOWN);
    Time(u64::try_from(nanos).expect("a run takes seconds"))
}
