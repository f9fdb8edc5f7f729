//! Runs a scenario for one seed after another, reusing the simulation state between runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::external_clients::ExternalClientConnections;
use super::inspection::nodes_at_end;
use super::{ActiveRun, RunProgress, Scheduler, WorldState};
use crate::check::{RawFinding, RunEnd, UnfinishedCommand, harm};
use crate::real::{self, RealServersReport, ServerError};
use crate::trace::{Sink, SinkWithTraceLevel};
use rebound_client::ClientId;
use rebound_engine::{
    LegacyScheduleStream, RecordedChoice, ReplayFallback, Schedule, StopReason, Time,
};
use rebound_net::{ConnectionSide, HostId};
use rebound_scenario::results::{
    BudgetExhaustion, Cause, CheckId, ClientCounts, ClientGroupTally, Finding,
    FindingCauseAndSubjects, MODEL, ReadOrWrite, ResyncCounts, RunExtensions, RunReport,
    StepReport, Verdict, WriteCounts,
};
use rebound_scenario::scenario::external_clients::{ExternalClients, RecordedClients};
use rebound_scenario::scenario::programs::RunChoices;
use rebound_scenario::scenario::{Plan, replay_command};
use rebound_server::valkey::Behaviour;

/// Runs one scenario under one behaviour, seed after seed.
pub struct ScenarioRunner {
    plan: Arc<Plan>,
    /// The given plan, if it has programs to execute. `plan` then has the last run's recording.
    unrecorded: Option<Arc<Plan>>,
    sched: Scheduler,
    state: WorldState,
    progress: Option<Arc<RunProgress>>,
}

impl ScenarioRunner {
    /// Builds the world of `plan`, in which nodes follow `behaviour` unless the plan binds them to
    /// another.
    ///
    /// If the behaviour stands for [real servers](crate::real), all nodes are real. Use
    /// [`try_new`](Self::try_new) and [`try_run`](Self::try_run) with them, because the other
    /// methods report a [`ServerError`] by unwinding.
    pub fn new(plan: Arc<Plan>, behaviour: &'static Behaviour) -> ScenarioRunner {
        ScenarioRunner::try_new(plan, behaviour).unwrap_or_else(ServerError::unwind)
    }

    /// Builds the world of `plan`, as [`new`](Self::new) does.
    ///
    /// # Errors
    /// If the behaviour names real servers that are known only from stored results.
    pub fn try_new(
        plan: Arc<Plan>,
        behaviour: &'static Behaviour,
    ) -> Result<ScenarioRunner, ServerError> {
        let launcher = real::launcher_for(behaviour)?;
        let mut sched = Scheduler::new(plan.tie_break);
        let state = WorldState::new(plan.clone(), behaviour, launcher, &mut sched.chooser);
        let runs_programs = plan.programs().is_some() && plan.visit.is_none();
        Ok(ScenarioRunner {
            unrecorded: runs_programs.then(|| Arc::clone(&plan)),
            plan,
            sched,
            state,
            progress: None,
        })
    }

    /// Makes all later runs update `progress`.
    pub fn report_progress_to(&mut self, progress: Arc<RunProgress>) {
        self.progress = Some(progress);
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
        let plan = Arc::clone(&self.plan);
        self.prepare(RunChoices::of(&plan, seed))?;
        self.run_and_report(seed, sink)
    }

    /// Splits [`run`](Self::run) in two, for a sink that depends on the run's clients. Those of
    /// programs are known only once the programs have been executed, which this does. It returns the
    /// plan that has them, and a function that completes the run.
    pub fn begin_run(&mut self, seed: u64) -> (Arc<Plan>, impl FnOnce(&mut dyn Sink) -> RunReport) {
        let plan = Arc::clone(&self.plan);
        self.prepare(RunChoices::of(&plan, seed))
            .unwrap_or_else(ServerError::unwind);
        (Arc::clone(&self.plan), move |sink: &mut dyn Sink| {
            self.run_and_report(seed, sink)
                .unwrap_or_else(ServerError::unwind)
        })
    }

    /// Prepares the scheduler for a run. If there are programs, it first executes them, and builds
    /// the world that replays their traffic.
    fn prepare(&mut self, choices: RunChoices<'_>) -> Result<(), ServerError> {
        if let Some(plan) = &self.unrecorded
            && let Some(programs) = plan.programs()
        {
            let recorded = programs
                .launcher
                .record(plan, self.state.behaviour, choices);
            self.plan = Arc::new(recorded.map_err(ServerError::new)?);
            self.rebuild();
        }
        self.sched.reset(choices.seed);
        if let Some((schedule, fallback)) = choices.schedule {
            self.sched.chooser.follow(schedule, fallback);
        }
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
        self.prepare(RunChoices::seeded(seed))
            .unwrap_or_else(ServerError::unwind);
        self.sched.chooser.record();
        let report = self
            .run_and_report(seed, sink)
            .unwrap_or_else(ServerError::unwind);
        (report, self.sched.chooser.take_recording())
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
        self.try_run_with_external(RunChoices::of(&plan, seed), external, sink)
            .unwrap_or_else(ServerError::unwind);
    }

    /// Like [`run_with_external`](Self::run_with_external), for any source of choices.
    ///
    /// # Errors
    /// As [`try_run`](Self::try_run).
    pub fn try_run_with_external(
        &mut self,
        choices: RunChoices<'_>,
        external: &mut dyn ExternalClients,
        sink: &mut dyn Sink,
    ) -> Result<(), ServerError> {
        self.prepare(choices)?;
        let clients = ExternalClientConnections::new(external);
        self.simulate(choices.seed, Some(clients), sink)
            .map(drop)
            .inspect_err(|_| self.rebuild())
    }

    fn run_and_report(&mut self, seed: u64, sink: &mut dyn Sink) -> Result<RunReport, ServerError> {
        let plan = Arc::clone(&self.plan);
        let mut external = plan.visit.as_ref().map(|visit| visit.guests());
        let clients = external
            .as_mut()
            .map(|external| ExternalClientConnections::new(external.as_mut()));
        let stop = self
            .simulate(seed, clients, sink)
            .inspect_err(|_| self.rebuild())?;
        self.end(stop);
        let recorder = &self.state.recorder;
        sink.outages(&mut recorder.metrics.longest_outages());
        sink.lost_writes(&recorder.checks.findings.lost_writes);
        Ok(self.report(seed, stop))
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
            state: &mut self.state,
            sink: SinkWithTraceLevel::new(sink),
            external,
            progress: self.progress.as_deref(),
        };
        if let Some(progress) = run.progress {
            progress.start(limits.load_until);
        }
        run.begin_real(seed, &mut self.sched)?;
        run.begin(&mut self.sched);
        let stop = self.sched.run(&mut run, &limits);
        run.finish_real(&mut self.sched)?;
        Ok(stop)
    }

    /// Replaces the world, for a new plan or after a server's error, which may have left the
    /// processes in any state. Dropping the old world kills them.
    #[cold]
    fn rebuild(&mut self) {
        let fresh = ScenarioRunner::new(Arc::clone(&self.plan), self.state.behaviour);
        (self.sched, self.state) = (fresh.sched, fresh.state);
    }

    /// Closes the metrics of external clients. A real program may exit at any time, so this returns
    /// only the commands that had waited too long by then.
    fn finish_external(&mut self, visit: &dyn RecordedClients) -> Vec<UnfinishedCommand> {
        let (plan, mut stuck) = (&self.plan, Vec::new());
        for stall in visit.stalls() {
            self.state.recorder.metrics.add_stall(stall);
        }
        let external = (plan.modelled_clients()..).map(ClientId);
        for (id, left) in external.zip(visit.departures()) {
            let metrics = &mut self.state.recorder.metrics;
            let mut oldest = None;
            for pending in &left.unfinished {
                if let Some(since) = metrics.settle_external_command(id, left.at, pending)
                    && left.at.since(since.max(plan.limits.heal_at))
                        > plan.checks.stuck_client.within
                {
                    oldest.get_or_insert(pending);
                }
            }
            metrics.end_client(id, left.at, left.unfinished.iter().copied());
            stuck.extend(oldest.map(|pending| UnfinishedCommand {
                command: (id, pending.command, pending.kind),
                issued_at: pending.issued_at,
                waits: Some(pending.waits),
                reason: pending.reason(left.at, &plan.addresses),
            }));
        }
        stuck
    }

    /// Returns the oldest open command of each client that has one.
    fn unfinished_commands(&self) -> Vec<UnfinishedCommand> {
        let mut unfinished = Vec::new();
        for (id, simulated) in self.state.clients.iter().enumerate() {
            if let Some(pending) = simulated.client.oldest_open() {
                let mut reason = pending.reason(self.sched.now(), &self.plan.addresses);
                let conn = pending.over.and_then(|slot| simulated.slots[slot as usize]);
                if conn.is_some_and(|conn| !self.state.net.can_send(conn, ConnectionSide::Acceptor))
                {
                    reason.push_str(", which no longer has the connection");
                }
                unfinished.push(UnfinishedCommand {
                    command: (ClientId(id as u32), pending.command, pending.kind),
                    issued_at: pending.issued_at,
                    waits: Some(pending.waits),
                    reason,
                });
            }
        }
        unfinished
    }

    /// Checks the bookkeeping of a finished run.
    ///
    /// # Panics
    /// If the counters contradict the state that is left.
    fn assert_invariants(&self) {
        let open = self.state.clients.iter();
        let open: u64 = open
            .map(|simulated| u64::from(simulated.client.open_commands()))
            .sum();
        let counted = self.state.recorder.counters.open_commands();
        let external = self.plan.visit.iter().flat_map(|visit| visit.departures());
        let open = open
            + external
                .map(|left| left.unfinished.len() as u64)
                .sum::<u64>();
        assert_eq!(open, counted, "commands are issued once and end once");
        self.state.net.assert_invariants();
    }

    /// Finishes the metrics and the checks of a run that has stopped.
    fn end(&mut self, stop: StopReason) {
        self.assert_invariants();
        let clients = (0..).map(ClientId).zip(&self.state.clients);
        for (id, simulated) in clients {
            let (now, unfinished) = (self.sched.now(), simulated.client.unfinished());
            let metrics = &mut self.state.recorder.metrics;
            metrics.end_client(id, now, unfinished);
        }
        let mut unfinished = if stop == StopReason::Settled {
            Vec::new()
        } else {
            self.unfinished_commands()
        };
        let visit = self.plan.visit.clone();
        if let Some(visit) = &visit {
            unfinished.extend(self.finish_external(visit.as_ref()));
        }
        let state = &mut self.state;
        state.inspect_nodes();
        let budget = match stop {
            StopReason::Settled | StopReason::Deadline => {
                visit.and_then(|visit| visit.cut_short().map(str::to_owned))
            }
            StopReason::EventBudget => Some(match state.exceeded_load() {
                Some((reserve, _)) => format!("{reserve} events more than its load explains"),
                None => format!("more than {} events", self.plan.limits.max_events),
            }),
            StopReason::WorkBudget => Some(format!(
                "more than {} commands and fault-induced path changes",
                self.plan.limits.max_events
            )),
            StopReason::BacklogBudget => Some(format!(
                "more than {} events, messages, connections and waiting commands piled up",
                self.plan.limits.max_backlog
            )),
            StopReason::MemoryBudget => Some(format!(
                "more than {} bytes of memory",
                self.plan.limits.max_memory
            )),
        };
        let mut ending = RunEnd {
            at: self.sched.now(),
            healed_at: self.plan.limits.heal_at,
            nodes: nodes_at_end(&state.nodes, &state.modelled_servers, state.real.as_deref()),
            unfinished,
        };
        if budget.is_some() {
            // The run was cut short, so a command is stuck only if it has already waited too long.
            let within = self.plan.checks.stuck_client.within;
            let RunEnd { at, healed_at, .. } = ending;
            let waited = |one: &UnfinishedCommand| at.since(one.issued_at.max(healed_at));
            ending.unfinished.retain(|one| waited(one) > within);
        }
        for (hops, bounces) in state.recorder.checks.open_chains() {
            state.recorder.counters.count_chain(hops, bounces);
        }
        state.recorder.checks.end(&ending);
        if let Some(problems) = self.plan.describe_known_problems() {
            state
                .recorder
                .checks
                .replace_findings(Cause::KnownProblem, problems);
        } else if state.real.is_none()
            && let Some(setting) = self.plan.unsimulated_setting()
        {
            state
                .recorder
                .checks
                .report_unsimulated(Cause::UnsimulatedSetting, &setting);
        } else if let Some(commands) = self
            .plan
            .visit
            .as_ref()
            .and_then(|it| it.unmodelled_commands())
        {
            let what = format!("The clients sent {commands}");
            state
                .recorder
                .checks
                .report_unsimulated(Cause::UnsimulatedCommand, &what);
        }
        let untriggered = state
            .pending_steps
            .iter()
            .map(|step| usize::from(step.item));
        state.recorder.steps.end(untriggered);
        for (step, since) in &state.waiting_steps {
            (state.recorder.steps).give_up(usize::from(*step), *since, self.sched.now());
        }
        if let Some(budget) = &budget {
            let why = format!("The run was stopped: {budget}.");
            let found = RawFinding::of_nodes(Cause::Stopped, self.sched.now(), why);
            state.recorder.checks.findings.add(found.cause, || found);
        }
    }

    /// Returns where a budget stopped the run, if one did.
    fn budget_stop(&self, stop: StopReason) -> Option<BudgetExhaustion> {
        let limits = &self.plan.limits;
        let (setting, limit) = match stop {
            StopReason::Settled | StopReason::Deadline => return None,
            StopReason::EventBudget | StopReason::WorkBudget => {
                ("budget.max_events", limits.max_events)
            }
            StopReason::BacklogBudget => ("budget.max_backlog", limits.max_backlog),
            StopReason::MemoryBudget => ("budget.max_memory", limits.max_memory),
        };
        let mut stopped =
            BudgetExhaustion::new(self.sched.now(), limits.load_until, setting, limit);
        if stop == StopReason::EventBudget
            && let Some((reserve, spent)) = self.state.exceeded_load()
        {
            (stopped.unexplained_events, stopped.limit) = (Some(reserve), spent);
        }
        Some(stopped)
    }

    /// Returns the results of the last run that its [`RunReport`] has no field for.
    #[doc(hidden)]
    pub fn extensions(&self) -> RunExtensions {
        RunExtensions {
            programs: self.plan.program_reports(),
        }
    }

    fn report(&mut self, seed: u64, stop: StopReason) -> RunReport {
        let stopped = self.budget_stop(stop);
        let state = &mut self.state;
        let by_check = |count: &dyn Fn(CheckId) -> u64| -> BTreeMap<String, u64> {
            let counts = CheckId::ALL.iter().map(|check| (check, count(*check)));
            let some = counts.filter(|(_, count)| *count > 0);
            some.map(|(check, count)| (check.name().to_owned(), count))
                .collect()
        };
        let findings_total = by_check(&|check| state.recorder.checks.total(check));
        let findings_clients = by_check(&|check| state.recorder.checks.clients(check));
        let flagged = CheckId::ALL
            .iter()
            .any(|check| !check.is_inconclusive() && state.recorder.checks.total(*check) > 0);
        let undecided = CheckId::ALL
            .iter()
            .any(|check| check.is_inconclusive() && state.recorder.checks.total(*check) > 0);
        let steps = state.recorder.steps.report();
        let verdict = match (flagged, undecided || steps.iter().any(StepReport::failed)) {
            (true, _) => Verdict::Flagged,
            (false, true) => Verdict::Inconclusive,
            (false, false) => Verdict::Clean,
        };
        let causes = state.recorder.checks.causes();
        let mut found = state.recorder.checks.take_findings();
        found.sort_by_key(|found| harm::finding_sort_key(found, self.sched.now()));
        let mut commands = state.recorder.counters.commands.clone();
        commands.unfinished = state.recorder.counters.open_commands();
        let groups = state.recorder.metrics.groups();
        RunReport {
            schema: RunReport::SCHEMA.to_owned(),
            scenario: self.plan.name.clone(),
            scenario_hash: format!("{:032x}", self.plan.hash),
            behaviour: state.behaviour.name.to_owned(),
            not_compared: self.plan.not_compared(state.behaviour),
            real_servers: RealServersReport::of(state.behaviour, &self.plan),
            model: MODEL.to_owned(),
            seed: seed.to_string(),
            unmet_choices: self
                .sched
                .chooser
                .unmet()
                .iter()
                .map(ToString::to_string)
                .collect(),
            verdict,
            steps,
            stopped,
            checks_off: self.plan.checks_turned_off(),
            trace_hash: format!("{:032x}", state.recorder.hash.finish()),
            events: self.sched.events(),
            virtual_ns: self.sched.now().nanos(),
            clients: ClientCounts {
                total: self.plan.clients().into(),
                flagged: state.recorder.checks.flagged_clients(),
            },
            writes: WriteCounts {
                lost: state.recorder.checks.total(CheckId::LostWrite),
                duplicated: state.recorder.counters.repeated_writes,
            },
            hops: state.recorder.counters.hops.clone(),
            bounces: state.recorder.counters.bounces.clone(),
            errors: ClientGroupTally::errors_of(groups),
            groups: groups.iter().map(ClientGroupTally::report).collect(),
            resyncs: resyncs_by_name(
                &self.plan,
                state.behaviour,
                &state.recorder.counters.resyncs,
            ),
            connections_opened: state.recorder.counters.connections,
            commands,
            findings: found
                .into_iter()
                .map(|found| format_finding(&self.plan, state.behaviour, seed, found))
                .collect(),
            findings_total,
            findings_clients,
            causes,
        }
    }
}

/// Rekeys the resync counts by node name.
fn resyncs_by_name(
    plan: &Plan,
    behaviour: &Behaviour,
    by_host: &BTreeMap<HostId, ResyncCounts>,
) -> BTreeMap<String, ResyncCounts> {
    let named = by_host.iter().filter_map(|(host, resyncs)| {
        let node = plan.node_at(*host)?;
        let mut resyncs = resyncs.clone();
        // A scenario starts with its replicas in sync. The model still connects them at time zero.
        if behaviour.binaries().is_none() && plan.nodes[usize::from(node.0)].replica_of.is_some() {
            resyncs.partial = resyncs.partial.saturating_sub(1);
        }
        Some((plan.node_name(node).to_owned(), resyncs))
    });
    named.collect()
}

/// Formats a finding for the report.
fn format_finding(plan: &Plan, behaviour: &Behaviour, seed: u64, found: RawFinding) -> Finding {
    let mut data = FindingCauseAndSubjects::new(found.cause);
    data.node = found.node;
    data.client = found.command.map(|(client, _, _)| client).or(found.client);
    data.command = found.command.map(|(_, number, kind)| (number, kind));
    data.period = Some(found.period).filter(|(since, until)| since < until);
    data.events = found.events;
    let client = data.client.map(|client| plan.client_name(client));
    let whose = client
        .as_ref()
        .map(|name| format!(" --client {name}"))
        .unwrap_or_default();
    Finding {
        check: found.cause.check(),
        cause: found.cause.name().to_owned(),
        at_ns: found.at.nanos(),
        node: data.node.map(|node| plan.node_name(node).to_owned()),
        command: found.command.map(|(client, number, kind)| {
            let name = plan
                .visit
                .as_ref()
                .and_then(|it| it.command_name(client, number));
            format!("{} #{number}", name.unwrap_or(kind.name()))
        }),
        chain: found.chain,
        why: found.why,
        replay: replay_command(plan, behaviour, seed) + &whose,
        client,
        data: Some(data),
    }
}
