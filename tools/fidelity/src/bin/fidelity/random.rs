//! `fidelity random`: runs generated scenarios on live servers, then confirms and minimises any
//! difference from the model.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use rebound_batch::{Seeds, files};
use rebound_conform::ServerBinary;
use rebound_conform::agreement::ModelAgreement;
use rebound_conform::report::{
    ConformResults, ConformRun, MinimisedMismatchScenario, RandomScenarioResult,
};
use rebound_conform::stories::{LiveAndModelEvents, story, story_filter};
use rebound_fidelity::live::{LiveError, LiveRunResult, verdict};
use rebound_fidelity::{ReferenceModelRuns, after_warm_up, agreement_table};
use rebound_sim::scenario::{Plan, validate_document};
use rebound_sim::trace::Sink;
use rebound_view::NarratingSink;
use serde_json::Value;

use crate::Error;
use crate::servers::ServerArguments;
use crate::trial::LiveScenarioRunner;

#[derive(Args)]
pub struct Arguments {
    /// Generate a scenario for each of these seeds
    #[arg(value_name = "A..B")]
    seeds: Seeds,
    #[command(flatten)]
    servers: ServerArguments,
    /// Save the generated scenarios and minimised differences in this folder
    #[arg(long, short, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Number of smaller scenarios to try when minimising a difference
    #[arg(long, value_name = "N", default_value_t = 60)]
    tries: u32,
    /// Print JSON, with the schema of `rebound conform`
    #[arg(long)]
    pub json: bool,
}

/// The number of consecutive runs that must show a difference. A race that real servers
/// occasionally resolve the other way is not a bug in the model.
const CONFIRMATIONS: u32 = 3;

/// A random scenario on one server.
struct LiveRandomScenarioJob<'a> {
    binary: &'a ServerBinary,
    seed: u64,
    timeout: Duration,
    /// The most candidates to try when minimising. Each takes a few seconds.
    tries: u32,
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

/// Runs the scenario of each seed on every binary. If one fails, `results` has the completed runs.
pub fn run(arguments: &Arguments, results: &mut ConformResults) -> Result<(), Error> {
    let binaries = arguments.servers.binaries()?;
    let folder = arguments.out.as_deref();
    if let Some(folder) = folder {
        files::prepare_folder(folder)?;
    }

    // Seeds are the outer loop, so that the lowest seeds finish first on all servers.
    let mut jobs = Vec::new();
    for seed in arguments.seeds.0.clone() {
        if let Some(folder) = folder {
            files::write_json(&folder.join(name(seed)), &rebound_generate::drivable(seed))?;
        }
        jobs.extend(binaries.iter().map(|binary| LiveRandomScenarioJob {
            binary,
            seed,
            timeout: arguments.servers.timeout(),
            tries: arguments.tries,
        }));
    }
    arguments
        .servers
        .run_all(&jobs, results, |job| job.run(folder))
}

/// Returns the file name for a seed's scenario.
fn name(seed: u64) -> String {
    format!("random-{seed}.json")
}

/// Validates a generated scenario.
fn plan(scenario: &Value, seed: u64) -> Result<Arc<Plan>, Error> {
    Ok(Arc::new(validate_document(scenario, &name(seed))?))
}

impl LiveRandomScenarioJob<'_> {
    /// Runs the seed's scenario. A persistent difference is minimised and saved in `folder`.
    ///
    /// # Errors
    /// If the servers cannot be started, or a file cannot be written.
    fn run(&self, folder: Option<&Path>) -> Result<ConformRun, Error> {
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
            Ok::<_, Error>(differs)
        })?;

        let last_run = confirmed.last_run;
        let stories = self.stories(&plan(&scenario, self.seed)?, last_run.run.as_ref());
        let mut file = None;
        if let Some(folder) = folder {
            let stem = format!("random-{}-{}", self.seed, self.binary.label);
            let path = folder.join(format!("{stem}.json"));
            files::write_json(&path, &scenario)?;
            let log = format!("{}{stories}", agreement_table(&last_run.agreement));
            files::write(&path.with_extension("txt"), log.as_bytes())?;
            file = Some(path.display().to_string());
        }

        Ok(ConformRun {
            thrown_away,
            random: Some(RandomScenarioResult {
                seed: self.seed,
                once: Vec::new(),
                smallest: Some(MinimisedMismatchScenario {
                    scenario,
                    stories,
                    file,
                }),
            }),
            ..ConformRun::new(&self.binary.path, last_run.agreement)
        })
    }

    /// Collects the events of `live`, if the run has finished, and those of the model.
    fn stories(&self, plan: &Arc<Plan>, live: Option<&LiveRunResult>) -> LiveAndModelEvents {
        let version = self.binary.version;
        let mut real = NarratingSink::new(plan, version, story_filter(plan), None, Vec::new());
        for record in live.iter().flat_map(|live| &live.records) {
            real.record(record);
        }

        // A live run starts once the replicas have connected, so skip the model's warm-up.
        let (postponed, begins) = after_warm_up(plan);
        LiveAndModelEvents {
            real: real.finish(),
            model: story(&Arc::new(postponed), begins, version, 0),
            seed: 0,
        }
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

/// Returns the names of the observations that differ.
fn differing_observations(agreement: &ModelAgreement) -> BTreeSet<String> {
    let observations = agreement.observations.iter();
    let differing = observations.filter(|observation| observation.differs());
    differing.map(|o| o.what.clone()).collect()
}
