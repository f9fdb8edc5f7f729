//! `rebound conform --random`: scenarios that nobody wrote, on real servers. What differs is tried
//! again, and made small.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rebound_batch::Seeds;
use rebound_batch::files;
use rebound_conform::live::{Binary, LiveError, LiveRun, judge};
use rebound_conform::{Agreement, Envelope};
use rebound_sim::scenario::{Plan, parse};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::stories::Stories;
use super::trial::Trial;
use crate::exit::Failure;

/// How often in a row a difference must show: races that real servers decide otherwise once in a
/// while are no fault of the model.
const CONFIRMATIONS: u32 = 3;

/// What `--random` says of a run beside what was compared.
#[derive(Serialize, JsonSchema)]
pub struct RandomRun {
    /// The scenario's seed.
    pub seed: u64,
    /// What differed and then did not: it is not counted.
    pub once: Vec<String>,
    /// For what differs each time: the smallest scenario found in which it does.
    pub smallest: Option<MinimalScenario>,
}

/// A scenario in which real servers and the model differ each time.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Smallest")]
pub struct MinimalScenario {
    /// The scenario.
    pub scenario: Value,
    /// What both sides do in it.
    pub stories: Stories,
    /// Where it was kept; beside it, with `.txt` at the end, what differs and both stories.
    pub file: Option<String>,
}

/// A random scenario on one server.
pub struct RandomTrial<'a> {
    pub binary: &'a Binary,
    pub seed: u64,
    pub timeout: Duration,
    /// How many smaller scenarios are tried if it differs; each takes some seconds.
    pub tries: u32,
}

/// What came of it.
pub struct RandomOutcome {
    pub agreement: Agreement,
    pub thrown_away: u32,
    pub random: RandomRun,
}

/// One run.
struct Attempt {
    agreement: Agreement,
    /// None if it did not come to its end.
    run: Option<LiveRun>,
    thrown_away: u32,
}

/// Several runs of one scenario.
struct Attempts {
    /// What differed in all of them.
    persistent: BTreeSet<String>,
    /// What differed in any.
    observed: BTreeSet<String>,
    last: Attempt,
    thrown_away: u32,
}

/// The file's name of a seed's scenario.
pub fn name(seed: u64) -> String {
    format!("random-{seed}.json")
}

/// Writes the scenarios of all seeds.
///
/// # Errors
/// If a file cannot be written.
pub fn save_all(seeds: &Seeds, folder: &Path) -> Result<(), Failure> {
    for seed in seeds.0.clone() {
        let scenario = rebound_generate::drivable(seed);
        files::write_json(&folder.join(name(seed)), &scenario)?;
    }
    Ok(())
}

fn plan(scenario: &Value, seed: u64) -> Result<Arc<Plan>, Failure> {
    parse(&scenario.to_string(), &name(seed))
        .map(Arc::new)
        .map_err(|error| Failure::usage(error.to_string()))
}

impl RandomTrial<'_> {
    /// Drives the seed's scenario; if it differs each time, looks for the smallest that does, and
    /// keeps it in the folder.
    ///
    /// # Errors
    /// If the servers cannot be started, or a file cannot be written.
    pub fn run(&self, folder: Option<&Path>) -> Result<RandomOutcome, Failure> {
        let scenario = rebound_generate::drivable(self.seed);
        let first = self.repeat(&plan(&scenario, self.seed)?, None)?;
        let mut thrown_away = first.thrown_away;
        if first.persistent.is_empty() {
            return Ok(RandomOutcome {
                agreement: first.last.agreement,
                thrown_away,
                random: RandomRun {
                    seed: self.seed,
                    once: first.observed.into_iter().collect(),
                    smallest: None,
                },
            });
        }
        let wanted = first.persistent.clone();
        let mut best = first;
        let scenario = rebound_generate::smallest(scenario, self.tries, |smaller| {
            let smaller = plan(smaller, self.seed)?;
            if !rebound_sim::scenario::undrivable(&smaller).is_empty() {
                return Ok(false);
            }
            let attempts = self.repeat(&smaller, Some(&wanted))?;
            thrown_away += attempts.thrown_away;
            let differs = !attempts.persistent.is_empty();
            if differs {
                best = attempts;
            }
            Ok::<_, Failure>(differs)
        })?;
        let mut smallest = MinimalScenario {
            stories: Stories::tell(
                &plan(&scenario, self.seed)?,
                self.binary.behaviour,
                best.last.run.as_ref(),
            ),
            scenario,
            file: None,
        };
        if let Some(folder) = folder {
            smallest.save(folder, self, &best.last.agreement)?;
        }
        Ok(RandomOutcome {
            agreement: best.last.agreement,
            thrown_away,
            random: RandomRun {
                seed: self.seed,
                once: Vec::new(),
                smallest: Some(smallest),
            },
        })
    }

    /// Drives a scenario for as long as something differs each time, of what is `wanted` if that is
    /// given.
    fn repeat(
        &self,
        plan: &Arc<Plan>,
        wanted: Option<&BTreeSet<String>>,
    ) -> Result<Attempts, LiveError> {
        let trial = Trial {
            binary: self.binary,
            plan,
            seed: 0,
            timeout: self.timeout,
        };
        let mut envelope = trial.envelope();
        let mut last = attempt(&trial, 1, &mut envelope)?;
        let mut thrown_away = last.thrown_away;
        let mut observed = differing(&last.agreement);
        let mut persistent = wanted.map_or_else(|| observed.clone(), |wanted| wanted & &observed);
        for n in 2..=CONFIRMATIONS {
            if persistent.is_empty() {
                break;
            }
            last = attempt(&trial, n, &mut envelope)?;
            thrown_away += last.thrown_away;
            let differing = differing(&last.agreement);
            persistent = &persistent & &differing;
            observed.extend(differing);
        }
        Ok(Attempts {
            persistent,
            observed,
            last,
            thrown_away,
        })
    }
}

/// # Errors
/// If the servers cannot be started.
fn attempt(trial: &Trial<'_>, n: u32, envelope: &mut Envelope) -> Result<Attempt, LiveError> {
    match trial.drive(n) {
        Ok(driven) => Ok(Attempt {
            agreement: trial.compare(&driven.run, n, envelope),
            run: Some(driven.run),
            thrown_away: driven.thrown_away,
        }),
        Err(error) if error.underway => Ok(Attempt {
            agreement: trial.agreement(n, vec![judge::no_end(&error)]),
            run: None,
            thrown_away: 0,
        }),
        Err(error) => Err(error),
    }
}

impl MinimalScenario {
    /// Where it is, or all of it.
    pub fn text(&self) -> String {
        match &self.file {
            Some(file) => format!("  smallest      {file}\n"),
            None => format!("  smallest      {}\n{}", self.scenario, self.stories.text()),
        }
    }

    /// Writes the scenario, and beside it what differs and what both sides did.
    fn save(
        &mut self,
        folder: &Path,
        trial: &RandomTrial<'_>,
        agreement: &Agreement,
    ) -> Result<(), Failure> {
        let name = format!("random-{}-{}", trial.seed, trial.binary.label);
        let path = folder.join(format!("{name}.json"));
        files::write_json(&path, &self.scenario)?;
        let log = format!("{}{}", agreement.table(), self.stories.text());
        files::write(&folder.join(format!("{name}.txt")), log.as_bytes())?;
        self.file = Some(path.display().to_string());
        Ok(())
    }
}

/// The names of what differs.
fn differing(agreement: &Agreement) -> BTreeSet<String> {
    let observations = agreement.observations.iter();
    let differing = observations.filter(|observation| observation.differs());
    differing.map(|o| o.what.clone()).collect()
}
