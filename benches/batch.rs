//! Single-threaded benchmarks of a sweep and of shrinking. Compare only ratios from one session on
//! one machine.

use std::hint::black_box;
use std::path::Path;
use std::sync::Arc;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_batch::verify::RunSpec;
use rebound_batch::{Seeds, ShrinkOptions, SweepOptions, shrink, sweep};
use rebound_sim::scenario::{self, Plan};

/// A scenario with few clients. Every seed has a finding.
fn plan() -> Arc<Plan> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/few-poppers.json");
    Arc::new(scenario::load(&file).unwrap_or_else(|error| panic!("{error}")))
}

/// Sweeps twenty seeds, including the sweep's overhead. Throughput is in seeds.
fn twenty_seeds(criterion: &mut Criterion) {
    let seeds: Seeds = "0..20".parse().expect("a range");
    let options = SweepOptions {
        threads: 1,
        ..SweepOptions::new(plan(), seeds)
    };
    let mut group = criterion.benchmark_group("sweep");
    group.throughput(Throughput::Elements(20)).sample_size(20);
    group.bench_function("twenty seeds", |bench| {
        bench.iter(|| black_box(sweep(&options, &mut ()).expect("no panic")));
    });
    group.finish();
}

/// Minimises one finding. Throughput is in candidates.
fn one_finding(criterion: &mut Criterion) {
    let plan = plan();
    let case = RunSpec {
        version: plan.version,
        plan,
        seed: 0,
        schedule: None,
    };
    let options = ShrinkOptions {
        case,
        check: None,
        threads: 1,
        max_time: None,
    };
    let trials = shrink(&options, &mut ()).expect("a finding").trials;
    let mut group = criterion.benchmark_group("shrink");
    group
        .throughput(Throughput::Elements(trials))
        .sample_size(10);
    group.bench_function("one finding", |bench| {
        bench.iter(|| black_box(shrink(&options, &mut ()).expect("a finding")));
    });
    group.finish();
}

criterion_group!(benches, twenty_seeds, one_finding);
criterion_main!(benches);
