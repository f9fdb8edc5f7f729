//! A benchmark of model checking. Compare only ratios from runs on the same machine.

use std::sync::Arc;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_explore::{ExploreOptions, RequestedSearchBounds, explore};
use rebound_sim::scenario;

const FAILOVER: &str = r#"{
    "name": "failover",
    "version": "8.0.0-rc1",
    "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
    "clients": [{"name": "app", "count": 1, "library": "warm"}],
    "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}}]
}"#;

/// A failover with one client and one command; the throughput is states.
fn one_command(criterion: &mut Criterion) {
    let plan = scenario::parse(FAILOVER, "failover.json").unwrap_or_else(|error| panic!("{error}"));
    let options = ExploreOptions {
        version: plan.version,
        plan: Arc::new(plan),
        asked: RequestedSearchBounds {
            clients: Some(1),
            commands: Some(1),
            ..RequestedSearchBounds::default()
        },
        check: None,
        most_states: 100_000,
        most_bytes: 1_000_000_000,
    };
    let states = || explore(&options, &mut ()).expect("a failover").states;
    let mut group = criterion.benchmark_group("explore");
    group
        .throughput(Throughput::Elements(states()))
        .sample_size(10);
    group.bench_function("one command", |bench| bench.iter(states));
    group.finish();
}

criterion_group!(benches, one_command);
criterion_main!(benches);
