//! `rebound test`: takes programs through a fixed suite of failovers, placed at their own requests.
//!
//! A control run without faults shows a program's kinds of request. Each combination is then an
//! ordinary scenario, so every other command can replay, shrink or keep it.

mod acceptance;
mod blind_spots;
mod checking;
mod combination;
mod control_output;
mod deployment;
mod growth;
mod kept;
mod kept_requests;
mod long_controls;
mod objections;
mod on_request;
mod opened_files;
mod progress;
mod report;
mod run_inputs;
mod saved_test;
mod since;
mod state;
mod trial;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use blind_spots::{BlindSpot, BlindSpotKind};
pub use checking::find_kept_test;
use combination::{Combination, ControlRequests, has_wound_down, is_served_by_replica};
use control_output::ControlOutput;
pub use deployment::{DiscoveryMode, TestDeployment};
pub use growth::FailureGrowth;
pub(crate) use growth::WorseFailure;
pub(crate) use kept::KeptTest;
use long_controls::LongControls;
pub use on_request::{OnRequestReport, RequestWarning, judge_saved_run, test_on_request};
use opened_files::OpenedFiles;
pub use progress::TestProgress;
use progress::{LiveTest, TestReporter};
use rebound_advice::programs::{AUTHENTICATE, ClientProfile, was_last_refused_with};
use rebound_diagnosis::exchange::{ExchangeFocus, WireExchange};
use rebound_engine::{CompactSort, Time};
use rebound_pool::memo::Memo;
use rebound_pool::pool::{Pool, ResultOrder};
use rebound_pool::run_spec::RunSpec;
use rebound_pool::{Error, ProgressListener, Seeds, Shard};
use rebound_sim::results::{Cause, CheckId, Finding, MODEL, Owner, RunReport, Verdict};
use rebound_sim::scenario::programs::ProgramReport;
use rebound_sim::scenario::{Plan, validate_document};
use rebound_sim::trace::NoTrace;
use rebound_trial::catalogue::{FailoverKind, FailoverStart, TrialCommand};
use rebound_trial::judge::{JUDGE_VERSION, TrialResult};
use rebound_trial::limits::HarmLimits;
use rebound_trial::observation::last_contact;
use rebound_trial::platform::{PlatformReport, newer_command_warnings};
use rebound_trial::prolong::with_time_to_end;
use rebound_trial::rhythm::RequestLog;
use report::TestReplayOptions;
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
    /// The failovers that the user has not named. A program that one cannot meet skips it.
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
    #[error("{name} cannot be tested, because its control run without faults had this result: {}", finding.why)]
    Control {
        name: String,
        finding: Box<Finding>,
        program: Box<ProgramReport>,
        /// The remedy, if the traffic shows one.
        remedy: Option<&'static str>,
        has_traffic: bool,
    },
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

/// Returns the finding of a control run that keeps its program from being tested.
fn control_obstacle(report: &RunReport) -> Option<&Finding> {
    let prevents_test = |finding: &&Finding| {
        finding.owner() == Owner::Client
            || finding.cause == Cause::NoCommands.name()
            || [CheckId::NotSimulated, CheckId::BudgetExceeded].contains(&finding.check)
            || report.commands.served == 0
    };

    // A command that the model lacks is the cause of any other finding.
    let obstacles = report.findings.iter().filter(prevents_test);
    obstacles.min_by_key(|finding| finding.check != CheckId::NotSimulated)
}

/// Returns the number of combinations that run whatever the limits are.
fn count_fixed(combinations: &[Combination<'_>]) -> u64 {
    let fixed = combinations
        .iter()
        .filter(|combination| combination.round == 0);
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

    /// Records a program without faults. One that winds down its work may be in a long final check
    /// when it is stopped, so it gets more time. A daemon costs no further run.
    fn record_control(&self, index: usize) -> Result<RunSpec, Error> {
        let record = |scenario: &Value| self.case(index, scenario, "the control")?.recorded();
        let control = record(&self.deployment.control().into_document())?;

        if control.plan.has_stopped_program()
            && has_wound_down(&control.plan)
            && let Some(patient) = with_time_to_end(&control.plan)
            && let Ok(longer) = record(&patient.written)
            && !longer.plan.has_stopped_program()
        {
            return Ok(longer);
        }
        Ok(control)
    }

    /// Runs a program without faults, and returns its empty results and its kinds of request.
    fn control(&self, index: usize) -> Result<(TestedProgram, ControlRequests), TestError> {
        let name = self.programs[index].0.clone();
        let case = self.record_control(index)?;
        let mut report = case.run(&mut NoTrace)?;
        let mut program = report.programs.swap_remove(0);

        let mut findings = report.findings.iter();
        if report.stopped.is_some()
            && let Some(stop) = findings.find(|finding| finding.cause == Cause::Stopped.name())
        {
            let why = stop.why.clone();
            return Err(TestError::Overloaded { name, why });
        }
        if let Some(finding) = control_obstacle(&report) {
            return Err(TestError::Control {
                name,
                finding: Box::new(finding.clone()),
                program: Box::new(program),
                remedy: was_last_refused_with(&case.plan, "NOAUTH").then_some(AUTHENTICATE),
                has_traffic: WireExchange::of_real_client(
                    &case.plan,
                    ExchangeFocus::at(Time::ZERO),
                )
                .is_some(),
            });
        }
        if self.limits.failed_calls.is_some() && report.calls.is_none() {
            return Err(TestError::NoCalls(name));
        }
        program.warnings.extend(newer_command_warnings(&case.plan));
        let first_execution = program.executions.drain(..).next().unwrap_or_default();
        let used = &first_execution.dependencies;
        // A client of one fixed address cannot follow a Sentinel failover.
        if case.plan.sentinel.is_some() && used.dials_fixed_port && !used.dials_sentinel {
            return Err(TestError::FixedAddress(name));
        }

        // The control's requests decide where the failovers are placed.
        let clients = case.plan.visit.as_ref().expect("the run has been recorded");
        let sent = clients.program_requests();
        let load_until = case.plan.limits.load_until;
        let end = last_contact(&case.plan);
        let (kinds, final_requests) = combination::kinds(&sent, |_| true, load_until, end);
        let (replica_kinds, _) = combination::kinds(
            &sent,
            |request| is_served_by_replica(&case.plan, request),
            load_until,
            end,
        );

        let requests: Vec<String> = kinds.iter().map(|kind| kind.pattern.clone()).collect();
        let works_until = kinds.iter().find_map(|kind| kind.works_until);
        let regular_work = RequestLog::of(&case.plan).regular_work(
            requests.iter().map(String::as_str),
            works_until.unwrap_or(Time::NEVER),
        );

        let mut files = None;
        if self.resume.is_some() {
            files = Some(OpenedFiles::of_control(&used.files));
        }
        let control = ControlRequests {
            kinds,
            replica_kinds,
            first_request_at: sent.first().map_or(Time::ZERO, |first| first.sent_at),
            regular_work,
            ends_by_itself: !case.plan.has_stopped_program(),
            files: files.clone(),
            profile: ClientProfile::of_control(self.deployment.mode().name(), &case.plan, used),
            output: ControlOutput::new(index, &first_execution, works_until),
            long_controls: LongControls::default(),
            repetitions: Memo::default(),
            tls: case.plan.tls(),
        };

        let (results, skipped) = self.empty_results(index, &control);
        let pops = control.kinds.iter().filter(|kind| kind.may_pop());
        Ok((
            TestedProgram {
                name,
                program,
                requests,
                final_requests,
                failovers: results,
                skipped,
                pops: pops.map(|kind| kind.pattern.clone()).collect(),
                lacks_output: self.limits.errors.is_some() && used.printed.is_empty(),
                blind_spots: Some(blind_spots::find(&case.plan)),
                replay_options: Some(TestReplayOptions {
                    folder: self.folder.to_string_lossy().into_owned(),
                    program: case.plan.override_texts(),
                    servers: case.version.options(),
                }),
                recipes: Vec::new(),
                profile: None,
                files: files.unwrap_or_default(),
            },
            control,
        ))
    }

    /// Returns a program's rows before any run, and the optional failovers that cannot meet it.
    fn empty_results(
        &self,
        program: usize,
        control: &ControlRequests,
    ) -> (Vec<FailoverResult>, Vec<FailoverKind>) {
        let mut rows = Vec::new();
        let mut skipped = Vec::new();
        for &failover in &self.failovers {
            let count = Combination::all(program, failover, control).len();
            let is_at_replica = failover.properties().start == FailoverStart::AtReplicaRequest;
            let lacks_replica_reads = is_at_replica && count == 0;
            let is_needless = lacks_replica_reads && self.optional.contains(&failover);

            if is_needless || self.deployment.lacks_feature_for(failover) {
                skipped.push(failover);
            } else {
                rows.push(self.empty_result(failover, count as u64));
            }
        }
        (rows, skipped)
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

    /// Returns the failovers for which the servers have all features.
    fn supported_failovers(&self) -> impl Iterator<Item = FailoverKind> {
        let all = self.failovers.iter().copied();
        all.filter(|failover| !self.deployment.lacks_feature_for(*failover))
    }

    fn left_out(&self) -> Vec<FailoverKind> {
        FailoverKind::all_of(TrialCommand::Test)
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

    // The order by rounds spreads a limited time over all programs and failovers.
    let mut combinations = Vec::new();
    for (program, control) in controls.iter().enumerate() {
        for failover in options.supported_failovers() {
            combinations.extend(Combination::all(program, failover, control));
        }
    }
    combinations.compact_sort_by_key(|combination| combination.round);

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
