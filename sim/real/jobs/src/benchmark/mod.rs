//! Runs the benchmark of builds, and spends its seeds on the cases whose answer is still open.

mod reach;
mod rule;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use rebound_pool::pool::{Pool, ResultOrder};
use rebound_pool::run_spec::RunSpec;
use rebound_pool::sample::work_of_run;
use rebound_pool::{Error, ProgressListener, Seeds};
use rebound_sim::results::MODEL;
use rebound_trial::benchmark::{
    BenchmarkMeasure, BenchmarkRun, BuildDifference, CaseComparison, CaseVerdict,
    ComparisonCriteria, PreparedCase, RegressionCheck, required_evidence,
};
use rebound_trial::measure::Trial;
use schemars::JsonSchema;
use serde::Serialize;

pub use reach::{PatchReach, WatchedPatch};

/// The seeds of each case before its results affect its share.
const FIRST_SEEDS: usize = 2;

/// A settled case stops at a multiple of this many seeds.
const BLOCK_SEEDS: usize = 20;

/// The seeds of a round under a budget of work. The last round decides the results, so its size must
/// not depend on the threads.
const BUDGETED_ROUND_SEEDS: usize = 32;

/// The claim of a settled case to the seeds that the user has asked for.
const SETTLED_OPENNESS: f64 = 0.1;

/// The options of [`benchmark`].
pub struct BenchmarkOptions {
    /// Two or more builds. Each is compared with the one before it.
    pub builds: Vec<BenchmarkedBuild>,
    pub cases: Vec<PreparedCase>,
    /// Each case runs these seeds in order, as far as the limits allow.
    pub seeds: Seeds,
    /// The time after which only the first seed of a case is started.
    pub max_time: Option<Duration>,
    /// The same limit in [events](work_of_run), which does not depend on the machine.
    pub max_work: Option<u64>,
    /// True if a case stops once further seeds would change nothing.
    pub stops_when_settled: bool,
    pub max_regression: Option<rebound_engine::Duration>,
    /// The patch that leads to the last build, from the one before it.
    pub patch: Option<WatchedPatch>,
    pub threads: usize,
}

/// A server binary or a modelled version.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BenchmarkedBuild {
    /// The value of `--label`, or else the path or the name that selected it.
    pub label: String,
    /// Its version, with the hash of a binary.
    #[serde(rename = "behaviour")]
    pub version: &'static str,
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
    /// The value of `--max-regression`.
    pub max_regression_ns: Option<u64>,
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
    /// The lines of `--diff` that the cases executed. Null, which means unknown, without that option
    /// and for all but the last comparison.
    pub reach: Option<PatchReach>,
}

/// Two builds in one case.
#[derive(Debug, Serialize, JsonSchema)]
pub struct BenchmarkRow {
    /// The value of `--failover` that selects it.
    pub case: String,
    /// The fault, in a sentence or two.
    pub description: String,
    /// The result of the comparison.
    pub verdict: CaseVerdict,
    /// Its effect on the exit code.
    pub check: RegressionCheck,
    /// The rule of a model that accounts for most of the change. Only the headline's cases have one.
    pub rule: Option<&'static str>,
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
    /// Returns the worst check of any comparison. An interrupted benchmark does not pass.
    pub fn check(&self) -> RegressionCheck {
        let best = if self.interrupted {
            RegressionCheck::Undecided
        } else {
            RegressionCheck::Passed
        };
        let checks = self.comparisons.iter().map(BuildComparison::check);
        checks.fold(best, Ord::max)
    }
}

impl BuildComparison {
    /// Returns the worst check of any case. Cases that say nothing about the second build do not pass.
    pub fn check(&self) -> RegressionCheck {
        let best = if self.has_compared_failover() && !self.misses_patch() {
            RegressionCheck::Passed
        } else {
            RegressionCheck::Undecided
        };
        self.cases.iter().map(|row| row.check).fold(best, Ord::max)
    }

    /// Returns whether either build has completed a failover in a seed that was measured on both.
    pub fn has_compared_failover(&self) -> bool {
        self.cases.iter().any(|row| row.result.has_any_recovery())
    }

    /// Returns whether there is a patch, and no case has executed a line of it.
    pub fn misses_patch(&self) -> bool {
        (self.reach.as_ref()).is_some_and(|reach| reach.reached() == 0)
    }

    /// Returns the largest loss and then the largest gain, each with the index of its case.
    pub fn leading_differences(&self) -> Vec<(usize, BuildDifference)> {
        let all = self.cases.iter().enumerate().flat_map(|(index, row)| {
            row.result
                .differences
                .iter()
                .map(move |difference| (index, *difference))
        });
        let largest = |is_worse| {
            let alike = all
                .clone()
                .filter(|(_, difference)| difference.is_worse() == is_worse);
            alike.min_by_key(|(_, difference)| Reverse(difference.size()))
        };
        [true, false].into_iter().filter_map(largest).collect()
    }
}

/// The finished seeds of one case.
#[derive(Clone, Default)]
struct CaseRuns {
    /// A run on each build, for each seed.
    seeds: Vec<Vec<BenchmarkRun>>,
    /// The [work](work_of_run) of all runs.
    events: u64,
    /// The IDs of the patch's lines that each of the last two builds has executed.
    reached_lines: [BTreeSet<u32>; 2],
    /// Its claim to further seeds, or `None` if seeds have finished since that was computed.
    share: Option<f64>,
}

impl CaseRuns {
    /// Adds the runs of one seed, in the order of the builds.
    fn add(&mut self, builds: Vec<ExecutedRun>) {
        // A line counts only if the run that executed it takes part in the comparison.
        if let [.., old, new] = &builds[..]
            && old.run.sample().is_some()
            && new.run.sample().is_some()
        {
            self.reached_lines[0].extend(&old.reached_lines);
            self.reached_lines[1].extend(&new.reached_lines);
        }

        self.events += builds.iter().map(|build| build.events).sum::<u64>();
        let runs = builds.into_iter().map(|build| build.run);
        self.seeds.push(runs.collect());
        self.share = None;
    }
}

/// One seed on one build.
struct ExecutedRun {
    run: BenchmarkRun,
    events: u64,
    reached_lines: BTreeSet<u32>,
}

fn execute(trial: &Trial, seed: u64) -> Result<ExecutedRun, Error> {
    let mut events = 0;
    let mut reached_lines = BTreeSet::new();
    let measured = BenchmarkRun::measure(trial, &mut reached_lines, |plan, observer| {
        let report = RunSpec::new(plan, trial.version, seed).run(observer)?;
        events += work_of_run(&trial.plan, trial.version, &report);
        Ok(report)
    });

    let run = match measured {
        Ok(run) => run,
        Err(Error::Process(why)) => BenchmarkRun::NotMeasured(why),
        Err(error) => return Err(error),
    };
    Ok(ExecutedRun {
        run,
        events,
        reached_lines,
    })
}

impl BenchmarkOptions {
    /// Compares the build with the index `new` with the one before it.
    fn compare(&self, case: &PreparedCase, runs: &CaseRuns, new: usize) -> CaseComparison {
        let pairs = runs
            .seeds
            .iter()
            .map(|builds| [builds[new - 1].clone(), builds[new].clone()]);
        let criteria = ComparisonCriteria {
            required: required_evidence(self.cases.len() * (self.builds.len() - 1)),
            pace: case.pace,
            may_never_recover: case.may_never_recover,
            max_regression: self.max_regression,
        };
        CaseComparison::new(pairs.collect(), criteria)
    }

    /// An expensive case gets fewer seeds than a cheap one that is equally open, but more time.
    fn share(&self, case: &PreparedCase, runs: &CaseRuns) -> f64 {
        let least = if self.stops_when_settled {
            0.0
        } else {
            SETTLED_OPENNESS
        };
        let openness = (1..self.builds.len()).map(|new| self.compare(case, runs, new).openness());
        let cost = runs.events / runs.seeds.len().max(1) as u64;
        openness.fold(least, f64::max) / (cost.max(500) as f64).sqrt()
    }

    /// Returns the next jobs, as the indices of a case and of a seed.
    fn next_round(&self, finished: &mut [CaseRuns]) -> Vec<(usize, usize)> {
        let mut blocks = Vec::new();
        for (index, (case, runs)) in self.cases.iter().zip(finished).enumerate() {
            // A share is a case's relative claim to further seeds. Zero means that more seeds would
            // not change its result.
            let share = runs.share.unwrap_or_else(|| self.share(case, runs));
            runs.share = Some(share);

            // A case is judged after the same numbers of seeds with any number of threads.
            let next = runs.seeds.len();
            let is_settled = share == 0.0 && next.is_multiple_of(BLOCK_SEEDS);
            if is_settled {
                continue;
            }
            let mut end = self.seeds.count() as usize;
            if self.stops_when_settled {
                end = end.min((next + 1).next_multiple_of(BLOCK_SEEDS));
            }
            blocks.push((index, next..end, share));
        }

        let size = match self.max_work {
            Some(_) => BUDGETED_ROUND_SEEDS,
            None => 4 * self.threads.max(1),
        };
        let mut jobs = Vec::new();
        for (case, seeds, share) in blocks {
            // Every case gets its first seeds. Later ones go to the cases in proportion to share.
            let priority = |seed: usize| (seed.min(FIRST_SEEDS), (seed as f64 / share) as u64);
            jobs.extend(seeds.take(size).map(|seed| (priority(seed), case, seed)));
        }
        jobs.sort_unstable();
        jobs.into_iter()
            .take(size)
            .map(|(_, case, seed)| (case, seed))
            .collect()
    }

    fn first_run(&self, trial: &Trial) -> RunSpec {
        RunSpec::new(trial.plan.clone(), trial.version, self.seeds.0.start)
    }

    fn row(&self, case: &PreparedCase, runs: &CaseRuns, new: usize) -> BenchmarkRow {
        let description = case.trials[0].plan.document.description.as_deref();
        let result = self.compare(case, runs, new);
        BenchmarkRow {
            case: case.name.clone(),
            description: description.unwrap_or_default().to_owned(),
            verdict: result.verdict(),
            check: result.check(),
            rule: None,
            result,
            event: case.event,
            first_seed: self.seeds.0.start,
            first_runs: [new - 1, new].map(|build| self.first_run(&case.trials[build])),
        }
    }

    fn add_rules(&self, report: &mut BenchmarkReport, pool: &Pool) {
        for (old, comparison) in report.comparisons.iter_mut().enumerate() {
            for (index, difference) in comparison.leading_differences() {
                if difference.measure == BenchmarkMeasure::Outage {
                    let trials = &self.cases[index].trials;
                    let row = &mut comparison.cases[index];
                    row.rule = rule::find_responsible(row, &trials[old], &trials[old + 1], pool);
                }
            }
        }
    }

    fn reach(&self, finished: &[CaseRuns]) -> Option<PatchReach> {
        let patch = self.patch.as_ref()?;
        let reached = [0, 1].map(|build| {
            let lines = finished.iter().flat_map(|runs| &runs.reached_lines[build]);
            lines.copied().collect()
        });
        Some(patch.summarize(&reached))
    }

    fn report(&self, finished: &[CaseRuns], interrupted: bool) -> BenchmarkReport {
        let comparisons = (1..self.builds.len()).map(|new| {
            let cases = self.cases.iter().zip(finished);
            let is_last = new == self.builds.len() - 1;
            BuildComparison {
                reach: if is_last { self.reach(finished) } else { None },
                builds: [new - 1, new].map(|build| self.builds[build].clone()),
                cases: cases
                    .map(|(case, runs)| self.row(case, runs, new))
                    .collect(),
            }
        });
        BenchmarkReport {
            schema: "rebound.benchmark/1",
            model: MODEL,
            first_seed: self.seeds.0.start.to_string(),
            interrupted,
            max_regression_ns: self.max_regression.map(|limit| limit.0),
            comparisons: comparisons.collect(),
        }
    }
}

/// Returns the finished seeds, and any error that has ended the benchmark. The listener gets the
/// number of finished seeds of all cases, and the work of the finished rounds.
pub fn benchmark(
    options: &BenchmarkOptions,
    listener: &mut impl ProgressListener<(u64, u64)>,
) -> (BenchmarkReport, Result<(), Error>) {
    let began = Instant::now();
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);

    let has_time = || options.max_time.is_none_or(|limit| began.elapsed() < limit);
    let work = |(case, seed): (usize, usize)| {
        let runs = options.cases[case]
            .trials
            .iter()
            .map(|trial| execute(trial, options.seeds.0.start + seed as u64));
        Ok((case, runs.collect::<Result<Vec<_>, Error>>()?))
    };

    let mut finished = vec![CaseRuns::default(); options.cases.len()];
    let mut flow = ControlFlow::Continue(());
    while flow.is_continue() {
        let earlier: usize = finished.iter().map(|runs| runs.seeds.len()).sum();
        let spent: u64 = finished.iter().map(|runs| runs.events).sum();
        let has_budget = options.max_work.is_none_or(|limit| spent < limit);

        let jobs = options
            .next_round(&mut finished)
            .into_iter()
            .take_while(|(_, seed)| *seed == 0 || (has_budget && has_time()));
        let round = pool.map_observed(jobs, work, |done| {
            flow = listener.progress(&((earlier + done.len()) as u64, spent));
            flow
        });
        match round {
            Err(error) => return (options.report(&finished, true), Err(error)),
            Ok(results) if results.is_empty() => break,
            Ok(results) => {
                for (case, builds) in results {
                    finished[case].add(builds);
                }
            }
        }
    }

    let mut report = options.report(&finished, flow.is_break());
    if !report.interrupted {
        options.add_rules(&mut report, &pool);
    }
    (report, Ok(()))
}
