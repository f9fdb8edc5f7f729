//! Waiting for a condition in virtual time, with a limit.

use rebound_engine::Duration;
use rebound_harness::Harness;

const LIMIT: Duration = Duration::secs(120);

/// Advances time by `step` until `holds` is true.
#[track_caller]
pub fn wait_until(harness: &mut Harness, step: Duration, holds: impl Fn(&Harness) -> bool) {
    let deadline = harness.now + LIMIT;
    while !holds(harness) {
        assert!(harness.now < deadline, "still waiting after {LIMIT}");
        harness.advance(step);
    }
}
