//! The control run, which has no faults. It shows whether a program can be tested, and where.

use rebound_advice::programs::{AUTHENTICATE, ClientProfile, was_last_refused_with};
use rebound_batch::trials;
use rebound_diagnosis::exchange::{ExchangeFocus, WireExchange};
use rebound_engine::Time;
use rebound_pool::Error;
use rebound_pool::memo::Memo;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::results::{Cause, CheckId, Finding, Owner, RunReport};
use rebound_sim::scenario::programs::ProgramReport;
use rebound_trial::catalogue::{FailoverKind, FailoverStart};
use rebound_trial::observation::{TrialRun, last_contact};
use rebound_trial::platform::newer_command_warnings;
use rebound_trial::prolong::with_time_to_end;
use rebound_trial::rhythm::RequestLog;
use serde_json::Value;

use super::combination::{self, ControlRequests, has_wound_down, is_served_by_replica};
use super::control_output::ControlOutput;
use super::long_controls::LongControls;
use super::opened_files::OpenedFiles;
use super::report::TestReplayOptions;
use super::{
    FailoverResult, MomentCoverage, TestError, TestOptions, TestedProgram, blind_spots, schedule,
};

/// A control run that keeps its program from being tested.
#[derive(Debug)]
pub struct FailedControl {
    /// The program's name.
    pub name: String,
    pub finding: Finding,
    pub program: ProgramReport,
    /// The remedy, if the traffic shows one.
    pub remedy: Option<&'static str>,
    /// The traffic at the finding, unless there was none.
    pub exchange: Option<WireExchange>,
    /// True if the traffic shows that the program connects as its mode requires.
    pub has_found_servers: bool,
    /// True if the program had not ended when its time was over.
    pub was_stopped: bool,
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

fn has_own_bounce(report: &RunReport) -> bool {
    let mut findings = report.findings.iter();
    findings.any(|finding| finding.check == CheckId::Bounce && finding.owner() == Owner::Client)
}

/// Returns the error for a program whose control `run` has this obstacle.
fn untestable(name: String, run: &TrialRun, finding: &Finding) -> TestError {
    let plan = &run.plan;

    // A client of one address is served whenever a key happens to belong to its node.
    let client = plan.first_client_of_program(0);
    let mut recordings = plan.visit.iter();
    let lacks_slot_map = plan.cluster.is_some()
        && recordings.all(|recording| recording.topology_queries(client).is_empty());

    TestError::Control(Box::new(FailedControl {
        name,
        finding: finding.clone(),
        program: run.report.programs[0].clone(),
        remedy: was_last_refused_with(plan, "NOAUTH").then_some(AUTHENTICATE),
        exchange: WireExchange::of_real_client(plan, ExchangeFocus::of_finding(finding)),
        has_found_servers: run.report.commands.served > 0 && !lacks_slot_map,
        was_stopped: plan.has_stopped_program(),
    }))
}

impl TestOptions {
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
    pub(super) fn control(
        &self,
        index: usize,
    ) -> Result<(TestedProgram, ControlRequests), TestError> {
        let name = self.programs[index].0.clone();
        let case = self.record_control(index)?;
        let run = trials::observe(&case)?;
        let report = &run.report;
        let mut program = report.programs[0].clone();

        let mut findings = report.findings.iter();
        if report.stopped.is_some()
            && let Some(stop) = findings.find(|finding| finding.cause == Cause::Stopped.name())
        {
            let why = stop.why.clone();
            return Err(TestError::Overloaded { name, why });
        }

        // A program that loops without a fault gets a result, which is that loop.
        let is_looping = self.failovers.contains(&FailoverKind::NoFault) && has_own_bounce(report);
        if !is_looping && let Some(finding) = control_obstacle(report) {
            return Err(untestable(name, &run, finding));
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
        let mut control = ControlRequests {
            failovers: Vec::new(),
            pairs: combination::pairs_among(&sent),
            late_traffic: run.late_traffic(),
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

        let (mut results, skipped) = self.empty_results(index, &control, &run);
        let mut untried = Vec::new();
        if is_looping {
            let others = results.extract_if(.., |row| row.failover != FailoverKind::NoFault);
            untried.extend(others.map(|row| row.failover));
        }
        control.failovers = results.iter().map(|row| row.failover).collect();

        let pops = control.kinds.iter().filter(|kind| kind.may_pop());
        Ok((
            TestedProgram {
                name,
                program,
                requests,
                final_requests,
                failovers: results,
                skipped,
                untried,
                moments: Some(MomentCoverage::of(&control.kinds)),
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
        run: &TrialRun,
    ) -> (Vec<FailoverResult>, Vec<FailoverKind>) {
        let mut rows = Vec::new();
        let mut skipped = Vec::new();
        for &failover in &self.failovers {
            let is_optional = self.optional.contains(&failover);
            if failover == FailoverKind::NoFault && is_optional && !run.has_needless_redirects() {
                continue;
            }

            let count = schedule::of_failover(program, failover, control).len();
            let is_at_replica = failover.properties().start == FailoverStart::AtReplicaRequest;
            let is_needless = is_optional && is_at_replica && count == 0;
            if is_needless || self.deployment.lacks_feature_for(failover) {
                skipped.push(failover);
            } else {
                rows.push(self.empty_result(failover, count as u64));
            }
        }
        (rows, skipped)
    }
}
