//! The runs of a scenario on a server, taken together: what `--repeat` is for.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use rebound_conform::distributions::{Measured, compare, not_compared};
use rebound_conform::live::Binary;
use rebound_conform::recording::DRIVEN;
use rebound_conform::{Observation, Outcome, rows};
use rebound_sim::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use super::live::lock;
use crate::output::{Output, Style};

/// All runs of a scenario on a server, taken together: whether lengths of phases and counts are
/// distributed as in the model's runs.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Together")]
pub struct RepeatedRuns {
    /// The server's binary.
    source: String,
    /// What its version is called.
    label: String,
    /// The model's behaviour that it was compared with.
    behaviour: &'static str,
    /// The scenario's name.
    scenario: String,
    /// How many runs of real servers there were.
    runs: u32,
    /// What was compared, or could not be.
    observations: Vec<Observation>,
}

/// What came of it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RepeatVerdict {
    Agrees,
    Differs,
    NotCompared,
}

impl RepeatedRuns {
    /// Whether all that was compared agrees.
    pub fn verdict(&self) -> RepeatVerdict {
        let mut all = self.observations.iter();
        let agrees = all.any(|one| one.outcome == Outcome::Agrees);
        if self.observations.iter().any(Observation::differs) {
            RepeatVerdict::Differs
        } else if agrees {
            RepeatVerdict::Agrees
        } else {
            RepeatVerdict::NotCompared
        }
    }

    /// In words: in full if asked for, and if it differs.
    pub fn text(&self, full: bool, out: &Output) -> String {
        let word = match self.verdict() {
            RepeatVerdict::Agrees => out.paint(Style::Good, "agrees"),
            RepeatVerdict::Differs => out.paint(Style::Bad, "DIFFERS"),
            RepeatVerdict::NotCompared => out.paint(Style::Doubtful, "not compared"),
        };
        let (label, scenario, runs) = (&self.label, &self.scenario, self.runs);
        let title = format!("{word}  {label} {DRIVEN}-{scenario}, {runs} runs together");
        let title = format!("{title}, against {}", self.behaviour);
        if full || self.verdict() != RepeatVerdict::Agrees {
            return format!("{title}\n{}", rows(&self.observations));
        }
        let compared: u32 = self.observations.iter().map(|o| o.compared).sum();
        format!("{title}: {compared} distributions\n")
    }
}

/// A server's binary, and a scenario's file.
type RepeatKey = (PathBuf, String);

/// What has been measured of runs, and what came of those that are complete.
pub struct RepeatCollector {
    /// How many runs there are of each scenario on each server.
    repeat: u32,
    /// Whether all of them repeat one run of the model.
    seed: Option<u64>,
    measured: Mutex<BTreeMap<RepeatKey, Vec<Measured>>>,
    compared: Mutex<BTreeMap<RepeatKey, RepeatedRuns>>,
}

impl RepeatCollector {
    /// Nothing, yet.
    pub fn new(repeat: u32, seed: Option<u64>) -> RepeatCollector {
        RepeatCollector {
            repeat,
            seed,
            measured: Mutex::default(),
            compared: Mutex::default(),
        }
    }

    /// Adds a run of this plan. The last one compares them all.
    pub fn add(&self, binary: &Binary, plan: &Arc<Plan>, run: Measured) {
        if self.repeat == 1 {
            return;
        }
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
            None => compare(plan, binary.behaviour, &runs),
            Some(_) => {
                not_compared("with --seed, clients make the same choices in every run".to_owned())
            }
        };
        let together = RepeatedRuns {
            source: binary.path.display().to_string(),
            label: binary.label.clone(),
            behaviour: binary.behaviour.name,
            scenario: plan.name.clone(),
            runs: self.repeat,
            observations,
        };
        lock(&self.compared).insert(key, together);
    }

    /// What came of this scenario on this server, if all its runs were driven.
    pub fn take(&self, binary: &Binary, plan: &Plan) -> Option<RepeatedRuns> {
        let key = (binary.path.clone(), plan.path.clone());
        lock(&self.compared).remove(&key)
    }
}
