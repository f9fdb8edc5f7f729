//! Tests of the level and the power, with the model or synthetic runs on both sides.

use std::convert::Infallible;

use rebound_engine::{Duration, RandomChooser};
use rebound_sim::scenario::parse;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::metric::{ComparedMetricUnit, MetricSubsystem};
use super::*;

/// Runs that a function makes from their positions.
struct GeneratedRuns<'a>(
    Box<dyn FnMut(u64) -> ComparedRunMetrics + 'a>,
    Vec<ComparedRunMetrics>,
);

impl RunMetricsSource for GeneratedRuns<'_> {
    type Error = Infallible;

    fn first(&mut self, count: usize) -> Result<&[ComparedRunMetrics], Infallible> {
        let more = (self.1.len() as u64..count as u64).map(&mut self.0);
        self.1.extend(more);
        Ok(&self.1[..count])
    }
}

fn compare<'a>(
    test: GroupSequentialTest,
    real: impl FnMut(u64) -> ComparedRunMetrics + 'a,
    model: impl FnMut(u64) -> ComparedRunMetrics + 'a,
) -> DistributionComparison {
    let mut real = GeneratedRuns(Box::new(real), Vec::new());
    let Ok(compared) = test.run(&mut real, &mut GeneratedRuns(Box::new(model), Vec::new()));
    compared
}

fn with(unit: ComparedMetricUnit, value: u64) -> ComparedRunMetrics {
    let mut run = ComparedRunMetrics::default();
    run.writer_for(MetricSubsystem::State, "a")
        .add("metric", unit, value);
    run
}

/// Compares a hand-over that is held for 200 ms under two behaviours, with different seeds.
fn hand_over(real: &str, model: &str) -> DistributionComparison {
    let text = r#"{"name": "held", "network": {"latency": "5ms"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "library": "warm",
            "workload": {"mix": {"get": 1}, "pace": {"closed": {"workers": 1, "think": "20ms"}}}}],
        "timeline": [{"at": "200ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}},
            {"when": {"node": "a", "failover_state": "failover-in-progress"},
             "do": {"clog": {"from": "a", "to": "b", "lasts": "200ms"}}}],
        "phases": {"faults_until": "1s", "load_until": "1s"}}"#;
    let plan = parse(text, "held.json").expect("a scenario");
    let plan = ModelVsRealPlan::new(&plan, "9.0.3").expect("a comparable scenario");
    let side = |name: &str, first: u64| {
        let version = Behaviour::named(name).expect("a behaviour");
        let (plan, mut runner) = (&plan, ScenarioRunner::new(plan.plan().clone(), version));
        move |seed: u64| plan.measure(&mut runner, first + seed)
    };
    let test = GroupSequentialTest::at_least(1);
    compare(test, side(real, 1_000), side(model, 0))
}

#[test]
fn a_fixed_server_and_the_buggy_model_differ_both_ways() {
    for (real, model) in [("9.0", "8.0.0-rc1"), ("8.0.0-rc1", "9.0")] {
        let compared = hand_over(real, model);
        let kinds: Vec<&str> = compared.differences().map(|row| &*row.kind).collect();
        assert!(kinds.contains(&"longest redirect chain"), "{kinds:?}");
    }
}

#[test]
fn a_model_agrees_with_itself_and_the_warm_up_is_not_measured() {
    let compared = hand_over("9.0", "9.0");
    assert!(!compared.differs(), "{}", compared.table(false));
    let resyncs = (compared.rows.iter()).filter(|row| row.kind == "partial resync");
    assert_eq!(Vec::from_iter(resyncs.map(|row| &*row.subject)), ["a > b"]);
}

#[test]
fn real_runs_are_spent_only_on_suspicious_samples() {
    let every = |period: u64| {
        move |n: u64| {
            with(
                ComparedMetricUnit::Events,
                (n.is_multiple_of(period)).into(),
            )
        }
    };
    let never = |_| ComparedRunMetrics::default();
    let (full, screening) = (
        GroupSequentialTest::at_least(1),
        GroupSequentialTest::screening(),
    );
    let result = |compared: DistributionComparison| (compared.real_runs, compared.differs());
    assert_eq!(result(compare(full, every(1), every(1))), (4, false));
    assert_eq!(result(compare(screening, every(1), every(1))), (1, false));
    assert_eq!(result(compare(screening, never, every(1))), (4, true));
    assert_eq!(result(compare(screening, every(99), never)), (4, false));
    assert_eq!(result(compare(screening, every(3), never)), (8, true));
    assert_eq!(result(compare(full, every(5), never)), (16, true));
    assert_eq!(result(compare(full, never, every(2))), (16, true));
    assert_eq!(result(compare(full, every(99), never)), (32, false));
    assert_eq!(
        result(compare(full.at_most(8), never, every(2))),
        (8, false)
    );
}

#[test]
fn the_screen_runs_the_model_until_the_real_run_is_typical() {
    let every = |period: u64| {
        move |n: u64| with(ComparedMetricUnit::Events, n.is_multiple_of(period).into())
    };
    let runs = |period| {
        let compared = compare(GroupSequentialTest::screening(), every(1), every(period));
        (compared.real_runs, compared.model_runs)
    };
    assert_eq!(runs(1), (1, 3));
    assert_eq!(runs(10), (1, 12));
    assert_eq!(runs(49), (1, 50));
    assert_eq!(runs(50), (4, 100));
}

#[test]
fn times_and_counts_have_a_tolerance_and_occurrence_has_none() {
    let differs = |unit, real, model| {
        let test = GroupSequentialTest::at_least(1);
        compare(test, |_| with(unit, real), |_| with(unit, model)).differs()
    };
    let ms = |ms| Duration::millis(ms).0;
    assert!(!differs(ComparedMetricUnit::Nanoseconds, ms(590), ms(500)));
    assert!(differs(ComparedMetricUnit::Nanoseconds, ms(610), ms(500)));
    assert!(!differs(ComparedMetricUnit::Commands, 100, 120));
    assert!(differs(ComparedMetricUnit::Commands, 100, 130));
    assert!(
        differs(ComparedMetricUnit::Commands, 1, 0) && differs(ComparedMetricUnit::Commands, 0, 1)
    );
    assert!(differs(ComparedMetricUnit::Events, 1, 2));
}

#[test]
fn many_random_metrics_do_not_cause_a_difference() {
    let random = |seed: u64| {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("metrics");
        chooser.reset(seed);
        let mut run = ComparedRunMetrics::default();
        for metric in 0..20 {
            let mut node = run.writer_for(MetricSubsystem::State, "a");
            let value = chooser.below(stream, "value", 4).pow(3);
            node.add(&metric.to_string(), ComparedMetricUnit::Events, value);
        }
        run
    };
    for first in (0..20).map(|trial| trial * 1_000) {
        let test = GroupSequentialTest::at_least(1).at_most(4);
        let compared = compare(test, |n| random(first + 500 + n), |n| random(first + n));
        assert!(!compared.differs(), "{}", compared.table(false));
    }
}

#[test]
fn settings_that_the_model_ignores_are_refused() {
    let text = r#"{"name": "s", "nodes": [{"name": "a"}], "server_config": {"maxmemory": "1mb"}}"#;
    let plan = parse(text, "s.json").expect("a scenario");
    let why = ModelVsRealPlan::new(&plan, "9.0.3").expect_err("an obstacle");
    assert!(why.contains("maxmemory"), "{why}");
}

/// Valkey 8.0.1 and 9.1.0 are primaries for one event-loop iteration after such a load.
#[test]
fn a_node_that_is_demoted_as_its_load_ends_has_restarted_as_a_primary() {
    let text = r#"{"name": "reload", "cluster": {},
        "config": {"cluster-node-timeout": "500ms", "dataset-load": "3s"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "timeline": [{"at": "1s", "do": {"crash": {"node": "a", "restart_after": "100ms"}}}],
        "phases": {"faults_until": "2s", "load_until": "5s"}}"#;
    let plan = parse(text, "reload.json").expect("a scenario");
    let plan = ModelVsRealPlan::new(&plan, "9.0.3").expect("a comparable scenario");
    let version = Behaviour::named("9.0").expect("a behaviour");
    let run = plan.measure(&mut ScenarioRunner::new(plan.plan().clone(), version), 1);
    let has = |kind: &str| (run.values.keys()).any(|key| key.subject == "a" && key.kind == kind);
    assert!(has("not running > primary"));
    assert!(has("primary > replica, link down"));
    assert!(!has("not running > replica, link down"));
}

#[test]
fn the_monitor_event_is_not_measured() {
    let text = r#"{"name": "s", "nodes": [{"name": "a"}], "sentinel": {"count": 1},
        "timeline": [{"at": "1s", "do": {"command": {"node": "sentinel/0",
            "run": ["SENTINEL REMOVE mymaster", "SENTINEL MONITOR mymaster a 6379 1"]}}}],
        "phases": {"load_until": "2s"}}"#;
    let plan = parse(text, "s.json").expect("a scenario");
    let plan = ModelVsRealPlan::new(&plan, "9.0.3").expect("a comparable scenario");
    let version = Behaviour::named("9.1").expect("a behaviour");
    let run = plan.measure(&mut ScenarioRunner::new(plan.plan().clone(), version), 1);
    let has = |kind: &str| run.values.keys().any(|key| key.kind == kind);
    assert!(has("-monitor") && !has("+monitor"));
}
