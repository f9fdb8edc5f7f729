//! `rebound test --on-request`: one run, in which the program asks for its failovers.

use std::cell::RefCell;
use std::sync::Arc;

use itertools::Itertools;
use rebound_advice::programs::{ClientProfile, recipe_symptom, setup_instruction};
use rebound_batch::saved_seed;
use rebound_engine::{Duration, Time};
use rebound_pool::Error;
use rebound_pool::run_spec::RunSpec;
use rebound_recipes::RecipeExcerpt;
use rebound_sim::check::count_bounces;
use rebound_sim::client::ClientEvent;
use rebound_sim::observed::ObservedRun;
use rebound_sim::results::{MODEL, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::RunPhase;
use rebound_sim::scenario::programs::ProgramReport;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_trial::judge::{KeyStatement, TrialPolicy, TrialResult};
use rebound_trial::limits::HarmLimits;
use rebound_trial::observation::TrialObserver;
use rebound_trial::on_request::{ControlledRun, RequestRemark, RequestResult, outages_of_tests};
use rebound_trial::platform::{PlatformReport, newer_command_warnings};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::saved_test::SavedTest;
use super::trial::file_name;
use super::{BlindSpot, DiscoveryMode, RunInputs, SavedTrace, TestOptions, blind_spots};

/// With one second to settle, this is the longest run that a scenario can have.
const LONGEST_LOAD: Duration = Duration::secs(3599);

/// The result of `rebound test --on-request --format json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct OnRequestReport {
    /// Always `rebound.on-request/1`.
    pub schema: &'static str,
    pub model: &'static str,
    pub verdict: Verdict,
    pub mode: DiscoveryMode,
    /// The managed service that the servers imitate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub platform: Option<PlatformReport>,
    /// The build of the real servers, or the modelled version.
    #[serde(rename = "behaviour")]
    pub version: &'static str,
    pub real_servers: bool,
    /// True if the model has rejected a command that real servers have.
    pub needs_real_servers: bool,
    /// The seed, as a decimal string.
    pub seed: String,
    #[serde(rename = "trace_hash")]
    #[schemars(with = "String")]
    pub trace: SavedTrace,
    pub program: ProgramReport,
    /// The lines that the program printed.
    pub output: Vec<String>,
    /// The arguments of `ATTACH`.
    pub attachments: Vec<String>,
    /// The text report without the program's output, for a test runner to show with a failure.
    pub explanation: String,
    pub failovers: Vec<RequestResult>,
    /// The remarks that concern no single failover.
    pub remarks: Vec<RequestRemark>,
    /// The harm in failovers that have passed, for the summary of a test runner.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<RequestWarning>,
    /// The recipes of the program's libraries, if a failover has failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recipes: Vec<RecipeExcerpt>,
    /// True if the command asked for no failover, and its exit code tells the whole result.
    #[serde(skip)]
    pub is_ordinary_run: bool,
    pub scenario: Value,
    /// The file in which `replay` expects the scenario.
    pub file: String,
    pub replay: String,
    /// The effects that the program's traffic cannot show.
    pub blind_spots: Vec<BlindSpot>,
    /// The same as a sentence, for test runners.
    pub blind_spot_note: Option<String>,
}

/// The harm in one failover that did not fail its test.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct RequestWarning {
    /// The argument of `TEST`.
    pub test: Option<String>,
    /// The failover and its harm, in a sentence or two.
    pub message: String,
}

impl OnRequestReport {
    /// Returns the label of its deployment.
    pub fn deployment(&self) -> String {
        self.mode
            .label(self.platform.as_ref().map(|platform| platform.name))
    }
}

/// A sink that has every finding kept, and notes the times of bounces.
struct FullTally<'a> {
    plan: &'a Plan,
    bounces: Vec<(Time, u64)>,
}

impl Sink for FullTally<'_> {
    fn findings(&self) -> u64 {
        u64::MAX
    }

    fn record(&mut self, record: &Record) {
        if let Event::Client(client, ClientEvent::Ended { command, hops, .. }) = record.event {
            let bounces = count_bounces(self.plan, client, command, hops);
            if bounces > 0 {
                self.bounces.push((record.at, bounces));
            }
        }
    }
}

/// Returns the row of each failover, and the recipes that those rows call for.
fn judge_failovers(
    controlled: &ControlledRun<'_>,
    policy: &TrialPolicy,
    statements: &[KeyStatement],
    mode: DiscoveryMode,
) -> (Vec<RequestResult>, Vec<RecipeExcerpt>) {
    let mut profile = ClientProfile::new(mode.name());
    profile.add_run(controlled.run);

    // A test can fail by its own assertion, for which the symptom is only a harm of that row.
    let symptoms = RefCell::new(Vec::new());
    let rows = controlled.results(policy, statements, &|failover, reason| {
        if let Some(symptom) = recipe_symptom(reason.kind(), &controlled.run.outages) {
            symptoms.borrow_mut().push((failover, symptom));
        }
        setup_instruction(controlled.run, reason)
            .into_iter()
            .collect()
    });
    let symptoms = symptoms.into_inner();

    let failed_rows = rows.iter().filter(|row| row.result == TrialResult::Failed);
    let mut failed = Vec::new();
    for name in failed_rows.map(|row| row.failover).unique() {
        let own = symptoms.iter().filter(|(failover, _)| *failover == name);
        failed.push((name, own.map(|(_, symptom)| *symptom).collect()));
    }
    (rows, profile.excerpts(&failed))
}

/// Returns a warning for a row that passes although its outage did not end by itself.
fn warning_about(row: &RequestResult) -> Option<RequestWarning> {
    let figures = row.figures.as_ref();
    let has_recovered = figures.is_some_and(|figures| figures.outage().ends());
    if row.result != TrialResult::Harm || has_recovered {
        return None;
    }

    Some(RequestWarning {
        test: row.test.clone(),
        message: format!("{} caused harm: {}.", row.failover, row.harms.join("; ")),
    })
}

/// Executes the first program once. The caller renders the report's `explanation`.
///
/// # Errors
/// If the program or a real server cannot continue.
pub fn test_on_request(
    options: &TestOptions,
    statements: &[KeyStatement],
) -> Result<OnRequestReport, Error> {
    let mut scenario = options.deployment.control();
    scenario.enable_on_request();
    // The program's duration is unknown, so the run may last as long as a scenario allows.
    scenario.set_phase(RunPhase::FaultsUntil, LONGEST_LOAD);
    scenario.set_phase(RunPhase::LoadUntil, LONGEST_LOAD);
    scenario.set_phase(RunPhase::SettleWithin, Duration::secs(1));

    // `replay` and `check` judge the saved scenario by the same rules.
    let symptom = SavedTest::OnRequest.symptom();
    let shown = format!("a result of rebound {symptom}");
    saved_seed::write(scenario.document_mut(), options.seed, &symptom, shown);
    if options.limits.is_given() {
        scenario.set_saved_limits(options.limits);
    }
    let scenario = scenario.into_document();

    let name = file_name("on-request", &scenario);
    let file = options.folder.join(name).to_string_lossy().into_owned();
    let case = options.case(0, &scenario, &file)?.recorded()?;
    judge_run(&case, options.limits, statements)
}

/// Judges a recorded run as `test --on-request` did, if that saved its scenario.
///
/// # Errors
/// If the model panics.
pub fn judge_saved_run(case: &RunSpec) -> Result<Option<OnRequestReport>, Error> {
    if SavedTest::read(&case.plan) != Some(SavedTest::OnRequest) {
        return Ok(None);
    }
    let limits = HarmLimits::default().or_saved_in(&case.plan);
    judge_run(case, limits, &[]).map(Some)
}

/// Judges the recording of a run on request. Its passes start no process.
fn judge_run(
    case: &RunSpec,
    limits: HarmLimits,
    statements: &[KeyStatement],
) -> Result<OnRequestReport, Error> {
    let plan = &case.plan;
    let observed = ObservedRun::of(plan).expect("the run has been recorded");
    let log = observed
        .control_log
        .as_ref()
        .expect("the run was on request");

    let mut observer = TrialObserver::new(plan);
    let report = case.run(&mut observer)?;
    // Replace the run's outages with their parts within each test. The first call clears the ends
    // that the observer has seen, which would lengthen those parts again.
    observer.outages(&mut outages_of_tests(plan, log, &observed.outages).into_iter());
    let mut run = observer.finish(report, |_, sink| case.run(sink).map(drop))?;

    let mut tally = FullTally {
        plan,
        bounces: Vec::new(),
    };
    let controlled = ControlledRun {
        run: &run,
        log,
        findings: case.run(&mut tally)?.findings,
        requests: plan
            .visit
            .iter()
            .flat_map(|recording| recording.program_requests())
            .collect(),
        failed_calls: observed
            .failed_calls
            .iter()
            .map(|call| call.request.period.end)
            .collect(),
        bounces: tally.bounces,
    };

    let mode = DiscoveryMode::of(plan.without_programs());
    let policy = TrialPolicy::on_request(limits);
    let (failovers, recipes) = judge_failovers(&controlled, &policy, statements, mode);
    let remarks = controlled.remarks(&policy);
    let is_ordinary_run = controlled.is_ordinary(&remarks);

    let results = failovers
        .iter()
        .map(|row| row.result)
        .chain(remarks.iter().map(|remark| remark.result));
    let trace = SavedTrace {
        hash: run.report.trace_hash.clone(),
        inputs: Some(Arc::new(RunInputs::of(plan, case.version, case.seed))),
    };
    let blind_spots = blind_spots::find(&case.plan);
    let needs_real_servers = controlled.lacks_command();
    let mut program = run.report.programs.swap_remove(0);
    program.warnings.extend(newer_command_warnings(&case.plan));
    Ok(OnRequestReport {
        schema: "rebound.on-request/1",
        model: MODEL,
        verdict: results.fold(TrialResult::Ok, Ord::max).verdict(),
        mode,
        platform: PlatformReport::of(plan),
        version: case.version.name,
        real_servers: case.version.binaries().is_some(),
        needs_real_servers,
        seed: run.report.seed,
        program,
        output: log.output.clone(),
        attachments: log.attachments.clone(),
        explanation: String::new(),
        is_ordinary_run,
        warnings: failovers.iter().filter_map(warning_about).collect(),
        failovers,
        remarks,
        recipes,
        scenario: Value::clone(&plan.without_programs().written),
        file: plan.path.clone(),
        replay: case.replay() + &trace.option(),
        trace,
        blind_spot_note: BlindSpot::describe_all(&blind_spots),
        blind_spots,
    })
}
