//! Tests with samples of known distribution, and with model runs standing in for real servers.

use std::sync::Arc;

use rebound_conform::agreement::ConformanceOutcome;
use rebound_engine::{RandomChooser, Time};
use rebound_sim::scenario::parse;
use rebound_sim::trace::{Event, Record, Sink};

use super::*;
use crate::agreement::format_observations;
use crate::observe::statistics::kuiper::{p_value, scaled_statistic};

/// A primary restarts, and its replica's cron decides when the replica reconnects.
const SCENARIO: &str = r#"{
    "name": "restart",
    "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
    "clients": [{"name": "r", "count": 1, "start": "a", "library": "no-capa", "workload": {"mix": {"get": 1}}}],
    "timeline": [{"at": "1s", "do": {"crash": {"node": "a", "restart_after": "AFTER"}}}],
    "phases": {"faults_until": "3s", "load_until": "3s", "settle_within": "500ms"}
}"#;

fn scenario(restart_after: &str) -> Arc<Plan> {
    let text = SCENARIO.replace("AFTER", restart_after);
    Arc::new(parse(&text, "restart.json").expect("a scenario"))
}

/// A sink that delays each record by a random time, as polling does.
struct Late<'a> {
    seen: ObservedRun,
    random: &'a mut dyn FnMut(u64) -> u64,
    at: Time,
}

impl Sink for Late<'_> {
    fn record(&mut self, record: &Record) {
        let mut record = *record;
        if let Event::Node(..) = record.event {
            record.at += Duration::micros((self.random)(15_000));
        }
        record.at = record.at.max(self.at);
        self.at = record.at;
        self.seen.record(&record);
    }
}

/// Measures these model runs as polls would see them.
fn runs(plan: &Arc<Plan>, seeds: std::ops::Range<u64>) -> Vec<PhaseTimesAndCounts> {
    let version = Behaviour::named("8.1").expect("a behaviour");
    let (plan, begins) = after_warm_up(plan);
    let plan = &Arc::new(plan);
    let mut runner = ScenarioRunner::new(plan.clone(), version);
    let mut random = random(seeds.start);
    let one = |seed| {
        let mut late = Late {
            seen: ObservedRun::new(plan, begins),
            random: &mut random,
            at: Time::ZERO,
        };
        runner.run(seed, &mut late);
        PhaseTimesAndCounts::of(plan, &late.seen, Duration::ZERO)
    };
    seeds.map(one).collect()
}

fn random(seed: u64) -> impl FnMut(u64) -> u64 {
    let mut chooser = RandomChooser::default();
    let stream = chooser.stream("sample".to_owned());
    chooser.reset(seed);
    move |below| chooser.below(stream, "value", below)
}

fn differing(found: &[ComparedAspect]) -> Vec<&str> {
    let differs = |one: &&ComparedAspect| one.differs();
    found.iter().filter(differs).map(|one| &*one.what).collect()
}

#[test]
fn a_setting_that_only_moves_a_phase_within_its_range_is_found() {
    let plan = scenario("100ms");
    let version = Behaviour::named("8.1").expect("a behaviour");
    let same = compare(&plan, version, &runs(&plan, 1_000..1_040));
    assert_eq!(
        differing(&same),
        Vec::<&str>::new(),
        "{}",
        format_observations(&same)
    );
    let other = compare(&plan, version, &runs(&scenario("600ms"), 1_000..1_040));
    let told = format_observations(&other);
    assert_eq!(differing(&other), ["b: time spent in each state"], "{told}");
    assert!(told.contains("replica, link down: "), "{told}");
}

#[test]
fn a_brief_state_does_not_split_a_phase() {
    let states = [
        (900, "up"),
        (1_000, "down"),
        (1_003, "up"),
        (2_000, "down"),
        (2_300, "up"),
    ];
    let states = states.map(|(at, state)| (Time::ZERO + Duration::millis(at), state.to_owned()));
    let until = Time::ZERO + Duration::secs(3);
    let phases = measurements::phases(&states, Time::ZERO..until, Duration::millis(10));
    let lasts = |ms| Duration::millis(ms).as_nanos();
    let expected = [
        ("up", lasts(2_000)),
        ("down", lasts(300)),
        ("up", TO_THE_END),
    ];
    assert_eq!(phases, expected);
}

#[test]
fn few_runs_are_not_compared() {
    let plan = scenario("100ms");
    let version = Behaviour::named("8.1").expect("a behaviour");
    let found = compare(&plan, version, &runs(&plan, 0..4));
    let why = "only 4 of the 5 runs needed".to_owned();
    assert_eq!(found[0].outcome, ConformanceOutcome::NotCompared { why });
    assert_eq!(found.len(), 1);
}

const fn exactly(measured: u64) -> MeasurementWithBounds {
    MeasurementWithBounds {
        lower_bound: measured,
        measured,
        upper_bound: measured,
    }
}

/// Returns random durations in this range of milliseconds.
fn drawn(seed: u64, from: u64, to: u64, count: usize) -> Vec<u64> {
    let mut random = random(seed);
    let draw =
        || Duration::millis(from).as_nanos() + random(Duration::millis(to - from).as_nanos());
    std::iter::repeat_with(draw).take(count).collect()
}

/// Returns the p-value for these durations of a phase.
fn of_phase(real: &[u64], model: &[u64]) -> f64 {
    let phase =
        PhaseOrCountMetricKey::Phase(rebound_sim::valkey::NodeId(0), "primary".to_owned(), 1);
    let real: Vec<MeasurementWithBounds> = real
        .iter()
        .map(|value| phase.measurement_bounds(*value, Duration::ZERO))
        .collect();
    p_value(&real, model)
}

/// The significance threshold for one of ten distributions.
const OF_TEN: f64 = LEVEL / 10.0;

#[test]
fn the_minimum_of_runs_separates_fixed_from_random_durations() {
    let wide = drawn(1, 36, 929, SEEDS);
    let fixed = drawn(2, 640, 648, MIN_RUNS);
    assert!(of_phase(&fixed, &wide) <= OF_TEN);
    assert!(of_phase(&fixed[1..], &wide) > OF_TEN);
    let fixed = drawn(3, 640, 641, SEEDS);
    assert!(of_phase(&drawn(4, 36, 929, 10), &fixed) <= OF_TEN);
}

/// Exact values differ as often as the p-value says, and a busy machine does not raise that rate.
#[test]
#[ignore = "slow: evaluates 400 samples"]
fn the_same_distribution_differs_as_seldom_as_it_says() {
    const SAMPLES: u64 = 400;
    let mut found = [0, 0];
    for seed in 0..SAMPLES {
        let model = drawn(seed, 0, 300, 100);
        let mut real = drawn(seed + SAMPLES, 0, 300, 10);
        let exact: Vec<MeasurementWithBounds> = real.iter().copied().map(exactly).collect();
        found[0] += u64::from(p_value(&exact, &model) <= 0.1);
        let late = drawn(seed + 2 * SAMPLES, 0, 20, real.len());
        for (value, late) in real.iter_mut().zip(late) {
            *value += late;
        }
        found[1] += u64::from(of_phase(&real, &model) <= 0.1);
    }
    assert!((20..=60).contains(&found[0]), "{found:?} of {SAMPLES}");
    assert!(found[1] <= found[0], "{found:?} of {SAMPLES}");
}

/// Enumerates all splits of six values into two samples of three.
#[test]
fn the_p_value_matches_full_enumeration() {
    for values in [[1, 2, 3, 4, 5, 6], [1, 1, 1, 2, 2, 3], [0, 0, 5, 5, 5, 5]] {
        let deals = (0_u32..64).filter(|deal| deal.count_ones() == 3);
        let dealt = deals.map(|deal| {
            let to = |side| {
                values
                    .iter()
                    .enumerate()
                    .filter(move |(index, _)| deal >> index & 1 == side)
            };
            let real: Vec<MeasurementWithBounds> =
                to(1).map(|(_, value)| exactly(*value)).collect();
            let model: Vec<u64> = to(0).map(|(_, value)| *value).collect();
            (scaled_statistic(&real, &model), p_value(&real, &model))
        });
        let dealt: Vec<(i64, f64)> = dealt.collect();
        for (differ, probability) in &dealt {
            let as_much = dealt.iter().filter(|(other, _)| other >= differ).count();
            let share = as_much as f64 / dealt.len() as f64;
            assert!((share - probability).abs() < 1e-9, "{values:?} {differ}");
        }
    }
}
