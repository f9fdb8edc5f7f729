//! `rebound conform --random --real-time`: runs random scenarios on live servers, then confirms and minimises
//! any difference from the model.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rebound_batch::Seeds;
use rebound_conform::live::{LiveError, LiveRunResult, ServerBinary, verdict};
use rebound_conform::{ModelAgreement, ReferenceModelRuns};
use rebound_sim::scenario::{Plan, escape, validate_document};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::report::ConformRun;
use super::stories::LiveAndModelEvents;
use super::trial::LiveScenarioRunner;
use crate::exit::Failure;
use crate::render::text::table::TextAlign::Left;
use crate::writer;

/// The number of consecutive runs that must show a difference. A race that real servers
/// occasionally resolve the other way is not a bug in the model.
const CONFIRMATIONS: u32 = 3;

/// The part of a run's result that is specific to `--random`.
#[derive(Serialize, JsonSchema)]
#[serde(rename = "RandomRun")]
pub struct RandomScenarioResult {
    /// The scenario's seed.
    pub seed: u64,
    /// Observations that differed only intermittently. They do not count as differences.
    pub once: Vec<String>,
    /// The smallest scenario found that shows a persistent difference, if there is one.
    pub smallest: Option<MinimisedMismatchScenario>,
}

/// A minimised scenario in which real servers and the model differ.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Smallest")]
pub struct MinimisedMismatchScenario {
    /// The scenario, as in a scenario file.
    pub scenario: Value,
    /// The events on real servers and in the model.
    pub stories: LiveAndModelEvents,
    /// The path of the saved scenario. A `.txt` file next to it has the differences and the events.
    pub file: Option<String>,
}

/// A random scenario on one server.
pub struct LiveRandomScenarioJob<'a> {
    pub binary: &'a ServerBinary,
    pub seed: u64,
    pub timeout: Duration,
    /// The most candidates to try when minimising. Each takes a few seconds.
    pub tries: u32,
}

/// One live run and its comparison.
struct ComparedLiveRun {
    agreement: ModelAgreement,
    /// `None` if the run did not finish.
    run: Option<LiveRunResult>,
    thrown_away: u32,
}

/// Consecutive runs of one scenario.
struct RepeatedLiveRunMismatches {
    /// The observations that differed in every run.
    persistent: BTreeSet<String>,
    /// The observations that differed in any run.
    observed: BTreeSet<String>,
    last_run: ComparedLiveRun,
    thrown_away: u32,
}

/// Returns the file name for a seed's scenario.
pub fn name(seed: u64) -> String {
    format!("random-{seed}.json")
}

/// Writes the scenario of each seed to `folder`.
pub fn save_all(seeds: &Seeds, folder: &Path) -> Result<(), Failure> {
    for seed in seeds.0.clone() {
        let scenario = rebound_generate::drivable(seed);
        writer::write_scenario(&folder.join(name(seed)), &scenario)?;
    }
    Ok(())
}

/// Validates a generated scenario.
pub fn plan(scenario: &Value, seed: u64) -> Result<Arc<Plan>, Failure> {
    let plan = validate_document(scenario, &name(seed));
    plan.map(Arc::new).map_err(Failure::usage)
}

impl LiveRandomScenarioJob<'_> {
    /// Runs the seed's scenario. A persistent difference is minimised and saved in `folder`.
    ///
    /// # Errors
    /// If the servers cannot be started, or a file cannot be written.
    pub fn run(&self, folder: Option<&Path>) -> Result<ConformRun, Failure> {
        let scenario = rebound_generate::drivable(self.seed);
        let first = self.repeat_to_confirm(&plan(&scenario, self.seed)?, None)?;
        let mut thrown_away = first.thrown_away;
        if first.persistent.is_empty() {
            return Ok(ConformRun {
                thrown_away,
                random: Some(RandomScenarioResult {
                    seed: self.seed,
                    once: first.observed.into_iter().collect(),
                    smallest: None,
                }),
                ..ConformRun::new(&self.binary.path, first.last_run.agreement)
            });
        }

        // A smaller scenario is accepted only if it keeps one of the original differences.
        let wanted = first.persistent.clone();
        let mut confirmed = first;
        let scenario = rebound_generate::smallest(scenario, self.tries, |smaller| {
            let smaller = plan(smaller, self.seed)?;
            if !rebound_sim::scenario::live_obstacles(&smaller).is_empty() {
                return Ok(false);
            }
            let attempts = self.repeat_to_confirm(&smaller, Some(&wanted))?;
            thrown_away += attempts.thrown_away;
            let differs = !attempts.persistent.is_empty();
            if differs {
                confirmed = attempts;
            }
            Ok::<_, Failure>(differs)
        })?;

        let mut smallest = MinimisedMismatchScenario {
            stories: LiveAndModelEvents::collect(
                &plan(&scenario, self.seed)?,
                self.binary.version,
                confirmed.last_run.run.as_ref(),
            ),
            scenario,
            file: None,
        };
        if let Some(folder) = folder {
            let stem = format!("random-{}-{}", self.seed, self.binary.label);
            smallest.save(folder, &stem, &confirmed.last_run.agreement.table())?;
        }

        Ok(ConformRun {
            thrown_away,
            random: Some(RandomScenarioResult {
                seed: self.seed,
                once: Vec::new(),
                smallest: Some(smallest),
            }),
            ..ConformRun::new(&self.binary.path, confirmed.last_run.agreement)
        })
    }

    /// Runs `plan` up to [`CONFIRMATIONS`] times, while some difference persists. If `wanted` is
    /// given, only those differences count.
    fn repeat_to_confirm(
        &self,
        plan: &Arc<Plan>,
        wanted: Option<&BTreeSet<String>>,
    ) -> Result<RepeatedLiveRunMismatches, LiveError> {
        let trial = LiveScenarioRunner {
            binary: self.binary,
            plan,
            seed: 0,
            timeout: self.timeout,
        };
        // The envelope is the set of model runs with which each live run is compared.
        let mut envelope = trial.envelope();
        let mut last = run_attempt(&trial, 1, &mut envelope)?;
        // An attempt is thrown away and repeated if the machine was too busy to keep time.
        let mut thrown_away = last.thrown_away;
        let mut observed = differing_observations(&last.agreement);
        let mut persistent = wanted.map_or_else(|| observed.clone(), |wanted| wanted & &observed);

        for n in 2..=CONFIRMATIONS {
            if persistent.is_empty() {
                break;
            }
            last = run_attempt(&trial, n, &mut envelope)?;
            thrown_away += last.thrown_away;
            let differing = differing_observations(&last.agreement);
            persistent = &persistent & &differing;
            observed.extend(differing);
        }

        Ok(RepeatedLiveRunMismatches {
            persistent,
            observed,
            last_run: last,
            thrown_away,
        })
    }
}

/// Runs the trial once. A run that starts but does not finish counts as a difference, not an error.
fn run_attempt(
    trial: &LiveScenarioRunner<'_>,
    n: u32,
    envelope: &mut ReferenceModelRuns,
) -> Result<ComparedLiveRun, LiveError> {
    match trial.drive(n) {
        Ok(driven) => Ok(ComparedLiveRun {
            agreement: trial.compare(&driven.run, n, envelope),
            run: Some(driven.run),
            thrown_away: driven.thrown_away,
        }),
        Err(error) if error.underway => Ok(ComparedLiveRun {
            agreement: trial.agreement(n, vec![verdict::aborted_run(&error)]),
            run: None,
            thrown_away: 0,
        }),
        Err(error) => Err(error),
    }
}

impl MinimisedMismatchScenario {
    /// Returns the saved file's path, or else the scenario and the events themselves.
    pub fn text(&self) -> String {
        match &self.file {
            Some(file) => field("smallest", &escape(file)),
            None => field("smallest", &self.scenario.to_string()) + &self.stories.text(),
        }
    }

    /// Writes the scenario, and a text file with the comparison's `table` and the events.
    pub fn save(&mut self, folder: &Path, stem: &str, table: &str) -> Result<(), Failure> {
        let path = folder.join(format!("{stem}.json"));
        writer::write_scenario(&path, &self.scenario)?;
        let log = format!("{table}{}", self.stories.text());
        writer::write_report(&folder.join(format!("{stem}.txt")), &log)?;
        self.file = Some(path.display().to_string());
        Ok(())
    }
}

/// Returns one labelled line of a run's details.
pub fn field(label: &str, value: &str) -> String {
    format!("  {}{value}\n", Left.pad(label, 14))
}

/// Returns the names of the observations that differ.
fn differing_observations(agreement: &ModelAgreement) -> BTreeSet<String> {
    let observations = agreement.observations.iter();
    let differing = observations.filter(|observation| observation.differs());
    differing.map(|o| o.what.clone()).collect()
}
