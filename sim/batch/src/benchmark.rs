//! Runs the benchmark of builds, and spends its seeds on the cases whose answer is still open.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use rebound_sim::results::MODEL;
use rebound_trial::benchmark::{BenchmarkCase, BenchmarkRun, CaseComparison, required_evidence};
use rebound_trial::measure::Trial;
use schemars::JsonSchema;
use serde::Serialize;

use crate::error::RunError;
use crate::pool::{Pool, ResultOrder};
use crate::verify::RunSpec;
use crate::{Error, ProgressListener, Seeds};

/// The seeds of each case before its results affect its share.
const FIRST_SEEDS: usize = 2;

/// The options of [`benchmark`].
pub struct BenchmarkOptions {
    /// Two or more builds. Each is compared with the one before it.
    pub builds: Vec<BenchmarkedBuild>,
    /// Each case, with a trial for each build.
    pub cases: Vec<(&'static BenchmarkCase, Vec<Trial>)>,
    /// Each case runs these seeds in order, as far as the time allows.
    pub seeds: Seeds,
    /// The time after which only the first seed of a case is started.
    pub max_time: Option<Duration>,
    pub threads: usize,
}

/// A server binary or a modelled version.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BenchmarkedBuild {
    /// The value of `--label`, or else the path or the name that selected it.
    pub label: String,
    /// Its version, with the hash of a binary.
    pub behaviour: &'static str,
}

/// The result of `rebound compare --format json` without a scenario.
#[derive(Debug, Serialize, JsonSchema)]
pub struct BenchmarkReport {
    /// Always `rebound.benchmark/1`.
    pub schema: &'static str,
    /// The model version.
    pub model: &'static str,
    /// The first seed of each case, as a decimal string.
    pub first_seed: String,
    /// True if Ctrl-C or an error ended the benchmark.
    pub interrupted: bool,
    /// Each build against the one before it.
    pub comparisons: Vec<BuildComparison>,
}

/// Two builds in all cases.
#[derive(Debug, Serialize, JsonSchema)]
pub struct BuildComparison {
    /// The baseline, and the build that is compared with it.
    pub builds: [BenchmarkedBuild; 2],
    /// One entry for each case.
    pub cases: Vec<BenchmarkRow>,
}

/// Two builds in one case.
#[derive(Debug, Serialize, JsonSchema)]
pub struct BenchmarkRow {
    /// The value of `--case` that selects it.
    pub case: &'static str,
    /// The fault, in a sentence or two.
    pub description: String,
    #[serde(flatten)]
    pub result: CaseComparison,
    #[serde(skip)]
    pub event: &'static str,
    #[serde(skip)]
    pub first_seed: u64,
    /// The first seed on each build.
    #[serde(skip)]
    pub first_runs: [RunSpec; 2],
}

impl BenchmarkReport {
    pub fn is_conclusive(&self) -> bool {
        let mut rows = self.comparisons.iter().flat_map(|it| &it.cases);
        !self.interrupted && rows.all(|it| it.result.is_conclusive())
    }
}

/// The finished seeds of one case.
#[derive(Clone, Default)]
struct CaseRuns {
    /// A run on each build, for each seed.
    seeds: Vec<Vec<BenchmarkRun>>,
    /// The events of all runs, as a measure of cost that does not depend on the machine.
    events: u64,
}

/// Also returns the number of events.
fn execute(trial: &Trial, seed: u64) -> Result<(BenchmarkRun, u64), Error> {
    let mut events = 0;
    let run = BenchmarkRun::measure(trial, |plan, observer| {
        let (report, _) = RunSpec::new(plan, trial.behaviour, seed).try_run(observer)?;
        events += report.events;
        Ok(report)
    });
    match run {
        Ok(run) => Ok((run, events)),
        Err(RunError::Process(why)) => Ok((BenchmarkRun::NotMeasured(why.to_string()), 0)),
        Err(RunError::Job(error)) => Err(error),
    }
}

impl BenchmarkOptions {
    /// Compares the build with the index `new` with the one before it.
    fn compare(&self, runs: &CaseRuns, new: usize) -> CaseComparison {
        let pairs = runs
            .seeds
            .iter()
            .map(|it| [it[new - 1].clone(), it[new].clone()]);
        CaseComparison::new(
            pairs.collect(),
            required_evidence(self.cases.len() * (self.builds.len() - 1)),
        )
    }

    /// Returns the next jobs, as the indices of a case and of a seed. An expensive case gets fewer
    /// seeds than a cheap one that is equally open, but more time.
    fn next_round(&self, finished: &[CaseRuns]) -> Vec<(usize, usize)> {
        let shares = Vec::from_iter(finished.iter().map(|runs| {
            let openness = (1..self.builds.len()).map(|new| self.compare(runs, new).openness());
            let cost = runs.events / runs.seeds.len().max(1) as u64;
            openness.fold(0.0, f64::max) / (cost.max(500) as f64).powf(0.75)
        }));
        let size = 4 * self.threads.max(1);
        let mut jobs = Vec::from_iter(finished.iter().enumerate().flat_map(|(case, runs)| {
            (runs.seeds.len()..self.seeds.count() as usize)
                .take(size)
                .map(move |seed| (case, seed))
        }));
        jobs.sort_by_key(|&(case, seed)| {
            (seed.min(FIRST_SEEDS), (seed as f64 / shares[case]) as u64)
        });
        jobs.truncate(size);
        jobs
    }

    fn first_run(&self, trial: &Trial) -> RunSpec {
        RunSpec::new(trial.plan.clone(), trial.behaviour, self.seeds.0.start)
    }

    fn report(&self, finished: &[CaseRuns], interrupted: bool) -> BenchmarkReport {
        let comparisons =
            (1..self.builds.len()).map(|new| BuildComparison {
                builds: [new - 1, new].map(|it| self.builds[it].clone()),
                cases: Vec::from_iter(self.cases.iter().zip(finished).map(
                    |((case, trials), runs)| BenchmarkRow {
                        case: case.name,
                        description: String::from_iter(
                            trials[0].plan.written["description"].as_str(),
                        ),
                        result: self.compare(runs, new),
                        event: case.event,
                        first_seed: self.seeds.0.start,
                        first_runs: [new - 1, new].map(|build| self.first_run(&trials[build])),
                    },
                )),
            });
        BenchmarkReport {
            schema: "rebound.benchmark/1",
            model: MODEL,
            first_seed: self.seeds.0.start.to_string(),
            interrupted,
            comparisons: comparisons.collect(),
        }
    }
}

/// Returns the finished seeds, and any error that has ended the benchmark. The listener gets the
/// number of finished seeds of all cases.
pub fn benchmark(
    options: &BenchmarkOptions,
    listener: &mut impl ProgressListener<u64>,
) -> (BenchmarkReport, Result<(), Error>) {
    let (began, pool) = (
        Instant::now(),
        Pool::new(options.threads, ResultOrder::OfJobs),
    );
    let may_start = |(_, seed): &(usize, usize)| {
        *seed == 0 || options.max_time.is_none_or(|it| began.elapsed() < it)
    };
    let work = |(): &mut (), (case, seed): (usize, usize)| {
        let runs = options.cases[case]
            .1
            .iter()
            .map(|trial| execute(trial, options.seeds.0.start + seed as u64));
        Ok((case, runs.collect::<Result<(Vec<_>, Vec<_>), Error>>()?))
    };
    let mut finished = vec![CaseRuns::default(); options.cases.len()];
    let mut flow = ControlFlow::Continue(());
    while flow.is_continue() {
        let earlier: usize = finished.iter().map(|it| it.seeds.len()).sum();
        let jobs = options
            .next_round(&finished)
            .into_iter()
            .take_while(may_start);
        let round = pool.results_observed(
            jobs,
            || (),
            work,
            |done| {
                flow = listener.progress(&((earlier + done.len()) as u64));
                flow
            },
        );
        match round {
            Err(error) => return (options.report(&finished, true), Err(error)),
            Ok(results) if results.is_empty() => break,
            Ok(results) => {
                for (case, (runs, events)) in results {
                    finished[case].seeds.push(runs);
                    finished[case].events += events.iter().sum::<u64>();
                }
            }
        }
    }
    (options.report(&finished, flow.is_break()), Ok(()))
}
