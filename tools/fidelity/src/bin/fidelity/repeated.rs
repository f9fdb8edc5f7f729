//! `fidelity live --repeat`: compares the distributions of repeated live runs with the model's.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use rebound_conform::ServerBinary;
use rebound_conform::report::LiveVsModelStatistics;
use rebound_fidelity::distributions::{PhaseTimesAndCounts, compare, not_compared};
use rebound_sim::scenario::Plan;

use crate::servers::lock;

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
