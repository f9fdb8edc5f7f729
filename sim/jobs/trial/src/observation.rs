//! The record of one run of a trial, and the sink that collects it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use rebound_client::{ClientEvent, CommandOutcome};
use rebound_diagnosis::diagnosis::DiagnosedOutage;
use rebound_diagnosis::events::{ClientOutage, Event, FaultKind, LostWritesByTime, Record, Sink};
use rebound_diagnosis::report::ExplainedOutage;
use rebound_diagnosis::state::DeploymentState;
use rebound_diagnosis::state::recording::OutageRecorder;
use rebound_diagnosis::words::Wording;
use rebound_engine::{Duration, Time};
use rebound_net::TcpEvent;
use rebound_scenario::results::{Cause, Finding, RunReport, StepReport, UnjudgedRepeat};
use rebound_scenario::scenario::programs::ProgramExecution;
use rebound_scenario::scenario::programs::busy_loop::BusyLoop;
use rebound_scenario::scenario::steps::StepSpec;
use rebound_scenario::scenario::{ActionKind, ActionTarget, Plan, TimelineStep};
use rebound_server::sentinel::SentinelEvent;
use rebound_server::valkey::{NodeId, Role, ServerEvent};

use crate::catalogue::FailoverKind;
use crate::database_change::DatabaseChange;
use crate::struck_sentinel::StruckSentinelWatch;
use crate::successor::{DetachedSuccessor, SuccessorWatch};

const SILENCE: Duration = ClientOutage::LONGEST_SILENCE;

/// The think time of a probe, and so the resolution of its outages.
pub const PROBE_THINK: Duration = Duration::millis(50);

/// Returns whether a group of modelled clients is a probe, which a drill adds to the user's clients.
pub fn is_probe(group: &str) -> bool {
    group.ends_with("-writer") || group.ends_with("-reader")
}

/// Returns whether a step takes the host of a Sentinel down.
pub fn stops_sentinel(step: &TimelineStep) -> bool {
    step.action.kind() == ActionKind::HostDown
        && matches!(step.action.target(), ActionTarget::Sentinel(_))
}

/// A command of a program that ended with a timeout.
#[derive(Copy, Clone, Debug)]
pub(crate) struct TimedOutCommand {
    pub ended_at: Time,
    pub waited: Duration,
}

/// The events of a run that its report lacks.
#[derive(Clone, Debug, Default)]
pub struct FailoverEvents {
    /// The running replicas that became primaries, in order.
    pub promotions: Vec<NodeId>,
    /// The total length of the periods in which the lost writes were acknowledged.
    pub lost_span: Duration,
    /// True if the hosts of all nodes were down at once.
    pub has_lost_all_hosts: bool,
    /// The time at which each step was due, by its index.
    pub(crate) step_times: BTreeMap<usize, Time>,
    /// The first promotion of a replica after the first step.
    pub(crate) promoted_at: Option<Time>,
    /// True if a Sentinel has stood for election.
    pub(crate) has_candidate: bool,
    /// True if one has won.
    pub(crate) has_leader: bool,
    /// The first restart of a node.
    pub(crate) restarted_at: Option<Time>,
    pub(crate) has_fault: bool,
    /// The last start or end of a fault.
    pub(crate) last_fault_at: Option<Time>,
    /// The nodes whose processes do not run at the end.
    pub(crate) stopped_nodes: BTreeSet<NodeId>,
    /// The nodes whose hosts are down at the end.
    pub(crate) dead_hosts: Vec<NodeId>,
    /// The times of the programs' connection attempts.
    pub(crate) dials: Vec<Time>,
    /// Those of them that went to a node.
    pub(crate) node_dials: Vec<(Time, NodeId)>,
    /// The times at which their attempts succeeded.
    pub(crate) connects: Vec<Time>,
    /// The programs' commands that ended with a timeout.
    pub(crate) timeouts: Vec<TimedOutCommand>,
    /// The first node that was promoted although it was not replicating when its primary stopped.
    pub detached_successor: Option<DetachedSuccessor>,
    /// Each report of a node's role, in order.
    pub(crate) roles: Vec<(Time, NodeId, Role)>,
}

/// Returns the time that lost writes cover. A short gap between two of them is only think time.
fn covered_time(lost: &LostWritesByTime) -> Duration {
    let width = lost.width_ns();
    let mut total = 0;
    let mut previous = None;

    for (index, _) in (0..).zip(lost.sums()).filter(|(_, sum)| **sum > 0) {
        let start: u64 = index * width;
        total += match previous {
            Some(earlier) if start - earlier <= SILENCE.0 => start - earlier,
            Some(_) | None => width,
        };
        previous = Some(start);
    }
    Duration(total)
}

/// One run of a trial.
pub struct TrialRun {
    /// The scenario, with the recording of any programs.
    pub plan: Arc<Plan>,
    pub report: RunReport,
    /// The findings about a program's data that the report only counts. The caller adds them.
    pub omitted_findings: Vec<Finding>,
    /// The notable outages of each real client, and the worst of each group of modelled ones.
    pub outages: Vec<ExplainedOutage>,
    pub events: FailoverEvents,
    /// The pauses after a failure that the program also makes without the fault.
    pub(crate) idle_periods: Vec<Range<Time>>,
    /// The kinds of request that a reconnect has moved to another database.
    pub(crate) database_changes: Vec<DatabaseChange>,
    /// True if a Sentinel was disabled while no client had a connection to it.
    pub(crate) has_struck_unused_sentinel: bool,
}

impl TrialRun {
    /// Returns the pause after which Sentinels whose failovers have promoted nobody try again
    /// (`sentinelStartFailoverIfNeeded`, 8.0.1, sentinel.c). A program is not kept waiting for it.
    pub(crate) fn election_pause(&self) -> Option<Duration> {
        let sentinel = self.plan.sentinel.as_ref()?;

        // No leader finds a replica that has moved.
        let mut restarts = self.plan.restart_changes();
        let is_futile =
            self.events.has_leader && restarts.any(|(_, changes)| changes.address.is_some());
        let is_open = self.events.has_candidate && self.events.promotions.is_empty() && !is_futile;
        (is_open && self.plan.programs().is_none())
            .then(|| sentinel.config.failover_timeout.times(2))
    }

    /// Returns the role that a node had last reported by `time`.
    pub fn role_at(&self, node: NodeId, time: Time) -> Option<Role> {
        let mut reports = self.events.roles.iter();
        let (.., role) = reports.rfind(|(at, id, _)| *id == node && *at <= time)?;
        Some(*role)
    }

    /// Describes a planned failover that was accepted, but did not move the primary. Where Sentinel
    /// chooses the replica, no step can wait for it.
    pub fn describe_failed_hand_over(&self, failover: FailoverKind) -> Option<String> {
        let properties = failover.properties();
        if !properties.is_hand_over || self.plan.sentinel.is_none() || !self.is_complete() {
            return None;
        }
        if properties.fails_back && self.events.promotions.len() == 1 {
            return Some("The second failover promoted no replica.".to_owned());
        }

        let successor = *self.events.promotions.last()?;
        if self.role_at(successor, Time::NEVER)? != Role::Replica {
            return None;
        }
        Some(format!(
            "The primary did not move: {} was promoted, but became a replica again. Sentinel \
             aborts a failover that outlasts its failover-timeout.",
            self.plan.nodes[usize::from(successor.0)].name
        ))
    }

    /// Returns whether the run reached its end, and every step took effect.
    pub fn is_complete(&self) -> bool {
        !self.is_cut_short() && !self.report.steps.iter().any(StepReport::failed)
    }

    /// Returns whether a budget or a program's loop has ended the run.
    pub(crate) fn is_cut_short(&self) -> bool {
        self.report.stopped.is_some() || self.has_endless_loop()
    }

    pub(crate) fn has_endless_loop(&self) -> bool {
        self.busy_loops().any(|found| found.has_ended_run)
    }

    pub(crate) fn busy_loops(&self) -> impl Iterator<Item = &BusyLoop> {
        let programs = self.plan.visit.iter();
        programs.flat_map(|clients| clients.busy_loops())
    }

    /// Returns each execution of each program.
    pub fn executions(&self) -> impl DoubleEndedIterator<Item = &ProgramExecution> {
        self.report
            .programs
            .iter()
            .flat_map(|program| &program.executions)
    }

    /// Returns whether a program had to be stopped, although none of its requests was stuck.
    pub fn has_unfinished_program(&self) -> bool {
        let is_stuck = |outage| self.outlasts_load(outage) && outage.is_without_recovery();
        self.plan.has_stopped_program() && !self.outages.iter().any(is_stuck)
    }

    /// Returns, for each request of a program that never got a reply, the time at which its client
    /// was served again on another connection.
    pub(crate) fn unanswered_requests(&self) -> Vec<Time> {
        self.plan
            .visit
            .iter()
            .flat_map(|clients| clients.overtaken_commands())
            .filter(|command| !command.is_answered)
            .map(|command| command.overtaken_at)
            .collect()
    }

    /// Returns the possible duplicates whose harm only the program can know.
    pub fn unjudged_repeats(&self) -> impl Iterator<Item = &UnjudgedRepeat> {
        let programs = self.report.traffic.iter();
        programs.flat_map(|traffic| &traffic.unjudged_repeats)
    }

    /// Returns the start of the failover. A drill first stops the Sentinels that are already down, and
    /// gives the servers their running settings.
    pub fn began_at(&self) -> Time {
        let written = &self.plan.document.timeline;
        let is_setup = |index: usize| {
            let step = written.get(index);
            step.is_some_and(StepSpec::sets_running_values)
        };
        let due = self
            .events
            .step_times
            .iter()
            .filter(|(index, _)| !stops_sentinel(&self.plan.timeline[**index]))
            .filter(|(index, _)| !is_setup(**index));
        due.map(|(_, at)| *at).min().unwrap_or_default()
    }

    /// Returns the lost writes of the probes.
    pub(crate) fn lost_by_probes(&self) -> u64 {
        // A program takes the name of the group that it replaces, whatever that is.
        if self.plan.programs().is_some() {
            return 0;
        }

        let harms = self.report.harm.iter().flat_map(|harm| &harm.groups);
        let groups = self.plan.groups.iter().zip(harms);
        let of_probes = groups.filter(|(group, _)| is_probe(&group.name));
        of_probes.map(|(_, harm)| harm.lost_writes).sum()
    }

    /// Returns the request of a program that a finding is about.
    pub(crate) fn request_of(&self, finding: &Finding) -> Option<String> {
        let (data, clients) = finding.data.as_ref().zip(self.plan.visit.as_ref())?;
        if data.cause == Cause::BusyLoop {
            let found = self.busy_loops().find(|found| found.has_ended_run)?;
            return found.request().map(str::to_owned);
        }

        let request = clients.command_request(data.client?, data.command?.0)?;
        Some(request.label(&request.key))
    }
}

/// Returns the last time at which the program of a recorded run had a connection or tried for one.
pub fn last_contact(plan: &Plan) -> Time {
    let departures = plan.visit.iter().flat_map(|clients| clients.departures());
    departures
        .map(|departure| departure.at)
        .fold(Time::ZERO, Time::max)
}

/// The sink that collects a [`TrialRun`].
pub struct TrialObserver {
    /// The roles of the nodes.
    state: DeploymentState,
    pub(crate) events: FailoverEvents,
    /// The worst outages.
    pub(crate) outages: Vec<ClientOutage>,
    struck_sentinel: StruckSentinelWatch,
    successors: SuccessorWatch,
}

impl TrialObserver {
    pub fn new(plan: &Arc<Plan>) -> TrialObserver {
        TrialObserver {
            state: DeploymentState::new(plan, plan.version),
            outages: Vec::new(),
            events: FailoverEvents::default(),
            struck_sentinel: StruckSentinelWatch::default(),
            successors: SuccessorWatch::default(),
        }
    }

    fn note_role(&mut self, id: NodeId, record: &Record) {
        self.state.observe(record);
        let node = self.state.node(id);
        self.events.roles.push((record.at, id, node.is.role));

        // A promotion before the first step is not a result of the trial's failover.
        if node.promoted_at == record.at && !self.events.step_times.is_empty() {
            self.events.promoted_at.get_or_insert(record.at);
        }

        let was_replica = node
            .previous_report
            .is_some_and(|role| role.primary.is_some());
        if was_replica && node.is.primary.is_none() {
            self.events.promotions.push(id);
            let detached = self.successors.note_promotion(&self.state.plan, id);
            self.events.detached_successor = self.events.detached_successor.or(detached);
        }
    }

    /// Completes the observation. If there were outages, it calls `repeat` to explain them.
    pub fn finish<E>(
        self,
        report: RunReport,
        repeat: impl FnOnce(&RunReport, &mut dyn Sink) -> Result<(), E>,
    ) -> Result<TrialRun, E> {
        let plan = Arc::clone(&self.state.plan);
        let mut recorder = OutageRecorder::new(&plan, self.outages.iter());
        if !self.outages.is_empty() {
            repeat(&report, &mut recorder)?;
        }

        let mut outages = Vec::new();
        for outage in &self.outages {
            let diagnosed = DiagnosedOutage::new(&recorder, outage);
            outages.push(measured_part(&diagnosed, &plan));
        }

        Ok(self.into_run(report, outages))
    }

    /// Completes the observation without a second run. The outages have no phases, and so no owners.
    pub fn finish_unexplained(self, report: RunReport) -> TrialRun {
        let plan = &self.state.plan;
        let empty = OutageRecorder::new(plan, self.outages.iter());

        let mut outages = Vec::new();
        for outage in &self.outages {
            let mut bare = measured_part(&DiagnosedOutage::new(&empty, outage), plan);
            bare.phases.clear();
            outages.push(bare);
        }
        self.into_run(report, outages)
    }

    fn into_run(self, report: RunReport, outages: Vec<ExplainedOutage>) -> TrialRun {
        TrialRun {
            database_changes: DatabaseChange::all(&self.state.plan),
            plan: self.state.plan,
            report,
            omitted_findings: Vec::new(),
            outages,
            events: self.events,
            idle_periods: Vec::new(),
            has_struck_unused_sentinel: self.struck_sentinel.has_missed_clients(),
        }
    }
}

/// Words the part of an outage that counts as harm, which is all that a trial keeps.
fn measured_part(outage: &DiagnosedOutage, plan: &Plan) -> ExplainedOutage {
    let mut part = outage.explain(Wording(plan)).measured_part();
    part.measured = None;
    part
}

impl Sink for TrialObserver {
    fn record(&mut self, record: &Record) {
        self.struck_sentinel.note_record(&self.state.plan, record);

        match record.event {
            Event::Node(id, ServerEvent::Role { .. }) => self.note_role(id, record),
            Event::Fault { kind, from, .. } => {
                let events = &mut self.events;
                let node = self.state.plan.node_at(from);
                if matches!(kind, FaultKind::Crash | FaultKind::HostDown)
                    && let Some(node) = node
                {
                    self.successors.note_stop(&self.state, node);
                    events.stopped_nodes.insert(node);
                }

                self.state.observe(record);
                events.has_fault = true;
                events.last_fault_at = Some(record.at);

                if matches!(kind, FaultKind::Restart | FaultKind::HostUp) {
                    events.restarted_at.get_or_insert(record.at);
                    events.dead_hosts.retain(|dead| Some(*dead) != node);
                    events.stopped_nodes.retain(|id| Some(*id) != node);
                } else if kind == FaultKind::HostDown
                    && let Some(node) = node
                {
                    events.dead_hosts.push(node);
                    events.has_lost_all_hosts |=
                        events.dead_hosts.len() == self.state.plan.nodes.len();
                }
            }
            Event::Sentinel { what, .. } => {
                self.events.has_fault |= what.is_process_event() && record.at > Time::ZERO;
                self.events.has_candidate |= what == SentinelEvent::TryFailover;
                self.events.has_leader |= what == SentinelEvent::ElectedLeader;
            }
            Event::Net(TcpEvent::Dialled { from, to, .. }) => {
                let plan = &self.state.plan;
                if plan
                    .client_at(from)
                    .is_some_and(|client| plan.is_external(client))
                {
                    self.events.dials.push(record.at);
                    if let Some(node) = plan.node_at(to) {
                        self.events.node_dials.push((record.at, node));
                    }
                }
            }
            Event::Net(TcpEvent::Connected { from, .. }) => {
                let plan = &self.state.plan;
                if plan
                    .client_at(from)
                    .is_some_and(|client| plan.is_external(client))
                {
                    self.events.connects.push(record.at);
                }
            }
            Event::Client(
                client,
                ClientEvent::Ended {
                    outcome: CommandOutcome::TimedOut,
                    took,
                    ..
                },
            ) if self.state.plan.is_external(client) => {
                self.events.timeouts.push(TimedOutCommand {
                    ended_at: record.at,
                    waited: took,
                });
            }
            Event::Node(..) | Event::Net(_) | Event::Client(..) => {}
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.events.step_times.entry(index).or_insert(at);

        let plan = &self.state.plan;
        if let Some(step) = plan.timeline.get(index) {
            self.struck_sentinel.note_step(plan, at, step);
        }
    }

    /// Keeps the longest ended and the longest open outage of each group and kind of command.
    /// Each outage of a real client counts separately.
    fn outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        let plan = &self.state.plan;

        let mut worst = BTreeMap::new();
        for outage in outages {
            let (group, index) = plan.group_of(outage.client.0);
            let member =
                plan.is_external(outage.client)
                    .then_some((index, outage.since, outage.only_like));
            let key = (group, member, outage.kind as usize, outage.has_ended);
            let longest = worst.entry(key).or_insert(outage);
            if outage.length() > longest.length() {
                *longest = outage;
            }
        }

        self.outages = worst.into_values().collect();
    }

    fn lost_writes(&mut self, lost: &LostWritesByTime) {
        self.events.lost_span = covered_time(lost);
    }
}
