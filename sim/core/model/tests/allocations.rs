//! Tests that a reused world allocates a fixed amount per run, and nothing per event.

use std::sync::Arc;

use allocation_counter::measure;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;

/// Runs a seed twice in one world with `load` seconds of load. Returns the allocations and events
/// of the second run.
fn again(clients: &str, load: u64) -> (u64, u64) {
    let text = format!(
        r#"{{"name": "steady",
            "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
            "clients": [{{"name": "app", "count": 50, "start": "old", {clients}}}],
            "timeline": [{{"at": "500ms", "do": {{"command": {{"node": "old", "run": ["FAILOVER TO new 6379"]}}}}}}],
            "phases": {{"faults_until": "1s", "load_until": "{load}s"}}}}"#
    );
    let plan = scenario::parse(&text, "steady").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.0.1").expect("a known behaviour");
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    runner.run(0, &mut NoTrace);
    let mut events = 0;
    let allocated = measure(|| events = runner.run(0, &mut NoTrace).events);
    (allocated.count_total, events)
}

#[test]
fn events_allocate_nothing() {
    for clients in [
        r#""library": "warm""#,
        r#""library": "valkey-go-redirect", "workload": {"mix": {"get": 2, "set": 2, "incr": 1, "del": 1, "mget": 1, "eval": 1, "publish": 1}}"#,
        r#""library": "valkey-go-redirect", "workload": {"pipeline": 5, "connections": 2}"#,
        r#""library": "jedis", "workload": {"mix": {"multi": 1, "get": 1}}"#,
        r#""library": "warm", "workload": {"pace": {"open": {"every": "5ms", "max_open": 10}}}"#,
    ] {
        // The shorter run must have every finding of the longer one, since their texts allocate.
        let (for_four, events_of_four) = again(clients, 4);
        let (for_ten, events_of_ten) = again(clients, 10);
        let further = events_of_ten - events_of_four;
        assert!(further > 50_000, "only {further} further events: {clients}");
        assert!(
            for_ten <= for_four + 5,
            "{further} further events made {} further allocations: {clients}",
            for_ten - for_four
        );
    }
}
