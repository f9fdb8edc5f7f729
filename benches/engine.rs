//! Benchmarks of the event queue and of draws on many streams. Machines are noisy, so compare only
//! results that were measured back to back.

use std::hint::black_box;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rebound_engine::{Distribution, Duration, EventQueue, RandomChooser, StreamId, Time};

/// Pops one event and pushes one, with a run's mixture of near and far times.
fn queue(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("queue");
    group.throughput(Throughput::Elements(1_000));
    for pending in [16_u64, 256, 4_096] {
        group.bench_function(format!("hold {pending}"), |bench| {
            let mut queue = EventQueue::default();
            let mut random = StdRng::seed_from_u64(1);
            let mut delay = move || {
                if random.random_ratio(1, 16) {
                    random.random_range(1_000_000_000..2_000_000_000)
                } else {
                    random.random_range(100_000..1_100_000_u64)
                }
            };
            for event in 0..pending {
                queue.push(Time(delay()), 0, event);
            }
            bench.iter(|| {
                for _ in 0..1_000 {
                    let Some((at, event)) = queue.pop() else {
                        return;
                    };
                    queue.push(Time(at.0 + delay()), 0, event);
                }
            });
        });
    }
    group.finish();
}

/// Returns a chooser with this many streams, as it is in the middle of a run.
fn chooser(streams: u32) -> (RandomChooser, Vec<StreamId>) {
    let mut chooser = RandomChooser::default();
    let names = (0..streams).map(|stream| format!("stream/{stream}"));
    let streams = names.map(|name| chooser.stream(name)).collect();
    chooser.reset(1);
    (chooser, streams)
}

/// Draws on each stream in turn, as clients do. The cost depends on how much memory a draw touches.
fn draws(criterion: &mut Criterion) {
    let delay = Distribution::log_normal(Duration::micros(100), Duration::millis(1));
    let delay = delay.expect("a median below its percentile");
    let mut group = criterion.benchmark_group("draw");
    for count in [100, 10_000] {
        group.throughput(Throughput::Elements(u64::from(count)));
        group.bench_function(format!("number, {count} streams"), |bench| {
            let (mut chooser, streams) = chooser(count);
            bench.iter(|| {
                for stream in &streams {
                    black_box(chooser.below(*stream, "number", 1_000));
                }
            });
        });
        group.bench_function(format!("log-normal, {count} streams"), |bench| {
            let (mut chooser, streams) = chooser(count);
            bench.iter(|| {
                for stream in &streams {
                    black_box(chooser.sample(*stream, "delay", &delay));
                }
            });
        });
    }
    group.finish();
}

criterion_group!(benches, queue, draws);
criterion_main!(benches);
