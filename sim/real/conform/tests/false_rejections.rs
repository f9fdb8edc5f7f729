//! Measures how often the comparison in virtual time rejects a correct model.
//!
//! No model is exactly correct for a real server, so the model plays both sides, with different
//! seeds.

use std::convert::Infallible;
use std::fs;
use std::path::Path;

use rebound_conform::virtual_time::{
    ComparedRunMetrics, GroupSequentialTest, ModelVsRealPlan, RunMetricsSource,
};
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::load;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;

/// The number of comparisons for each scenario. They share the runs of the model's side.
const SAMPLES: u64 = 10;
/// Scenarios with more events in a run are left out. They would take most of the time.
const MAX_EVENTS: u64 = 20_000;
/// The distance between the first seeds of two samples, which is more than a comparison uses.
const SEED_STRIDE: u64 = 1_000;

/// The runs of a plan with consecutive seeds.
struct Sample<'a> {
    plan: &'a ModelVsRealPlan,
    runner: ScenarioRunner,
    first_seed: u64,
    runs: Vec<ComparedRunMetrics>,
}

impl<'a> Sample<'a> {
    fn new(plan: &'a ModelVsRealPlan, first_seed: u64) -> Sample<'a> {
        let version = Behaviour::named("9.1").expect("a behaviour");
        Sample {
            plan,
            runner: ScenarioRunner::new(plan.plan().clone(), version),
            first_seed,
            runs: Vec::new(),
        }
    }
}

impl RunMetricsSource for Sample<'_> {
    type Error = Infallible;

    fn first(&mut self, count: usize) -> Result<&[ComparedRunMetrics], Infallible> {
        while self.runs.len() < count {
            let seed = self.first_seed + self.runs.len() as u64;
            self.runs.push(self.plan.measure(&mut self.runner, seed));
        }
        Ok(&self.runs[..count])
    }
}

/// Returns the library's scenarios that can be compared with real servers.
fn comparable_scenarios() -> Vec<ModelVsRealPlan> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    fs::read_dir(folder)
        .expect("scenarios/ can be read")
        .map(|entry| entry.expect("scenarios/ can be read").path())
        .filter(|path| path.extension().is_some_and(|ext| ext == "json"))
        .filter(|path| !path.ends_with("regressions.json"))
        .map(|path| load(&path).expect("a valid scenario"))
        .filter_map(|plan| ModelVsRealPlan::new(&plan, "9.1.0").ok())
        .collect()
}

#[test]
#[ignore = "slow: runs each scenario at least 140 times"]
fn a_correct_model_is_rejected_in_under_one_percent_of_comparisons() {
    let (mut compared, mut rejected) = (0, Vec::new());
    for plan in comparable_scenarios() {
        let mut model = Sample::new(&plan, 0);
        if model.runner.run(0, &mut NoTrace).events > MAX_EVENTS {
            continue;
        }
        for sample in 1..=SAMPLES {
            let mut other = Sample::new(&plan, sample * SEED_STRIDE);
            let Ok(comparison) = GroupSequentialTest::at_least(1).run(&mut other, &mut model);
            compared += 1;
            if comparison.differs() {
                rejected.push(format!("{}\n{}", plan.plan().name, comparison.table(false)));
            }
        }
    }
    println!("{} of {compared} comparisons differ", rejected.len());
    assert!(rejected.len() * 100 < compared, "{}", rejected.join("\n"));
}
