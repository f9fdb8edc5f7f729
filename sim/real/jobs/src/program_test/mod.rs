//! `rebound test`: takes programs through a fixed suite of failovers, placed at their own requests.
//!
//! A control run without faults shows a program's kinds of request. Each combination is then an
//! ordinary scenario, so every other command can replay, shrink or keep it.

mod acceptance;
mod blind_spots;
mod checking;
mod combination;
mod contract;
mod control;
mod control_output;
mod deployment;
mod findings;
mod growth;
mod harmed_keys;
mod kept;
mod kept_requests;
mod long_controls;
mod moments;
mod objections;
mod on_request;
mod opened_files;
mod progress;
mod report;
mod run_inputs;
mod saved_test;
mod schedule;
mod since;
mod state;
mod trial;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use blind_spots::{BlindSpot, BlindSpotKind};
pub use checking::find_kept_test;
use combination::{Combination, ControlRequests};
pub use contract::TestContract;
pub use control::FailedControl;
pub use deployment::{DiscoveryMode, TestDeployment};
pub use growth::FailureGrowth;
pub(crate) use growth::WorseFailure;
pub(crate) use kept::KeptTest;
pub use moments::{MomentCoverage, RequestMoment};
pub use on_request::{OnRequestReport, RequestWarning, judge_saved_run, test_on_request};
pub use progress::TestProgress;
use progress::{LiveTest, TestReporter};
use rebound_pool::pool::{Pool, ResultOrder};
use rebound_pool::run_spec::RunSpec;
use rebound_pool::{Error, ProgressListener, Seeds, Shard};
use rebound_sim::results::{MODEL, Verdict};
use rebound_sim::scenario::{Plan, validate_document};
use rebound_trial::catalogue::{FailoverKind, TrialCommand};
use rebound_trial::judge::{JUDGE_VERSION, TrialResult};
use rebound_trial::limits::HarmLimits;
use rebound_trial::platform::PlatformReport;
pub use report::{FailoverResult, TestDiagnosis, TestFinding, TestReport, TestedProgram};
pub use run_inputs::{InputDifference, RunInputs, SavedTrace};
use serde_json::{Value, json};
pub use since::BaselineFit;
pub(crate) use state::{TestCheckpointState, report_of};

/// The options of [`test()`].
#[derive(Clone)]
pub struct TestOptions {
    pub deployment: TestDeployment,
    /// Each program's name, and a plan that has the program.
    pub programs: Vec<(String, Arc<Plan>)>,
    /// The deployment must have a [script](TestDeployment::script) for each, unless its servers
    /// [lack a feature](TestDeployment::lacks_feature_for).
    pub failovers: Vec<FailoverKind>,
    /// The failovers that the user has not named. A program that one cannot meet skips it, and
    /// `no-fault` runs only if the control has needless redirects.
    pub optional: Vec<FailoverKind>,
    pub limits: HarmLimits,
    pub seed: u64,
    /// The folder in which printed commands expect the scenarios of findings.
    pub folder: PathBuf,
    pub threads: usize,
    /// The time after which only the fixed combinations are started.
    pub max_time: Option<Duration>,
    /// The most combinations beyond the fixed ones.
    pub extra_runs: Option<u64>,
    pub shard: Option<Shard>,
    pub resume: Option<PathBuf>,
}

/// The reason why a test has no result.
#[derive(Debug, thiserror::Error)]
pub enum TestError {
    #[error("{} cannot be tested, because its control run without faults had this result: {}", .0.name, .0.finding.why)]
    Control(Box<FailedControl>),
    #[error(
        "{name} cannot be tested, because it does too much even without faults. {why} Let it pause \
         between its requests, or lower --duration."
    )]
    Overloaded { name: String, why: String },
    #[error(
        "--max-failed-calls needs a program that reports its calls, but {0} wrote nothing to REBOUND_CALLS"
    )]
    NoCalls(String),
    #[error(
        "{0} connects to one node on localhost and never asks a Sentinel, so no address can follow \
         the failover: use --mode dns, in which localhost:6379 leads to the primary, or let it ask the \
         Sentinel at localhost:26379. To test it with one node all the same, pass --map localhost:6379=NODE"
    )]
    FixedAddress(String),
    #[error(transparent)]
    Job(#[from] Error),
}

/// Returns the number of combinations that run whatever the limits are.
fn count_fixed(combinations: &[Combination<'_>]) -> u64 {
    let fixed = combinations
        .iter()
        .filter(|combination| combination.is_fixed);
    fixed.count() as u64
}

impl TestOptions {
    fn case(&self, program: usize, scenario: &Value, path: &str) -> Result<RunSpec, Error> {
        let plan =
            validate_document(scenario, path)?.with_programs_of(&self.programs[program].1)?;
        Ok(RunSpec::new(
            Arc::new(plan),
            self.deployment.version,
            self.seed,
        ))
    }

    /// Returns the same test with a seed that follows its own.
    fn further_seed(&self, distance: u64) -> TestOptions {
        TestOptions {
            seed: self.seed.wrapping_add(distance),
            ..self.clone()
        }
    }

    fn empty_result(&self, failover: FailoverKind, combinations: u64) -> FailoverResult {
        let script = self.deployment.script(failover);
        FailoverResult {
            failover,
            verdict: Verdict::Inconclusive,
            placements: combinations,
            runs: 0,
            result: Some(TrialResult::NotTested),
            description: script.map(|script| script.description).unwrap_or_default(),
            harms: Vec::new(),
            unjudged_repeats: Vec::new(),
            new_output: Vec::new(),
            accepted: Vec::new(),
            unused_accepts: Vec::new(),
            changes: Vec::new(),
            execution: None,
            reused: 0,
            decisive_run: None,
            scenario: None,
            trace: None,
            worst: None,
            record: None,
            harm_changes: Vec::new(),
            failure_growths: Vec::new(),
            baseline: None,
            growth_evidence: None,
            failures: Vec::new(),
            doubts: Vec::new(),
            not_judged: BTreeMap::new(),
        }
    }

    fn left_out(&self) -> Vec<FailoverKind> {
        FailoverKind::all_of(TrialCommand::Test)
            .filter(|kind| *kind != FailoverKind::NoFault)
            .filter(|kind| !self.failovers.contains(kind) && self.deployment.script(*kind).is_ok())
            .collect()
    }

    /// Returns the inputs that a checkpoint stores to identify its test, each as JSON text.
    fn checkpoint_inputs(&self, programs: &[TestedProgram]) -> BTreeMap<String, String> {
        let plan = &self.deployment.plan;
        let deployment = format!("{}@{:032x}", plan.name, plan.hash);
        let commands = self
            .programs
            .iter()
            .map(|(name, plan)| json!([name, plan.program_options()]));
        let requests = programs.iter().map(|program| program.requests.clone());

        let inputs: [(&str, Value); 9] = [
            ("deployment", deployment.into()),
            ("servers", self.deployment.version.name.into()),
            ("programs", commands.collect()),
            ("requests", requests.collect()),
            ("failovers", json!(self.failovers)),
            ("limits", json!(self.limits)),
            ("--duration", json!(self.deployment.duration)),
            ("--keep", json!(self.folder.to_string_lossy())),
            ("--seed", json!(self.seed)),
        ];
        inputs
            .map(|(name, value)| (name.to_owned(), value.to_string()))
            .into()
    }

    /// Returns the state before any combination has run.
    fn empty_state(
        &self,
        programs: Vec<TestedProgram>,
        combinations: &[Combination<'_>],
    ) -> Result<TestCheckpointState, Error> {
        let all = Seeds(0..combinations.len() as u64);
        let fixed_runs = count_fixed(combinations);

        let too_many = |_| {
            Error::Input(format!(
                "--shard: the test has {} runs: expected at most as many shards",
                all.count()
            ))
        };
        let own = match self.shard {
            Some(shard) => shard.seeds(&all).map_err(too_many)?,
            None => all.clone(),
        };

        let version = self.deployment.version;
        Ok(TestCheckpointState {
            inputs: self.checkpoint_inputs(&programs),
            own,
            all,
            judge: Some(JUDGE_VERSION),
            trials: Vec::new(),
            outline: TestReport {
                schema: TestReport::SCHEMA.to_owned(),
                model: MODEL.to_owned(),
                verdict: Verdict::Inconclusive,
                mode: self.deployment.mode(),
                platform: PlatformReport::of(&self.deployment.plan),
                version: version.name.to_owned(),
                real_servers: version.binaries().is_some(),
                seed: self.seed.to_string(),
                programs,
                left_out: self.left_out(),
                fixed_runs: Some(fixed_runs),
                depends_on_clock: self.max_time.is_some_and(|limit| !limit.is_zero())
                    && fixed_runs < combinations.len() as u64,
                baseline_model: None,
                outdated: None,
                is_finished_shard: false,
            },
        })
    }
}

/// The results so far, and any error that has ended the test or kept its checkpoint from being saved.
pub type TestResult = (TestReport, Result<(), Error>);

/// Tests the programs. A row that is worse than in the `earlier` results also runs on further
/// seeds, for [`TestReport::compare_with`]. If `listener` stops the test, `cancel_runs` must end the runs in progress,
/// and the report has the finished ones.
///
/// # Errors
/// If a control run fails or is stopped, or the checkpoint is for another test.
pub fn test(
    options: &TestOptions,
    earlier: &[TestReport],
    listener: &mut impl ProgressListener<TestProgress>,
    cancel_runs: fn(),
) -> Result<TestResult, TestError> {
    let began = Instant::now();
    let live = LiveTest::default();
    let mut reporter = TestReporter {
        live: &live,
        listener,
        cancel_runs,
    };

    let pool = Pool::new(options.threads, ResultOrder::OfJobs);
    let control = |index| Ok(options.control(index));
    let controls = pool.map_observed(0..options.programs.len(), control, |_| {
        reporter.report(None)
    })?;
    if live.is_interrupted() {
        return Err(Error::Stopped.into());
    }
    let (programs, controls): (Vec<_>, Vec<_>) = controls.into_iter().collect::<Result<_, _>>()?;
    live.set_programs(programs.clone());

    let combinations = schedule::of_programs(&controls);
    let state = options.empty_state(programs, &combinations)?;
    // The runs are always the first ones of this order, so their number says which they were.
    let fixed_runs = count_fixed(&combinations);
    let may_start = |index: &usize| {
        let Some(extra) = (*index as u64).checked_sub(fixed_runs) else {
            return true;
        };
        options.extra_runs.is_none_or(|most| extra < most)
            && options.max_time.is_none_or(|limit| began.elapsed() < limit)
    };
    let work = |index: usize| {
        let combination = &combinations[index];
        live.follow(index, combination, || combination.run(options))
    };
    let (mut state, ended) = state.run(
        options.threads,
        options.resume.as_deref(),
        may_start,
        work,
        &mut reporter,
    )?;

    // No program can run any more, so the rows get no decisive run for their charts.
    if live.is_interrupted() {
        let unfinished = state.own.0.start as usize + state.trials.len();
        state.trials.extend(live.take_finished_from(unfinished));
        let ended = match ended {
            Err(Error::Stopped) => Ok(()),
            other => other,
        };
        return Ok((report_of(&state), ended));
    }

    let mut report = report_of(&state);
    let finished = combinations
        .iter()
        .skip(state.own.0.start as usize)
        .zip(&state.trials);
    let finished: Vec<_> = finished.collect();
    let confirmed = growth::run_further_seeds(&mut report, options, earlier, &finished, || {
        reporter.report(Some(state.progress()))
    });
    if live.is_interrupted() {
        return Ok((report_of(&state), ended));
    }

    add_decisive_runs(&mut report, options, &controls);
    Ok((report, ended.and(confirmed)))
}

/// Gives each row the run that its chart shows.
fn add_decisive_runs(report: &mut TestReport, options: &TestOptions, controls: &[ControlRequests]) {
    for (index, program) in report.programs.iter_mut().enumerate() {
        for row in &mut program.failovers {
            // A row without figures had no run that was judged or showed harm.
            if row.worst.is_none() {
                continue;
            }

            let of_finding = row.findings().next().map(|finding| &finding.scenario);
            if let Some(scenario) = of_finding.or(row.scenario.as_ref()) {
                let case = options.case(index, scenario, row.failover.name()).ok();
                row.decisive_run = case.map(|case| controls[index].with_trust(case));
            }
        }
    }
}
