//! An audit of a real server build, alone or against a baseline build.
//!
//! Each seed picks a setup (`setups`), searches it with the fault search of `sweep --swarm`, and
//! executes every run on both builds (`search`). Where the two runs differ in a `symptom`, further
//! seeds confirm the difference or dismiss it, and its scenario is shrunk (`evidence`).
//!
//! The user's `test_suite` runs first, and supplies further inputs, as does the `corpus` of earlier audits.
//! No seed needs the result of another one (`revisits`), so an audit can be sharded and resumed (`state`), and a range of
//! seeds gives the same report with any number of threads.

mod corpus;
mod coverage;
mod diagram;
mod evidence;
mod hangs;
mod hazards;
mod history;
mod info_fields;
mod logs;
mod outcome;
mod outline;
mod patch_survey;
mod recent_lines;
mod replies;
mod report;
mod revisits;
mod search;
mod setups;
mod state;
mod streams;
mod suspects;
mod test_suite;
mod variants;

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use rebound_batch::symptom::Symptom;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

pub use coverage::{SourceFileCoverage, WatchedSourceFile};
pub use diagram::{BuildDiagram, DiagramProcessState, ProcessStateLanes};
pub use evidence::{AuditEvidence, SeedComparison};
pub use evidence::{BuildStories, recognize_hazard};
pub use report::{AuditCoverage, AuditFinding, AuditReport, AuditVerdict};
pub(crate) use state::AuditCheckpointState;
pub use suspects::OpenSuspect;
pub use test_suite::SuiteCoverage;

use corpus::AuditCorpus;
use rebound_pool::checkpoint::Checkpointer;
use rebound_pool::error::Error;
use rebound_pool::observer::ProgressListener;
use rebound_pool::pool::{Pool, ResultOrder, StopFlag, break_if};
use rebound_pool::seeds::Seeds;
use revisits::SetupRevisits;
use search::{AuditContext, LiveAuditProgress, SearchedSeed};
use setups::AuditSetups;
use state::{AuditDirection, AuditTally};
use suspects::OpenSuspects;
use test_suite::SuiteAudit;

/// Returns the part of a time limit in which an audit starts new runs. The rest is reserved for
/// confirming and shrinking a late finding, which can have hundreds of steps.
fn search_time(limit: Duration) -> Duration {
    limit - (limit / 5).min(Duration::from_secs(600))
}

/// The options of [`audit`].
#[derive(Clone, Debug)]
pub struct AuditOptions {
    /// The build under audit.
    pub server: &'static Behaviour,
    /// The build to compare it with. Without one, only broken guarantees are reported.
    pub baseline: Option<&'static Behaviour>,
    /// The scenarios to search. If there are none, setups are generated and taken from `library`.
    pub scenarios: Vec<Arc<Plan>>,
    /// Scenarios to search beside the generated setups, with fewer clients.
    pub library: Vec<Arc<Plan>>,
    /// The seeds. Without a range, the audit continues from seed 0 until it is stopped.
    pub seeds: Option<Seeds>,
    /// The whole range, if `seeds` is one shard of it.
    pub part_of: Option<Seeds>,
    /// The source lines that `server` watches.
    pub watched: Vec<WatchedSourceFile>,
    /// Stops after the first seed that confirms a regression.
    pub fail_fast: bool,
    /// The number of worker threads.
    pub threads: usize,
    /// The checkpoint file.
    pub resume: Option<PathBuf>,
    /// The wall-clock time after which the audit stops.
    pub max_time: Option<Duration>,
    /// The command of a test suite that starts its own servers. It may be empty.
    pub suite: Vec<String>,
    /// The folder that carries inputs from one audit to the next.
    pub corpus: Option<PathBuf>,
    /// The shell-quoted options that have selected the builds, for the command that repeats the suite.
    pub build_arguments: String,
    /// True if the builds are the same in a run that reaches no changed line.
    pub changes_only_code: bool,
}

impl AuditOptions {
    /// Creates the options of an audit of `server` alone, with generated setups, that runs until it
    /// is stopped.
    pub fn new(server: &'static Behaviour) -> AuditOptions {
        AuditOptions {
            server,
            baseline: None,
            scenarios: Vec::new(),
            library: Vec::new(),
            seeds: None,
            part_of: None,
            watched: Vec::new(),
            fail_fast: false,
            threads: rebound_pool::available_threads(),
            resume: None,
            max_time: None,
            suite: Vec::new(),
            corpus: None,
            build_arguments: String::new(),
            changes_only_code: false,
        }
    }

    /// Returns whether a confirmed difference counts as a regression. If there is no baseline, a bug
    /// that released servers are known to have does not count.
    fn would_regress(&self, direction: AuditDirection, symptom: &Symptom) -> bool {
        direction == AuditDirection::Worse
            && (self.baseline.is_some() || symptom.hazard().is_none())
    }

    /// Returns the first seed of all shards.
    fn first_seed(&self) -> u64 {
        self.part_of
            .as_ref()
            .or(self.seeds.as_ref())
            .map_or(0, |seeds| seeds.0.start)
    }
}

/// The progress of [`audit`].
#[derive(Clone, Debug, Default)]
pub struct AuditProgress {
    /// The seeds that the checkpoint had finished.
    pub resumed: u64,
    /// The seeds finished since.
    pub seeds: u64,
    /// The runs of the search so far.
    pub runs: u64,
    /// The symptoms of the regressions so far.
    pub regressions: Vec<String>,
    /// The wall-clock time since the start.
    pub elapsed: Duration,
    /// True while the test suite runs, before the first seed.
    pub is_in_suite: bool,
    /// The most serious symptom that is being examined.
    pub suspect: Option<OpenSuspect>,
    /// The seed of the first of `regressions`, if this process has confirmed it.
    pub regression_seed: Option<u64>,
}

/// The result of [`audit`].
#[derive(Debug)]
pub struct AuditResult {
    /// The report of everything that ran.
    pub report: AuditReport,
    /// The error that ended the audit early, or that kept its checkpoint from being saved.
    pub error: Option<Error>,
}

/// Audits a build.
///
/// # Errors
/// If a behaviour is a modelled version, or the checkpoint belongs to another job.
pub fn audit(
    options: &AuditOptions,
    observer: &mut impl ProgressListener<AuditProgress>,
) -> Result<AuditResult, Error> {
    let mut setups = AuditSetups::new(options, |warning| observer.warn(warning))?;
    let state = AuditCheckpointState::new(options, &setups);
    let mut checkpointer = Checkpointer::open(options.resume.as_deref(), state)?;
    let corpus = options.corpus.as_ref().map(|folder| {
        let inputs = &mut checkpointer.state.corpus_inputs;
        AuditCorpus::open(folder, inputs, &options.watched, |warning| {
            observer.warn(warning)
        })
    });
    let mut corpus = corpus.transpose()?;

    // The test suite runs before the seeds, because their setups replay its commands.
    if !options.suite.is_empty() {
        let began = Instant::now();
        let tick = &mut || {
            observer.progress(&AuditProgress {
                elapsed: began.elapsed(),
                is_in_suite: true,
                ..AuditProgress::default()
            })
        };
        let (result, sequences) = match (SuiteAudit { options, tick }).run() {
            Err(Error::Stopped) => {
                let mut report = checkpointer
                    .state
                    .report(rebound_sim::results::MODEL, false);
                report.interrupted = true;
                return Ok(AuditResult {
                    report,
                    error: None,
                });
            }
            result => result?,
        };
        if let Some(corpus) = &corpus {
            corpus.add_tests(&options.suite, &sequences)?;
        }
        checkpointer.state.suite = Some(result);
        setups.inputs.sequences = sequences;
    }
    if let Some(corpus) = &mut corpus {
        setups.kept_runs.append(&mut corpus.runs);
        setups.inputs.sequences.append(&mut corpus.sequences);
    }

    let state = &checkpointer.state;
    let seeds = state.remaining_seeds();
    let context = AuditContext {
        options,
        setups,
        lowest_seed_by_evidence: Mutex::new(state.tally.known_evidence()),
        revisits: SetupRevisits::default(),
        stop_examining: StopFlag::default(),
        live: LiveAuditProgress {
            runs: state.tally.runs.into(),
            first_regression: OnceLock::new(),
            suspects: OpenSuspects::default(),
        },
    };
    let mut collector = AuditCollector {
        progress: AuditProgress {
            resumed: state.finished,
            ..AuditProgress::default()
        },
        checkpointer,
        unfinished: None,
        corpus,
        live: &context.live,
        stop_examining: &context.stop_examining,
        options,
        observer,
        began: Instant::now(),
        interrupted: false,
    };

    // A resumed checkpoint may already hold the answer.
    let mut outcome = Ok(());
    if !collector.has_answer() {
        let work = |(): &mut (), seed, stop: &StopFlag| context.search(seed, stop).into();
        let pool = Pool::new(options.threads, ResultOrder::OfJobs);
        let collect = |finished| {
            for searched in finished {
                collector.add(searched);
            }
            collector.tick()
        };
        outcome = pool.run(seeds, || (), work, collect);
    }

    let (report, saved) = collector.finish(outcome.is_ok());
    let error = outcome.and(saved).err();
    Ok(AuditResult { report, error })
}

/// Adds the results of seeds to the checkpoint, in order.
struct AuditCollector<'a, O> {
    checkpointer: Checkpointer<AuditCheckpointState>,
    /// The results from the first seed on that was stopped midway. They are reported, but a resumed
    /// audit repeats those seeds.
    unfinished: Option<AuditTally>,
    corpus: Option<AuditCorpus>,
    options: &'a AuditOptions,
    live: &'a LiveAuditProgress,
    stop_examining: &'a StopFlag,
    observer: &'a mut O,
    progress: AuditProgress,
    began: Instant,
    interrupted: bool,
}

impl<O: ProgressListener<AuditProgress>> AuditCollector<'_, O> {
    /// Returns whether the audit should end early: by `fail_fast`, or because every run fails.
    fn has_answer(&self) -> bool {
        let state = &self.checkpointer.state;
        (self.options.fail_fast && state.regressed_symptom_names().next().is_some())
            || state.tally.cannot_run()
    }

    fn update_progress(&mut self) {
        let state = &self.checkpointer.state;
        self.progress.runs = self.live.runs.load(Ordering::Relaxed);
        self.progress.regressions = state.regressed_symptom_names().map(str::to_owned).collect();
        if let Some((symptom, seed)) = self.live.first_regression.get() {
            self.progress.regressions.retain(|other| other != symptom);
            self.progress.regressions.insert(0, symptom.clone());
            self.progress.regression_seed = Some(*seed);
        }
        self.progress.suspect = self.live.suspects.list(|_| true).into_iter().next();
    }

    /// Saves the checkpoint, and returns the report.
    fn finish(mut self, succeeded: bool) -> (AuditReport, Result<(), Error>) {
        // The checkpoint is saved first, because it must not have the unfinished seeds.
        self.checkpointer.save(self.observer);
        let mut state = self.checkpointer.state.clone();
        // Without a range of seeds, the time limit is the budget.
        let is_spent = self.options.seeds.is_none()
            && !self.interrupted
            && (state.finished > 0 || state.suite.is_some());
        let complete = succeeded && (is_spent || state.remaining_seeds().is_empty());
        state.tally.append(self.unfinished.unwrap_or_default());
        let mut report = state.report(rebound_sim::results::MODEL, complete);
        report.interrupted = self.interrupted && !complete;

        // Chance explains most mild differences, and a time limit cuts some examination short in any audit.
        if report.regressions.is_empty() {
            let is_wanted = |symptom: &Symptom| report.interrupted || symptom.is_severe();
            report.suspects = self.live.suspects.list(is_wanted);
        }
        (report, self.checkpointer.finish())
    }

    fn add(&mut self, mut searched: SearchedSeed) {
        // Other threads may be ahead, and the report must not depend on how far.
        if self.has_answer() {
            return;
        }
        if let Some(corpus) = &mut self.corpus {
            match searched
                .runs
                .into_iter()
                .map(|run| corpus.add_run(run).map(u64::from))
                .sum()
            {
                Ok(kept) => searched.tally.kept_runs = Some(kept),
                Err::<_, Error>(error) => {
                    self.observer
                        .warn(&format!("{error}; the audit keeps no further runs"));
                    self.corpus = None;
                }
            }
        }
        if searched.stopped || self.unfinished.is_some() {
            let unfinished = self.unfinished.get_or_insert_default();
            return unfinished.append(searched.tally);
        }
        let state = &mut self.checkpointer.state;
        state.tally.append(searched.tally);
        state.finished += 1;
        self.progress.seeds += 1;
    }

    fn tick(&mut self) -> ControlFlow<()> {
        self.checkpointer.save_if_due(self.observer);
        self.update_progress();
        self.progress.elapsed = self.began.elapsed();
        self.interrupted |= self.observer.progress(&self.progress).is_break();

        // The search has a limit of its own, after which differences can still be examined.
        let elapsed = self.progress.elapsed;
        let limit = self.options.max_time.unwrap_or(Duration::MAX);
        if elapsed >= limit || self.interrupted || self.has_answer() {
            self.stop_examining.set();
        }
        break_if(elapsed >= search_time(limit) || self.stop_examining.is_set())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fifth_of_the_time_but_at_most_ten_minutes_is_reserved() {
        let seconds =
            [0, 600, 36_000].map(|limit| search_time(Duration::from_secs(limit)).as_secs());
        assert_eq!(seconds, [0, 480, 35_400]);
    }
}
