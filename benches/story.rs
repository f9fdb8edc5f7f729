//! A benchmark of formatting a trace as text. Machines are noisy, so compare only results that were
//! measured back to back.

use std::hint::black_box;
use std::sync::Arc;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_sim::{ScenarioRunner, scenario};
use rebound_view::{RunState, Story, StoryFilter};

const FAILOVER: &str = r#"{
    "name": "failover",
    "version": "8.0.0-rc1",
    "phases": {"load_until": "8s"},
    "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
    "clients": [{"name": "app", "count": 20, "library": "warm"}],
    "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}}]
}"#;

/// Formats all records of a failover. Throughput is in lines.
fn every_record(criterion: &mut Criterion) {
    let plan = scenario::parse(FAILOVER, "failover.json").unwrap_or_else(|error| panic!("{error}"));
    let (plan, mut records, all) = (Arc::new(plan), Vec::new(), StoryFilter::all());
    ScenarioRunner::new(plan.clone(), plan.version).run(0, &mut records);
    let mut group = criterion.benchmark_group("story");
    group
        .throughput(Throughput::Elements(records.len() as u64))
        .sample_size(20);
    group.bench_function("every record", |bench| {
        bench.iter(|| {
            let (mut run, mut story) = (RunState::new(&plan, plan.version), Story::default());
            for record in &records {
                run.observe(record);
                story.render_each(&run, record, &all, |line| _ = black_box(line));
            }
        });
    });
    group.finish();
}

criterion_group!(benches, every_record);
criterion_main!(benches);
