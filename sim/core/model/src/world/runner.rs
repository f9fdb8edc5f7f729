//! Runs a scenario for one seed after another, reusing the simulation state between runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::control::RunController;
use super::external_clients::ExternalClientConnections;
use super::inspection::nodes_at_end;
use super::{ActiveRun, RunProgress, Scheduler, WorldState, playback};
use crate::check::Checks;
use crate::check::observed::{KeptNodeState, ObservedRun, UnjudgedRun};
use crate::real::{self, ServerError};
use crate::trace::{Sink, SinkWithTraceLevel, TraceTape};
use rebound_engine::{
    ChoiceOverride, ChosenValue, LegacyScheduleStream, RecordedChoice, ReplayFallback, Schedule,
    StopReason, SurveyScope, SurveyedChoice, Time,
};
use rebound_scenario::results::{
    BouncedClient, CheckId, ClientGroupTally, JudgedExtent, ReadOrWrite, RunReport,
};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::external_clients::ExternalClients;
use rebound_scenario::scenario::programs::RunChoices;
use rebound_server::valkey::{Behaviour, NodeId};

/// Runs one scenario under one behaviour, seed after seed.
pub struct ScenarioRunner {
    plan: Arc<Plan>,
    /// The given plan, if it has programs to execute. `plan` then has the last run's recording.
    unrecorded: Option<Arc<Plan>>,
    sched: Scheduler,
    state: WorldState,
    progress: Option<Arc<RunProgress>>,
    lists_bounced_clients: bool,
}

impl ScenarioRunner {
    /// Builds the world of `plan`, in which nodes follow `version` unless the plan binds them to
    /// another.
    ///
    /// If the behaviour stands for [real servers](crate::real), all nodes are real. Use
    /// [`try_new`](Self::try_new) and [`try_run`](Self::try_run) with them, because the other
    /// methods report a [`ServerError`] by unwinding.
    pub fn new(plan: Arc<Plan>, version: &'static Behaviour) -> ScenarioRunner {
        ScenarioRunner::try_new(plan, version).unwrap_or_else(ServerError::unwind)
    }

    /// Builds the world of `plan`, as [`new`](Self::new) does.
    ///
    /// # Errors
    /// If the behaviour names real servers that are known only from stored results.
    pub fn try_new(
        plan: Arc<Plan>,
        version: &'static Behaviour,
    ) -> Result<ScenarioRunner, ServerError> {
        let launcher = real::launcher_for(version)?;
        let mut sched = Scheduler::new(plan.tie_break);
        let state = WorldState::new(plan.clone(), version, launcher, &mut sched.chooser);
        let runs_programs = plan.programs().is_some() && plan.visit.is_none();
        Ok(ScenarioRunner {
            unrecorded: runs_programs.then(|| Arc::clone(&plan)),
            plan,
            sched,
            state,
            progress: None,
            lists_bounced_clients: true,
        })
    }

    /// Makes all later runs update `progress`.
    pub fn report_progress_to(&mut self, progress: Arc<RunProgress>) {
        self.progress = Some(progress);
    }

    /// Leaves [`RunReport::bounced_clients`] unknown in all later runs. Naming each client takes
    /// time, and a sweep only counts them.
    #[must_use]
    pub fn without_bounced_clients(mut self) -> ScenarioRunner {
        self.lists_bounced_clients = false;
        self
    }

    /// Runs `seed` and passes the trace to `sink`.
    ///
    /// If the plan has its own `choices`, they take precedence over the seed.
    pub fn run(&mut self, seed: u64, sink: &mut dyn Sink) -> RunReport {
        self.try_run(seed, sink).unwrap_or_else(ServerError::unwind)
    }

    /// Runs `seed`, as [`run`](Self::run) does.
    ///
    /// # Errors
    /// If a real server does not start, hangs, or does something that cannot be simulated. All
    /// processes have then been killed, and the runner can run another seed. A run on the model
    /// has no errors.
    pub fn try_run(&mut self, seed: u64, sink: &mut dyn Sink) -> Result<RunReport, ServerError> {
        let plan = self.given_plan();
        self.prepare(RunChoices::of(&plan, seed))?;
        self.run_and_report(seed, sink)
    }

    /// Splits [`run`](Self::run) in two, for a sink that depends on the run's clients. Those of
    /// programs are known only once the programs have been executed, which this does. It returns the
    /// plan that has them, and a function that completes the run.
    pub fn begin_run(&mut self, seed: u64) -> (Arc<Plan>, impl FnOnce(&mut dyn Sink) -> RunReport) {
        let plan = self.given_plan();
        self.prepare(RunChoices::of(&plan, seed))
            .unwrap_or_else(ServerError::unwind);
        (Arc::clone(&self.plan), move |sink: &mut dyn Sink| {
            self.run_and_report(seed, sink)
                .unwrap_or_else(ServerError::unwind)
        })
    }

    fn given_plan(&self) -> Arc<Plan> {
        Arc::clone(self.unrecorded.as_ref().unwrap_or(&self.plan))
    }

    /// Prepares the scheduler for a run. If there are programs, it executes the run with them, and
    /// leaves only its judging to do.
    fn prepare(&mut self, choices: RunChoices<'_>) -> Result<(), ServerError> {
        // An earlier execution has not kept its choices, so recording them takes another.
        let must_repeat = choices.is_recorded && ObservedRun::of(&self.plan).is_some();
        let to_execute = match &self.unrecorded {
            Some(plan) => Some(Arc::clone(plan)),
            None if must_repeat => self
                .plan
                .programs()
                .and_then(|programs| programs.unrecorded.clone()),
            None => None,
        };
        if let Some(plan) = to_execute
            && let Some(programs) = plan.programs()
        {
            // This frees the last run before the next one fills the memory.
            self.plan = Arc::clone(&plan);
            self.rebuild();
            let recorded = programs.launcher.record(&plan, self.state.version, choices);
            self.plan = Arc::new(recorded?);
            self.rebuild();
        }

        self.sched.reset(choices.seed);
        if choices.is_recorded {
            self.sched.chooser.record();
        }
        if let Some((schedule, fallback)) = choices.schedule {
            self.sched.chooser.follow(schedule, fallback);
        }
        let overrides = self.plan.choice_overrides();
        self.sched.chooser.override_choices(overrides);
        if let Some((at, future)) = choices.reseed {
            self.sched.reseed_at(at, future);
        }
        Ok(())
    }

    fn run_choices(&mut self, choices: RunChoices<'_>, sink: &mut dyn Sink) -> RunReport {
        self.prepare(choices)
            .and_then(|()| self.run_and_report(choices.seed, sink))
            .unwrap_or_else(ServerError::unwind)
    }

    /// Runs `seed`, and also returns its non-default random choices in the order in which they were
    /// made.
    pub fn record(&mut self, seed: u64, sink: &mut dyn Sink) -> (RunReport, Vec<RecordedChoice>) {
        let mut choices = RunChoices::seeded(seed);
        choices.is_recorded = true;
        let report = self.run_choices(choices, sink);
        match ObservedRun::of(&self.plan) {
            Some(observed) => (report, observed.run.choices.clone()),
            None => (report, self.sched.chooser.take_recording()),
        }
    }

    /// Runs `seed` as the plan would with an override `choose` for each of `chosen`. The plan must
    /// have neither programs nor choices of its own.
    pub fn run_choosing(
        &mut self,
        seed: u64,
        chosen: &[ChosenValue],
        sink: &mut dyn Sink,
    ) -> RunReport {
        self.prepare_choosing(seed, chosen);
        self.run_and_report(seed, sink)
            .unwrap_or_else(ServerError::unwind)
    }

    /// Like [`run_choosing`](Self::run_choosing), and also returns the run's choices in `scope`.
    pub fn survey(
        &mut self,
        seed: u64,
        chosen: &[ChosenValue],
        scope: SurveyScope,
        sink: &mut dyn Sink,
    ) -> (RunReport, Vec<SurveyedChoice>) {
        self.prepare_choosing(seed, chosen);
        self.sched.chooser.survey(scope);
        let report = self
            .run_and_report(seed, sink)
            .unwrap_or_else(ServerError::unwind);
        (report, self.sched.chooser.take_survey())
    }

    fn prepare_choosing(&mut self, seed: u64, chosen: &[ChosenValue]) {
        let mut overrides = self.plan.choice_overrides();
        overrides.extend(chosen.iter().cloned().map(ChoiceOverride::Choose));
        self.sched.reset(seed);
        self.sched.chooser.override_choices(overrides);
    }

    /// Converts a positional schedule to named choices by running it. Also returns the number of
    /// values that the run took from each stream.
    pub fn import(
        &mut self,
        seed: u64,
        streams: BTreeMap<String, LegacyScheduleStream>,
    ) -> (Schedule, BTreeMap<String, usize>) {
        let imported: Vec<String> = streams.keys().cloned().collect();
        self.sched.reset(seed);
        self.sched.chooser.import(streams);
        self.run_and_report(seed, &mut crate::trace::NoTrace)
            .unwrap_or_else(ServerError::unwind);
        let mut used = self.sched.chooser.draws_by_stream();
        used.retain(|stream, _| imported.binary_search(stream).is_ok());
        let choices = self.sched.chooser.take_recording();
        (choices.into_iter().collect(), used)
    }

    /// Replays `schedule`, with the default for every choice that it omits. `seed` only labels the
    /// run.
    pub fn follow(&mut self, seed: u64, schedule: &Schedule, sink: &mut dyn Sink) -> RunReport {
        self.follow_or(seed, schedule, ReplayFallback::Calm, sink)
    }

    /// Replays `schedule`, with `fallback` for every choice that it omits.
    pub fn follow_or(
        &mut self,
        seed: u64,
        schedule: &Schedule,
        fallback: ReplayFallback,
        sink: &mut dyn Sink,
    ) -> RunReport {
        let mut choices = RunChoices::seeded(seed);
        choices.schedule = Some((schedule, fallback));
        self.run_choices(choices, sink)
    }

    /// Runs `seed` up to `at`, and continues with fresh random choices that `future` selects.
    pub fn run_reseeded(
        &mut self,
        seed: u64,
        (at, future): (Time, u64),
        sink: &mut dyn Sink,
    ) -> RunReport {
        let mut choices = RunChoices::seeded(seed);
        choices.reseed = Some((at, future));
        self.run_choices(choices, sink)
    }

    /// Returns the indices of the timeline steps whose trigger never fired in the last run.
    pub fn missed(&self) -> impl Iterator<Item = usize> {
        let waiting = self.state.pending_steps.iter();
        waiting.map(|waiting| usize::from(waiting.item))
    }

    /// Returns the metrics of each client group in the last run.
    pub fn groups(&self) -> &[ClientGroupTally] {
        self.state.recorder.metrics.groups()
    }

    /// Returns each client's longest outage of `kind` in the last run, in nanoseconds.
    pub fn outages(&self, kind: ReadOrWrite) -> impl Iterator<Item = u64> {
        self.state.recorder.metrics.longest_outage_nanos(kind)
    }

    /// Runs `seed` with live external clients instead of those that the plan has recorded.
    ///
    /// It produces no report, because the outcomes of their commands are known only afterwards.
    pub fn run_with_external(
        &mut self,
        seed: u64,
        external: &mut dyn ExternalClients,
        sink: &mut dyn Sink,
    ) {
        let plan = Arc::clone(&self.plan);
        self.prepare(RunChoices::of(&plan, seed))
            .unwrap_or_else(ServerError::unwind);
        let clients = ExternalClientConnections::new(external);
        self.simulate(seed, Some(clients), sink)
            .inspect_err(|_| self.rebuild())
            .unwrap_or_else(ServerError::unwind);
    }

    /// Executes a run with real clients, and keeps what is needed to judge it later.
    ///
    /// # Errors
    /// As [`try_run`](Self::try_run).
    pub fn execute(
        mut self,
        choices: RunChoices<'_>,
        external: &mut dyn ExternalClients,
        controller: Option<&mut dyn RunController>,
    ) -> Result<UnjudgedRun, ServerError> {
        // Whether a real client gives up on a request or resends it is known only later. So all
        // checks are off here, and read the tape afterwards.
        self.state.recorder.checks = Checks::new(&self.plan, |_| false);
        self.prepare(choices)?;

        let mut clients = ExternalClientConnections::new(external);
        let mut tape = TraceTape::new(self.plan.program_hosts().collect());
        clients.controller = controller.map(|controller| controller as _);
        let stop = self.simulate(choices.seed, Some(clients), &mut tape)?;

        let state = &mut self.state;
        let conclusion = state.conclude(&self.sched, stop);
        let checks = &mut state.recorder.checks;
        let nodes = nodes_at_end(&state.nodes, &state.modelled_servers, state.real.as_deref());
        let nodes = (0..)
            .map(NodeId)
            .zip(nodes)
            .map(|(id, node)| KeptNodeState {
                data: node.data.clone(),
                dropped: node.dropped.to_vec(),
                is_primary: node.is_primary,
                is_alive: node.is_alive,
                inspection: std::mem::take(checks.inspected_state_mut(id)),
            });
        Ok(UnjudgedRun {
            tape,
            conclusion,
            nodes: nodes.collect(),
            findings: std::mem::take(&mut checks.findings),
            choices: self.sched.chooser.take_recording(),
        })
    }

    /// Runs a seed, or plays back a run that has been executed already, and judges the result.
    fn run_and_report(&mut self, seed: u64, sink: &mut dyn Sink) -> Result<RunReport, ServerError> {
        let plan = Arc::clone(&self.plan);
        let (mut conclusion, nodes);
        if let Some(observed) = ObservedRun::of(&plan) {
            playback::play(&plan, observed, &mut self.state.recorder, sink);
            conclusion = observed.run.conclusion.clone();
            nodes = observed.run.nodes().collect();
        } else {
            // A `visit` is a recording of real clients, and its `guests` replay it.
            let mut external = plan.visit.as_ref().map(|visit| visit.guests());
            let clients = external
                .as_mut()
                .map(|external| ExternalClientConnections::new(external.as_mut()));
            let stop = self
                .simulate(seed, clients, sink)
                .inspect_err(|_| self.rebuild())?;
            conclusion = self.state.conclude(&self.sched, stop);
            nodes = nodes_at_end(
                &self.state.nodes,
                &self.state.modelled_servers,
                self.state.real.as_deref(),
            );
        }

        let recorder = &mut self.state.recorder;
        let version = self.state.version;
        recorder.end(&plan, version, &mut conclusion, nodes);

        sink.outages(&mut recorder.metrics.outages());
        sink.lost_writes(&recorder.checks.findings.lost_writes);
        sink.judged_causes(&recorder.checks.findings.judged_causes);

        let mut report = recorder.report(&plan, version, seed, conclusion);
        let mut harm = recorder.measure_harm(&plan, &report);
        harm.rank_findings(&mut report, recorder.checks.harmful_outages());
        if !report.causes.contains_key(CheckId::NotSimulated.name()) {
            report.harm = Some(harm);
        }
        if self.lists_bounced_clients {
            report.bounced_clients = self.bounced_clients(&report);
        }
        Ok(report)
    }

    fn simulate<'a>(
        &'a mut self,
        seed: u64,
        external: Option<ExternalClientConnections<'a>>,
        sink: &'a mut dyn Sink,
    ) -> Result<StopReason, ServerError> {
        self.state.reset();
        self.state
            .recorder
            .checks
            .set_kept_findings(sink.findings());
        let limits = self.plan.limits;
        let mut run = ActiveRun {
            request_connection: None,
            state: &mut self.state,
            sink: SinkWithTraceLevel::new(sink),
            external,
            progress: self.progress.as_deref(),
        };
        if let Some(progress) = run.progress {
            progress.start(limits.load_until);
        }
        if run.sink.wants_records() {
            run.state.net.log_losses();
        }
        run.begin_real(seed, &mut self.sched)?;
        run.begin(&mut self.sched);
        run.report_losses();
        let stop = self.sched.run(&mut run, &limits);
        run.finish_real(&mut self.sched)?;
        Ok(stop)
    }

    /// Replaces the world, for a new plan or after a server's error, which may have left the
    /// processes in any state. Dropping the old world kills them.
    #[cold]
    fn rebuild(&mut self) {
        let fresh = ScenarioRunner::new(Arc::clone(&self.plan), self.state.version);
        (self.sched, self.state) = (fresh.sched, fresh.state);
    }

    /// Returns the bounced clients of the last run, if they are known. An empty list claims that no
    /// client bounced, which only a run that was judged in full can show.
    fn bounced_clients(&self, report: &RunReport) -> Option<Vec<BouncedClient>> {
        let clients = self.state.recorder.checks.bounced_clients()?;
        let is_known = match JudgedExtent::of_run(CheckId::Bounce, report) {
            JudgedExtent::Nothing => false,
            JudgedExtent::Part => !clients.is_empty(),
            JudgedExtent::Whole => true,
        };
        is_known.then_some(clients)
    }
}
