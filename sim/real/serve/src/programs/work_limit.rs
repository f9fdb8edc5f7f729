//! The bound on the work of a run's programs.
//!
//! The cost of a program is in its wake-ups: each reply, connection or timer that lets it run again.
//! A pipeline needs only one for many requests, whose number `budget.max_memory` bounds. A program
//! can also make any number of system calls in one wake-up, as when it reads byte by byte.

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::Plan;

/// A few minutes of processor time.
const RESERVE: u64 = 500_000;

/// The pace of one caller that never pauses, on the network of `test`. The timers of a runtime need
/// fewer, so a long run does not use up the reserve.
const PER_SECOND: u64 = 2_000;

/// The system calls that cost as much as a wake-up, with the work of the servers behind it.
const CALLS_PER_WAKE_UP: u64 = 10;

/// Returns the most system calls that the programs may have made by `now`.
pub(super) fn allowed_system_calls(plan: &Plan, now: Time) -> u64 {
    // The servers that a program starts itself make their calls on its machine.
    if plan.is_self_contained() {
        return u64::MAX;
    }
    allowed_wake_ups(plan, now).saturating_mul(CALLS_PER_WAKE_UP)
}

/// Returns the most wake-ups that the programs may have had by `now`.
pub(super) fn allowed_wake_ups(plan: &Plan, now: Time) -> u64 {
    let by_default = RESERVE + PER_SECOND * (now.0 / Duration::secs(1).0);

    // A scenario's own budget is meant for the events of the network, so it only raises this one.
    if plan.limits.max_events == Plan::DEFAULT_MAX_EVENTS {
        by_default
    } else {
        by_default.max(plan.limits.max_events)
    }
}

#[cfg(test)]
mod tests {
    use rebound_sim::scenario::parse;

    use super::*;

    #[test]
    fn the_bound_grows_with_virtual_time_and_a_scenario_can_only_raise_it() {
        let after_ten_seconds = |budget: &str| {
            let text =
                format!(r#"{{"name": "s", "nodes": [{{"name": "a"}}], "budget": {budget}}}"#);
            let plan = parse(&text, "s.json").expect("a scenario");
            allowed_wake_ups(&plan, Time::ZERO + Duration::secs(10))
        };

        assert_eq!(after_ten_seconds("{}"), 520_000);
        assert_eq!(after_ten_seconds(r#"{"max_events": 1000}"#), 520_000);
        assert_eq!(after_ten_seconds(r#"{"max_events": 900000}"#), 900_000);
    }
}
