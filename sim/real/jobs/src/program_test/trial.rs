//! Runs one combination as a trial.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_advice::programs::ClientProfile;
use rebound_batch::{saved_seed, trials};
use rebound_engine::{Duration, Time};
use rebound_pool::Error;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::observed::ObservedRun;
use rebound_sim::results::{CheckId, RunHarm, UnjudgedRepeat};
use rebound_sim::scenario::programs::ProgramExecution;
use rebound_sim::scenario::programs::requests::RequestNames;
use rebound_sim::scenario::{Plan, scenario_arguments};
use rebound_stored::migrations::scenario_format::without_format;
use rebound_trial::catalogue::{FailoverKind, FailoverScript};
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::{TrialPolicy, TrialReason, TrialRemark, TrialResult};
use rebound_trial::lasting::LastingChange;
use rebound_trial::measure::{MeasuredTrial, Trial};
use rebound_trial::observation::{TrialRun, last_contact};
use rebound_trial::output::NewMessage;
use rebound_trial::prolong::with_time_to_end;
use rebound_trial::rhythm::{RequestLog, RequestRhythm, RequestSilence};
use rebound_trial::whole_run::ProgramHabits;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::combination::{Combination, WIND_DOWN};
use super::harmed_keys::omitted_data_findings;
use super::opened_files::OpenedFiles;
use super::report::TestFinding;
use super::saved_test::SavedTest;
use super::{RequestMoment, SavedTrace, TestDeployment, TestOptions};

/// The most new messages that a result stores.
const MAX_MESSAGES: usize = 5;

/// The result of one combination.
#[derive(Clone, Serialize, Deserialize)]
pub struct CombinationResult {
    pub program: usize,
    pub failover: FailoverKind,
    pub figures: Option<FailoverFigures>,
    /// The record of the run of `scenario`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<RunHarm>,
    pub failures: Vec<TestFinding>,
    pub doubts: Vec<TestFinding>,
    /// The moment at which the primary failed, if the run was judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moment: Option<RequestMoment>,
    /// The reason why the run could not test the program.
    pub not_judged: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub harms: Vec<TestFinding>,
    /// The first resend of each kind whose harm only the program can know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unjudged_repeats: Vec<UnjudgedRepeat>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub new_output: Vec<NewMessage>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace: Option<SavedTrace>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<ProgramExecution>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<OpenedFiles>,
    /// The program's libraries, workloads and settings, if it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<ClientProfile>,
    /// The warning that the program used both TLS and plain text, which it may do only after a fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mixed_transports: Option<String>,
}

/// Returns the arguments for a command that is meant to run after the program has changed.
pub(super) fn arguments_without_hash(plan: &Plan) -> String {
    let settings = plan.overrides.iter().map(ToString::to_string);
    let options: Vec<String> = settings
        .chain(plan.program_options_without_hashes())
        .collect();
    scenario_arguments(&plan.path, &options)
}

/// Adds the first resend of each kind that `known` lacks.
pub(super) fn add_new_repeats<'a>(
    known: &mut Vec<UnjudgedRepeat>,
    more: impl IntoIterator<Item = &'a UnjudgedRepeat>,
) {
    for repeat in more {
        if known.iter().all(|other| other.kind != repeat.kind) {
            known.push(repeat.clone());
        }
    }
}

pub(super) fn stored_execution(run: &TrialRun) -> Option<ProgramExecution> {
    let execution = run.executions().next_back()?.clone();
    Some(ProgramExecution {
        dependencies: Default::default(),
        ..execution
    })
}

/// Returns a name that no other scenario gets, so that a regression seed can refer to it.
pub(super) fn file_name(stem: &str, scenario: &Value) -> String {
    let hash = xxh3_64(without_format(scenario).to_string().as_bytes()) as u32;
    format!("{stem}-{hash:08x}.json")
}

impl Combination<'_> {
    fn case(&self, options: &TestOptions, scenario: &Value) -> Result<RunSpec, Error> {
        let name = file_name(self.failover.name(), scenario);
        let file = options.folder.join(name);
        let case = options.case(self.program, scenario, &file.to_string_lossy())?;
        let mut case = self.control.with_trust(case);
        // The control shows where the request goes, which saves the run from starting over.
        let example = &self.kind.example;
        let names = (example.node).map(|node| RequestNames::of(&case.plan, node, example.slot));
        if let Some(Ok(aimed)) = names.map(|names| case.plan.with_request_names(names)) {
            case.plan = Arc::new(aimed);
        }
        Ok(case)
    }

    pub(super) fn finding(
        &self,
        remark: &TrialRemark,
        options: &TestOptions,
        scenario: &Value,
        trace: Option<SavedTrace>,
    ) -> Result<TestFinding, Error> {
        let case = self.case(options, scenario)?;
        let servers = (case.version.binaries())
            .map_or(String::new(), |_| format!(" {}", case.version.options()));
        let trace_option = trace.as_ref().map(SavedTrace::option).unwrap_or_default();
        let is_placed = !self.has_own_timeline() && !self.precedes_program;

        let reason = &remark.reason;
        let summary = if remark.result == TrialResult::Harm {
            reason.summary()
        } else {
            None
        };

        let mut why = reason.why();
        if self.precedes_program {
            why.insert_str(0, "The fault began before the program's first request. ");
        }

        Ok(TestFinding {
            check: reason.kind().name().to_owned(),
            cause: reason.cause().to_owned(),
            is_doubt: remark.result == TrialResult::Inconclusive,
            subject: String::new(),
            request_kind: String::new(),
            keys: BTreeMap::new(),
            tolerated: 0,
            is_endless: false,
            remedies: Vec::new(),
            diagnosis: None,
            request: reason.request().unwrap_or(&self.kind.pattern).to_owned(),
            why,
            summary,
            placed_at: String::from_iter(is_placed.then_some(&*self.kind.pattern)),
            stage: self.stage,
            replay: case.replay() + &trace_option,
            keep: format!(
                "rebound check --keep {}{servers}{trace_option}",
                arguments_without_hash(&case.plan)
            ),
            scenario: scenario.clone(),
            trace,
            file: case.plan.path.clone(),
        })
    }

    /// Executes one run of a trial, and a control if that must decide where an outage ends.
    fn observe(&self, options: &TestOptions, plan: &Plan) -> Result<TrialRun, Error> {
        let mut run = trials::observe(&self.case(options, &plan.written)?)?;

        // Few runs need minutes to end, so only those pay for them.
        if self.control.ends_by_itself
            && run.has_unfinished_program()
            && let Some(patient) = with_time_to_end(plan)
        {
            run = trials::observe(&self.case(options, &patient.written)?)?;
        }

        let recorded = Arc::clone(&run.plan);
        if let Some(observed) = ObservedRun::of(&recorded)
            && observed.outages.iter().any(|outage| outage.pause.is_some())
        {
            let control = self.long_control(options, &recorded)?;
            run.settle_pauses(&observed.outages, &control.plan);
        }
        if run.has_changed_database() {
            run.excuse_chosen_databases(&self.long_control(options, &recorded)?.plan);
        }
        run.omitted_findings = omitted_data_findings(&run, options)?;
        Ok(run)
    }

    /// Measures a trial, with the regular requests that the program neglected in it.
    fn measure(&self, options: &TestOptions, trial: &Trial) -> Result<MeasuredTrial, Error> {
        let execute = |plan: Arc<Plan>| self.observe(options, &plan);
        let mut measured = trial.measure(execute)?;
        measured.silences = self.silences(options, &measured)?;

        // Work that waits for a lock to expire has only paused, which takes a longer run to show.
        if measured.stopped_work().next().is_some()
            && let Some(longer) = trial.with_longer_load()
        {
            let mut followed = longer.measure(execute)?;
            if !measured.has_time_after_outages() && !followed.has_time_after_outages() {
                let is_pause =
                    |silence: &RequestSilence| matches!(silence, RequestSilence::Paused(_));
                measured.silences.retain(|(_, silence)| is_pause(silence));
                return Ok(measured);
            }

            // It takes no further control to show that a request is still missing.
            if followed.lacks_work_of(&measured) {
                return Ok(measured);
            }

            followed.silences = self.silences(options, &followed)?;
            if measured
                .stopped_work()
                .all(|request| followed.has_resumed(request, &measured))
            {
                return Ok(followed);
            }
        }

        Ok(measured)
    }

    /// Finds the regular requests that the program neglected because of the fault.
    fn silences(
        &self,
        options: &TestOptions,
        measured: &MeasuredTrial,
    ) -> Result<Vec<(String, RequestSilence)>, Error> {
        let plan = &measured.runs[0].plan;
        let outage = Duration(measured.figures.harm.outage_ns);
        let log = RequestLog::of(plan);

        // A further run is needed only if the work did not keep its usual rhythm until the end.
        let mut suspects = Vec::new();
        for usual in &self.control.regular_work {
            let expected = RequestRhythm {
                last: plan.limits.load_until,
                ..usual.clone()
            };
            let actual = log.rhythm(&usual.pattern);
            if actual.silence(&expected, outage).is_some() {
                suspects.push(actual);
            }
        }
        let is_cut_short = !measured.figures.recovered && !measured.has_outlived_outages();
        if is_cut_short || suspects.is_empty() {
            return Ok(Vec::new());
        }

        // The first control was shorter, so the program may have done the same without a fault.
        let control = RequestLog::of(&self.long_control(options, plan)?.plan);
        // A row names the first, so that is the request on which the program depends most.
        suspects.sort_by_key(|suspect| Reverse(control.rhythm(&suspect.pattern).count));

        let mut silences = Vec::new();
        for suspect in suspects {
            let usual = control.rhythm(&suspect.pattern);

            // Work that went on under a new key, as after a change of leader, was not neglected.
            if !log.has_replaced(&suspect, &control)
                && !control.moves_on_from(&usual)
                && let Some(silence) = suspect.silence(&usual, outage)
            {
                silences.push((suspect.pattern, silence));
            }
        }
        Ok(silences)
    }

    /// Compares the traffic after the recovery with that of the same time without the fault.
    pub(super) fn lasting_changes(
        &self,
        options: &TestOptions,
        run: &TrialRun,
    ) -> Result<Vec<LastingChange>, Error> {
        let traffic = run.late_traffic();
        let is_suspect = !traffic.changes_from(self.control.late_traffic).is_empty();
        if self.kind.works_until.is_none() || !is_suspect || !run.has_settled() {
            return Ok(Vec::new());
        }

        // The first control was shorter, so the program may have done the same without a fault.
        let control = trials::observe(&self.long_control(options, &run.plan)?)?;
        Ok(traffic.changes_from(control.late_traffic()))
    }

    /// Returns a run of the program that lasts as long as `plan`, but has no faults.
    fn long_control(&self, options: &TestOptions, plan: &Plan) -> Result<RunSpec, Error> {
        self.control.long_controls.of(plan, |scenario| {
            let case = options.case(self.program, scenario, "the control")?;
            self.control.with_trust(case).recorded()
        })
    }

    fn habits(
        &self,
        options: &TestOptions,
        run: &TrialRun,
        works_until: Option<Time>,
    ) -> Result<ProgramHabits, Error> {
        let wind_down = Time(run.plan.limits.load_until.0 - WIND_DOWN.0);

        // A test suite may have filled the first control, but its first test is no start-up.
        let mut is_at_start = self.is_at_start();
        if is_at_start && run.finding(CheckId::ProgramFailed).is_some() {
            is_at_start = last_contact(&self.long_control(options, &run.plan)?.plan) >= wind_down;
        }

        let periods = self
            .control
            .regular_work
            .iter()
            .map(|rhythm| rhythm.longest_gap);
        Ok(ProgramHabits {
            is_at_start,
            works_until: works_until.min(Some(wind_down)),
            think_time: periods.min().unwrap_or_default(),
            ends_by_itself: self.control.ends_by_itself,
        })
    }

    fn opened_files(&self, runs: &[TrialRun]) -> Option<OpenedFiles> {
        let control = self.control.files.as_ref()?;
        let executions = runs.iter().flat_map(TrialRun::executions);
        let mut files =
            control.further_files(executions.flat_map(|execution| &execution.dependencies.files));

        // Only a program's first combination stores the files of the control.
        if self.is_fixed && self.control.failovers.first() == Some(&self.failover) {
            files.include(control);
        }
        Some(files)
    }

    /// Runs the scripts of this combination, until one of them meets the program.
    pub(super) fn run(&self, options: &TestOptions) -> Result<CombinationResult, Error> {
        let deployment = options.deployment.fitted_to(self.failover);
        let scripts = self.scripts(&deployment);
        let (last, earlier) = scripts.split_last().expect("the failover fits");

        for script in earlier {
            let result = self.run_script(options, &deployment, script)?;
            if result.not_judged.is_none() || !result.failures.is_empty() {
                return Ok(result);
            }
        }
        self.run_script(options, &deployment, last)
    }

    /// Builds the scenario of a script, measures it and judges it.
    fn run_script(
        &self,
        options: &TestOptions,
        deployment: &TestDeployment,
        script: &FailoverScript,
    ) -> Result<CombinationResult, Error> {
        let failover = self.failover;

        // The scenario can be saved, so it has all that `check` needs to repeat this test.
        let (mut scenario, works_until) = self.scenario(deployment, script);
        scenario.set_name(&format!("{}-{}", deployment.mode().name(), failover.name()));
        saved_seed::write(
            scenario.document_mut(),
            options.seed,
            &SavedTest::Failover(failover).symptom(),
            "a result of rebound test",
        );
        if options.limits.is_given() {
            scenario.set_saved_limits(options.limits);
        }
        scenario.set_description(&script.description);
        let scenario = scenario.into_document();

        let trial = Trial {
            plan: self.case(options, &scenario)?.plan,
            version: deployment.version,
            intent: script.intent,
        };
        let mut result = CombinationResult {
            program: self.program,
            failover,
            figures: None,
            harm: None,
            failures: Vec::new(),
            doubts: Vec::new(),
            moment: None,
            not_judged: None,
            harms: Vec::new(),
            unjudged_repeats: Vec::new(),
            new_output: Vec::new(),
            scenario: Some(scenario.clone()),
            trace: None,
            execution: None,
            files: self.opened_files(&[]),
            profile: None,
            mixed_transports: None,
        };

        let doubt = |check: CheckId, why, trace| {
            let reason = TrialReason::NotMeasured { check, why };
            let remark = TrialPolicy::test(options.limits).weigh(reason);
            self.finding(&remark, options, &scenario, trace)
        };
        if let Some(why) = trial.obstacle() {
            result.doubts.push(doubt(CheckId::NotSimulated, why, None)?);
            return Ok(result);
        }

        let mut measured = match self.measure(options, &trial) {
            Ok(measured) => measured,
            Err(Error::Process(why)) => {
                result.doubts.push(doubt(CheckId::NotJudged, why, None)?);
                return Ok(result);
            }
            Err(error) => return Err(error),
        };

        let output = self.control.output.compare(&measured.runs[0], options)?;
        result.new_output = output.messages.iter().take(MAX_MESSAGES).cloned().collect();
        measured.output = Some(output);

        let first = &measured.runs[0];
        result.trace = Some(SavedTrace::of(first, options));

        // The program's traffic can exhaust the run's budget. That is a doubt, which makes the
        // result inconclusive, so that another combination cannot make up for it.
        if let Some(stop) = &first.report.stopped {
            let found = first.finding(CheckId::BudgetExceeded);
            let why = format!(
                "{} Let the program do less, or raise {} in a scenario.",
                found.map_or("The run was stopped.", |finding| &finding.why),
                stop.setting
            );
            result
                .doubts
                .push(doubt(CheckId::BudgetExceeded, why, result.trace.clone())?);
        }

        result.scenario = Some(Value::clone(&first.plan.written));
        result.execution = stored_execution(first);
        result.mixed_transports = first
            .executions()
            .find_map(|execution| execution.dependencies.mixed_transports.clone());
        result.files = self.opened_files(&measured.runs);
        let repeats = measured.runs.iter().flat_map(TrialRun::unjudged_repeats);
        add_new_repeats(&mut result.unjudged_repeats, repeats);

        let habits = self.habits(options, first, works_until)?;
        self.add_judgement(&mut result, options, &measured, habits)?;
        Ok(result)
    }
}
