//! `rebound conform --repeat`: compares the distributions of repeated live runs with the model's.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use rebound_conform::distributions::{PhaseTimesAndCounts, compare, not_compared};
use rebound_conform::live::ServerBinary;
use rebound_conform::recording::DRIVEN;
use rebound_conform::{ComparedAspect, ConformanceOutcome, format_observations};
use rebound_sim::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use super::live::lock;
use super::report::ConformRun;
use crate::output::{Output, Style};

/// A comparison of phase lengths and counts between repeated live runs and the model's runs.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Together")]
pub struct LiveVsModelStatistics {
    /// The path of the server binary.
    source: String,
    /// The server's short version name.
    label: String,
    /// The behaviour that it was compared with.
    #[serde(rename = "behaviour")]
    version: &'static str,
    /// The scenario's name.
    scenario: String,
    /// The number of live runs.
    runs: u32,
    /// The result for each distribution.
    observations: Vec<ComparedAspect>,
}

/// The overall result of [`LiveVsModelStatistics`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum LiveVsModelStatsVerdict {
    Agrees,
    Differs,
    NotCompared,
}

impl LiveVsModelStatistics {
    /// Restates a comparison in virtual time, which always covers several runs.
    pub fn of(run: &ConformRun) -> LiveVsModelStatistics {
        let real_runs = run.distributions.as_ref().map(|all| all.real_runs);
        LiveVsModelStatistics {
            source: run.source.clone(),
            label: run.agreement.label.clone(),
            version: run.agreement.version,
            scenario: run.agreement.variant.clone(),
            runs: real_runs.unwrap_or(1) as u32,
            observations: run.agreement.observations.clone(),
        }
    }

    pub fn verdict(&self) -> LiveVsModelStatsVerdict {
        let mut all = self.observations.iter();
        let agrees = all.any(|observation| observation.outcome == ConformanceOutcome::Agrees);
        if self.observations.iter().any(ComparedAspect::differs) {
            LiveVsModelStatsVerdict::Differs
        } else if agrees {
            LiveVsModelStatsVerdict::Agrees
        } else {
            LiveVsModelStatsVerdict::NotCompared
        }
    }

    /// Returns one line, or a table if `full` is set or the runs do not agree.
    pub fn text(&self, full: bool, out: &Output) -> String {
        let word = match self.verdict() {
            LiveVsModelStatsVerdict::Agrees => out.paint(Style::Good, "agrees"),
            LiveVsModelStatsVerdict::Differs => out.paint(Style::Bad, "DIFFERS"),
            LiveVsModelStatsVerdict::NotCompared => out.paint(Style::Warning, "not compared"),
        };
        let title = format!(
            "{word}  {} {DRIVEN}-{}, {} runs together, against {}",
            self.label, self.scenario, self.runs, self.version
        );

        if full || self.verdict() != LiveVsModelStatsVerdict::Agrees {
            return format!("{title}\n{}", format_observations(&self.observations));
        }
        let compared: u32 = self
            .observations
            .iter()
            .map(|observation| observation.compared)
            .sum();
        format!("{title}: {compared} distributions\n")
    }
}

/// The paths of a server binary and a scenario.
type ServerAndScenario = (PathBuf, String);

/// Collects measurements until all repeats of a scenario on a server have finished.
pub struct RepeatedRunCollector {
    /// The value of `--repeat`.
    repeat: u32,
    /// The value of `--seed`.
    seed: Option<u64>,
    measured: Mutex<BTreeMap<ServerAndScenario, Vec<PhaseTimesAndCounts>>>,
    compared: Mutex<BTreeMap<ServerAndScenario, LiveVsModelStatistics>>,
}

impl RepeatedRunCollector {
    pub fn new(repeat: u32, seed: Option<u64>) -> RepeatedRunCollector {
        RepeatedRunCollector {
            repeat,
            seed,
            measured: Mutex::default(),
            compared: Mutex::default(),
        }
    }

    /// Adds a run's measurements. The last repeat triggers the comparison.
    pub fn add(&self, binary: &ServerBinary, plan: &Arc<Plan>, run: PhaseTimesAndCounts) {
        if self.repeat == 1 {
            return;
        }

        // The lock is released before the comparison.
        let key = (binary.path.clone(), plan.path.clone());
        let runs = {
            let mut measured = lock(&self.measured);
            let runs = measured.entry(key.clone()).or_default();
            runs.push(run);
            if runs.len() < self.repeat as usize {
                return;
            }
            std::mem::take(runs)
        };

        let observations = match self.seed {
            None => compare(plan, binary.version, &runs),
            Some(_) => {
                not_compared("with --seed, clients make the same choices in every run".to_owned())
            }
        };
        let together = LiveVsModelStatistics {
            source: binary.path.display().to_string(),
            label: binary.label.clone(),
            version: binary.version.name,
            scenario: plan.name.clone(),
            runs: self.repeat,
            observations,
        };
        lock(&self.compared).insert(key, together);
    }

    /// Removes and returns the comparison, if all repeats have finished.
    pub fn take(&self, binary: &ServerBinary, plan: &Plan) -> Option<LiveVsModelStatistics> {
        let key = (binary.path.clone(), plan.path.clone());
        lock(&self.compared).remove(&key)
    }
}
