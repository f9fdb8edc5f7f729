//! Determinism over random scenarios: a seed gives the same run in fresh and reused worlds, in
//! sweeps with any number of threads, from a schedule, and with or without a trace.
//!
//! `REBOUND_RANDOM_SCENARIOS=A..B` selects the scenarios instead of the default few.

use rebound_engine::Schedule;
use std::sync::Arc;

use rebound_batch::{Seeds, SweepOptions, sweep};
use rebound_generate::scenario;
use rebound_sim::ScenarioRunner;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::trace::{NoTrace, Record};
use serde_json::Value;

use crate::sampling::few_or_all;

/// Seeds of each scenario: the first is run in a fresh world, so a difference shows in the others.
const SEEDS: u64 = 3;

/// Returns the seeds of the random scenarios.
#[expect(
    clippy::disallowed_methods,
    reason = "what is tried, not what it gives"
)]
fn scenarios() -> Seeds {
    let wanted = std::env::var("REBOUND_RANDOM_SCENARIOS");
    let wanted = wanted.as_deref().unwrap_or(few_or_all("1..3", "0..24"));
    wanted.parse().unwrap_or_else(|error| {
        panic!("REBOUND_RANDOM_SCENARIOS={wanted}: {error}");
    })
}

fn plan(seed: u64) -> Arc<Plan> {
    let text = scenario(seed).to_string();
    Arc::new(parse(&text, &format!("random-{seed}.json")).unwrap_or_else(|error| panic!("{error}")))
}

fn fresh(plan: &Arc<Plan>) -> ScenarioRunner {
    ScenarioRunner::new(Arc::clone(plan), plan.version)
}

/// A counter of report comparisons.
struct Judge {
    scenario: u64,
    alone: Vec<RunReport>,
    pairs: u64,
}

impl Judge {
    fn same(&mut self, how: &str, seed: u64, report: &RunReport) {
        self.pairs += 1;
        let alone = &self.alone[seed as usize];
        if report != alone {
            let at = format!("scenario {}, seed {seed}, {how}", self.scenario);
            // A difference beyond the trace is best seen in the reports.
            assert_eq!(report.trace_hash, alone.trace_hash, "{at}: another trace");
            assert_eq!(report, alone, "{at}: another report of the same trace");
        }
    }
}

/// Runs a scenario's seeds individually, in every supported way.
fn run_sequentially(judge: &mut Judge, plan: &Arc<Plan>) {
    let mut used = fresh(plan);
    for seed in (0..SEEDS).chain((0..SEEDS).rev()) {
        judge.same("in a used world", seed, &used.run(seed, &mut NoTrace));
    }
    let mut recorded = Vec::new();
    for seed in 0..SEEDS {
        let mut trace: Vec<Record> = Vec::new();
        judge.same("with a trace", seed, &used.run(seed, &mut trace));
        let (report, schedule) = used.record(seed, &mut NoTrace);
        judge.same("while it is recorded", seed, &report);
        recorded.push((seed, schedule.into_iter().collect::<Schedule>()));
    }
    for (seed, schedule) in recorded {
        let report = fresh(plan).follow(seed, &schedule, &mut NoTrace);
        judge.same("from a schedule, in a fresh world", seed, &report);
        let report = used.follow(seed, &schedule, &mut NoTrace);
        judge.same("from a schedule, in a used world", seed, &report);
    }
}

/// Returns the report of a sweep as JSON, without the fields that depend on the machine's speed.
fn swept(plan: &Arc<Plan>, threads: usize, detail: bool) -> Value {
    let options = SweepOptions {
        threads,
        detail,
        ..SweepOptions::new(Arc::clone(plan), Seeds(0..SEEDS))
    };
    let swept = sweep(&options, &mut ()).unwrap_or_else(|error| panic!("{}: {error}", plan.path));
    serde_json::to_value(&swept.report).expect("a report is JSON")
}

/// A sweep's report names its flagged seeds with their traces.
fn as_sweeps(judge: &mut Judge, plan: &Arc<Plan>) {
    let plain = swept(plan, 1, false);
    let mut detailed = swept(plan, 1, true);
    for threads in [2, 8] {
        assert_eq!(swept(plan, threads, false), plain, "{threads} threads");
        assert_eq!(swept(plan, threads, true), detailed, "{threads} threads");
        judge.pairs += 2;
    }
    let kept = detailed
        .as_object_mut()
        .and_then(|fields| fields.remove("detail"));
    assert!(kept.is_some(), "--detail keeps something");
    assert_eq!(detailed, plain, "--detail");
    let events: u64 = judge.alone.iter().map(|report| report.events).sum();
    assert_eq!(plain["events"], events, "as many events as run by run");
    judge.pairs += 2;
}

/// A guard that names the scenario if the model panics.
struct Under(u64);

impl Drop for Under {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("that was random scenario {}: {}", self.0, scenario(self.0));
        }
    }
}

#[test]
fn a_seed_has_one_run_in_every_world() {
    let mut pairs = 0;
    for seed in scenarios().0 {
        let _under = Under(seed);
        let plan = plan(seed);
        let alone = (0..SEEDS).map(|seed| fresh(&plan).run(seed, &mut NoTrace));
        let mut judge = Judge {
            scenario: seed,
            alone: alone.collect(),
            pairs: 0,
        };
        run_sequentially(&mut judge, &plan);
        as_sweeps(&mut judge, &plan);
        pairs += judge.pairs;
    }
    println!("{pairs} pairs of reports were equal");
}

/// A node's initial role does not fire a `becomes` trigger, in fresh or reused worlds.
#[test]
fn an_initial_role_fires_no_trigger() {
    for role in ["primary", "replica"] {
        for node in ["old", "new"] {
            let text = format!(
                r#"{{"name": "start", "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
                "timeline": [{{"when": {{"node": "{node}", "becomes": "{role}"}},
                               "do": {{"crash": {{"node": "new"}}}}}}],
                "phases": {{"faults_until": "100ms", "load_until": "100ms"}}}}"#
            );
            let plan = Arc::new(parse(&text, "start.json").expect("a scenario"));
            let mut runner = fresh(&plan);
            let mut trace: [Vec<Record>; 2] = Default::default();
            for (seed, trace) in trace.iter_mut().enumerate() {
                runner.run(seed as u64, trace);
                let crashes = trace
                    .iter()
                    .any(|record| matches!(record.event, rebound_sim::trace::Event::Fault { .. }));
                assert!(!crashes, "{node} becomes {role}, seed {seed}");
            }
        }
    }
}
