//! Waiting for a condition in virtual time, with a limit.

use rebound_conform::bench::Bench;
use rebound_engine::Duration;

const LIMIT: Duration = Duration::secs(120);

/// Advances time by `step` until `holds` is true.
#[track_caller]
pub fn wait_until(bench: &mut Bench, step: Duration, holds: impl Fn(&Bench) -> bool) {
    let deadline = bench.now + LIMIT;
    while !holds(bench) {
        assert!(bench.now < deadline, "still waiting after {LIMIT}");
        bench.advance(step);
    }
}
