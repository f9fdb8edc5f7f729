//! `rebound conform --real-time`: runs every scenario on every server binary, in parallel, and
//! compares each run with the model.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rebound_batch::pool::{Pool, ResultOrder};
use rebound_conform::live::{ServerBinary, plan_for_seed, verdict};
use rebound_conform::recording::RecordingFileLine;
use rebound_conform::{ReferenceModelRuns, check_live_support};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{
    LiveRunObstacle, Plan, live_obstacles, live_obstacles_except_random_faults, portable_file_name,
    shell_path,
};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use super::Arguments;
use super::list::LiveUnsupportedFeature;
use super::random::{self, LiveRandomScenarioJob};
use super::repeated::RepeatedRunCollector;
use super::report::{ConformResults, ConformRun};
use super::scenarios::load_selected;
use super::trial::{LagFreeLiveRun, LiveScenarioRunner};
use crate::exit::Failure;
use crate::output::Output;
use crate::panic::catch;
use crate::writer::{self, OutputKind};

/// One live run.
struct LiveRunJob<'a> {
    binary: &'a ServerBinary,
    plan: &'a Arc<Plan>,
    /// `plan`, with its random faults fixed to those of the seed.
    driven: Arc<Plan>,
    left_out: Vec<LiveRunObstacle>,
    n: u32,
}

/// The model's runs for each scenario path and behaviour. The first job that needs them computes
/// them.
type ModelRunCache = Mutex<BTreeMap<(String, &'static str), Arc<Mutex<ReferenceModelRuns>>>>;

/// Runs and compares all jobs. If one fails, the completed runs are returned with the failure.
///
/// # Errors
/// If a scenario is invalid.
pub fn run(
    arguments: &Arguments,
    binaries: &[ServerBinary],
    out: &Output,
) -> Result<ConformResults, Failure> {
    let plans = load_selected(arguments)?;
    for plan in &plans {
        check_supported(plan, arguments.seed)?;
    }

    let timeout = Duration::from_secs(arguments.timeout);
    if let Some(seeds) = &arguments.random {
        if let Some(folder) = &arguments.out {
            random::save_all(seeds, folder)?;
        }
        return Ok(run_random(
            arguments,
            seeds.0.clone(),
            binaries,
            timeout,
            out,
        ));
    }

    let mut items = Vec::new();
    for binary in binaries {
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
    let (runs, failure) = run_all(&items, arguments.jobs, out, |item| {
        let name = || format!("while running {}", item.plan.path);
        catch(name, || {
            item.run_job(arguments, timeout, &envelopes, &repeats)
        })?
    });

    // The repeats of one scenario on one server have a single comparison of distributions.
    let first_repeats = items.iter().filter(|item| item.n == 1);
    Ok(ConformResults {
        runs,
        together: first_repeats
            .filter_map(|item| repeats.take(item.binary, item.plan))
            .collect(),
        failure,
        ..ConformResults::default()
    })
}

/// Runs the random scenario of each seed on every binary.
fn run_random(
    arguments: &Arguments,
    seeds: std::ops::Range<u64>,
    binaries: &[ServerBinary],
    timeout: Duration,
    out: &Output,
) -> ConformResults {
    // Seeds are the outer loop, so that the lowest seeds finish first on all servers.
    let jobs: Vec<LiveRandomScenarioJob<'_>> = seeds
        .flat_map(|seed| {
            binaries.iter().map(move |binary| LiveRandomScenarioJob {
                binary,
                seed,
                timeout,
                tries: arguments.tries,
            })
        })
        .collect();

    let (runs, failure) = run_all(&jobs, arguments.jobs, out, |job| {
        let name = || format!("while running {}", random::name(job.seed));
        catch(name, || job.run(arguments.out.as_deref()))?
    });
    ConformResults {
        runs,
        failure,
        ..ConformResults::default()
    }
}

/// Calls `work` on `jobs` threads. Returns the runs in the order of `items`, and the first failure.
fn run_all<I: Sync>(
    items: &[I],
    jobs: u16,
    out: &Output,
    work: impl Fn(&I) -> Result<ConformRun, Failure> + Sync,
) -> (Vec<ConformRun>, Option<Failure>) {
    let bar = out.progress(items.len() as u64, "{bar:24} {pos}/{len} runs  {msg}");
    let mut runs = BTreeMap::new();
    let mut collect = |index: usize, run: ConformRun| {
        runs.insert(index, run);
        bar.inc(1);
    };
    let pool = Pool::new(usize::from(jobs), ResultOrder::AsDone);
    let outcome = pool.run(items, || (), |(), item, _| work(item).into(), &mut collect);
    bar.finish_and_clear();
    (runs.into_values().collect(), outcome.err())
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Rejects a plan that live servers cannot run. With `--seed`, unsupported random faults are
/// allowed: they are left out and reported.
fn check_supported(plan: &Plan, seed: Option<u64>) -> Result<(), Failure> {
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
    Err(Failure::usage(format!(
        "{}: {}: cannot run on real servers: {}{more} (rebound conform --list {} lists all)",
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
        timeout: Duration,
        envelopes: &ModelRunCache,
        repeats: &RepeatedRunCollector,
    ) -> Result<ConformRun, Failure> {
        let trial = LiveScenarioRunner {
            binary: self.binary,
            plan: &self.driven,
            // With one seed for all repeats, live runs would vary less than the model's.
            seed: arguments.seed.unwrap_or(u64::from(self.n) - 1),
            timeout,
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
            left_out: self.left_out.iter().cloned().map(Into::into).collect(),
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
) -> Result<String, Failure> {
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
    let text = text.map_err(|why| Failure::usage(format!("cannot write a recording: {why}")))?;
    writer::write(&path, OutputKind::Recording, &text)?;
    Ok(path.display().to_string())
}
