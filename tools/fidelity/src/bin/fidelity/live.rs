//! `fidelity live`: runs every scenario on every server binary, in parallel, and compares each run
//! with the model.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use clap::Args;
use rebound_batch::files;
use rebound_conform::ServerBinary;
use rebound_conform::report::{ConformResults, ConformRun};
use rebound_fidelity::live::{plan_for_seed, verdict};
use rebound_fidelity::recording::RecordingFileLine;
use rebound_fidelity::{ReferenceModelRuns, check_live_support};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{
    LiveUnsupportedFeature, Plan, live_obstacles, live_obstacles_except_random_faults,
    portable_file_name, shell_path,
};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use crate::Error;
use crate::repeated::RepeatedRunCollector;
use crate::scenarios::{LIBRARY, load_all};
use crate::servers::{ServerArguments, lock};
use crate::trial::{LagFreeLiveRun, LiveScenarioRunner};

#[derive(Args)]
pub struct Arguments {
    /// Scenario files, or folders, of which those with "live": true are taken
    #[arg(value_name = "SCENARIO", default_value = LIBRARY)]
    scenarios: Vec<PathBuf>,
    #[command(flatten)]
    servers: ServerArguments,
    /// Repeat this simulated run, and confirm or refute its findings
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Run each scenario K times; 5 or more compare distributions too
    #[arg(long, value_name = "K", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeat: u32,
    /// Save the recordings in this folder
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// Print JSON, with the schema of `rebound conform`
    #[arg(long)]
    pub json: bool,
}

/// One live run.
struct LiveRunJob<'a> {
    binary: &'a ServerBinary,
    plan: &'a Arc<Plan>,
    /// `plan`, with its random faults fixed to those of the seed.
    driven: Arc<Plan>,
    left_out: Vec<LiveUnsupportedFeature>,
    n: u32,
}

/// The model's runs for each scenario path and behaviour. The first job that needs them computes
/// them.
type ModelRunCache = Mutex<BTreeMap<(String, &'static str), Arc<Mutex<ReferenceModelRuns>>>>;

/// Runs and compares all jobs. If one fails, `results` has the completed runs.
pub fn run(arguments: &Arguments, results: &mut ConformResults) -> Result<(), Error> {
    let binaries = arguments.servers.binaries()?;
    let plans = load_all(&arguments.scenarios, |plan| plan.document.live)?;
    for plan in &plans {
        check_supported(plan, arguments.seed)?;
    }
    if let Some(folder) = &arguments.record {
        files::prepare_folder(folder)?;
    }

    let mut items = Vec::new();
    for binary in &binaries {
        for plan in &plans {
            // The seed's random faults become fixed steps, except those that cannot run live.
            let (driven, left_out) = plan_for_seed(plan, arguments.seed.unwrap_or(0));
            items.extend((1..=arguments.repeat).map(|n| LiveRunJob {
                binary,
                plan,
                driven: driven.clone(),
                left_out: left_out.clone(),
                n,
            }));
        }
    }

    let envelopes = ModelRunCache::default();
    let repeats = RepeatedRunCollector::new(arguments.repeat, arguments.seed);
    let work = |item: &LiveRunJob<'_>| item.run_job(arguments, &envelopes, &repeats);
    let outcome = arguments.servers.run_all(&items, results, work);

    // The repeats of one scenario on one server have a single comparison of distributions.
    let first_repeats = items.iter().filter(|item| item.n == 1);
    results.together = first_repeats
        .filter_map(|item| repeats.take(item.binary, item.plan))
        .collect();
    outcome
}

/// Rejects a plan that live servers cannot run. With `--seed`, unsupported random faults are
/// allowed: they are left out and reported.
fn check_supported(plan: &Plan, seed: Option<u64>) -> Result<(), Error> {
    let steps = if seed.is_some() {
        live_obstacles_except_random_faults(plan)
    } else {
        live_obstacles(plan)
    };
    let Some(step) = steps.first() else {
        return Ok(());
    };
    let more = match steps.len() {
        1 => String::new(),
        _ => format!(", and {} more", steps.len() - 1),
    };
    Err(Error::from(format!(
        "{}: {}: cannot run on real servers: {}{more} (fidelity list {} lists all)",
        plan.path,
        step.place,
        step.why,
        shell_path(&plan.path)
    )))
}

impl LiveRunJob<'_> {
    /// Runs the scenario once on live servers, and compares that run with the model's runs.
    fn run_job(
        &self,
        arguments: &Arguments,
        envelopes: &ModelRunCache,
        repeats: &RepeatedRunCollector,
    ) -> Result<ConformRun, Error> {
        let trial = LiveScenarioRunner {
            binary: self.binary,
            plan: &self.driven,
            // With one seed for all repeats, live runs would vary less than the model's.
            seed: arguments.seed.unwrap_or(u64::from(self.n) - 1),
            timeout: arguments.servers.timeout(),
        };
        let LagFreeLiveRun { run, thrown_away } = trial.drive(self.n)?;
        repeats.add(self.binary, &self.driven, run.measured(&self.driven));

        // The envelope is the set of model runs with which a live run is compared. All jobs with
        // this scenario and behaviour share it.
        let version = self.binary.version;
        let key = (self.plan.path.clone(), version.name);
        let envelope = lock(envelopes)
            .entry(key)
            .or_insert_with(|| Arc::new(Mutex::new(trial.envelope())))
            .clone();
        let agreement = trial.compare(&run, self.n, &mut lock(&envelope));

        // With `--seed`, the live run also confirms or refutes the model's findings for that seed.
        let findings = match arguments.seed {
            Some(seed) => {
                let model = ScenarioRunner::new(self.plan.clone(), version).run(seed, &mut NoTrace);
                verdict::judge_findings(&model, &run.judged)
            }
            None => Vec::new(),
        };

        let recording = match &arguments.record {
            Some(folder) => Some(save_recording(folder, self, &run.lines)?),
            None => None,
        };

        let not_judged = CheckId::ALL.into_iter().filter_map(|check| {
            Some(LiveUnsupportedFeature {
                place: check.name().to_owned(),
                why: check_live_support(check).err()?.to_owned(),
            })
        });
        Ok(ConformRun {
            thrown_away,
            not_judged: not_judged.collect(),
            left_out: self.left_out.clone(),
            findings,
            recording,
            ..ConformRun::new(&self.binary.path, agreement)
        })
    }
}

/// Writes a recording as JSON Lines and returns its path.
fn save_recording(
    folder: &Path,
    item: &LiveRunJob<'_>,
    lines: &[RecordingFileLine],
) -> Result<String, Error> {
    let name = format!(
        "{}-{}-{}.jsonl",
        item.binary.label,
        portable_file_name(&item.plan.name),
        item.n
    );
    let path: PathBuf = folder.join(name);
    let lines = lines
        .iter()
        .map(|line| Ok(serde_json::to_string(line)? + "\n"));
    let text: serde_json::Result<String> = lines.collect();
    files::write(&path, text?.as_bytes())?;
    Ok(path.display().to_string())
}
