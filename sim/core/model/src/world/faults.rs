//! Fault injection: the start of each fault, and its reversal when it expires or the run heals.

use super::process_faults::AnyProcessId;
use super::slowdown::Slowdown;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::trace::{Annotation, Event as TraceEvent, FaultKind};
use rebound_engine::{Duration, Probability, RandomChooser, RandomStreamName, StreamId, Time};
use rebound_net::{ConnectionSide, Direction, HostId};
use rebound_scenario::scenario::{
    Action, DiskFault, DnsFault, PathFault, Paths, Plan, fault_names,
};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::NodeId;

/// A fault that has begun. It stays in the list after it ends, so indices are stable.
#[derive(Clone, Debug)]
pub(super) struct InjectedFault {
    undo: FaultUndo,
    has_ended: bool,
}

/// The action that ends a fault.
#[derive(Clone, Debug)]
pub(super) enum FaultUndo {
    Paths(Paths, PathFault),
    /// The number is the generation of the stopped process.
    Continue(AnyProcessId, u16),
    RestoreSpeed(NodeId, u16, Slowdown),
    HostUp(AnyProcessId),
    Listen(NodeId),
    RestartProgram(usize),
    RestoreDisk(InstanceId, DiskFault),
    RestoreDns(DnsFault),
}

/// Returns the given direction, or both for `None`.
fn directions(only: Option<Direction>) -> impl Iterator<Item = Direction> {
    Direction::BOTH
        .into_iter()
        .filter(move |each| only.is_none_or(|only| only == *each))
}

fn kind_of(fault: PathFault) -> FaultKind {
    match fault {
        PathFault::Cut(_) => FaultKind::Cut,
        PathFault::Clog(_) => FaultKind::Clog,
        PathFault::Spike(_) => FaultKind::Spike,
        PathFault::Loss(_) => FaultKind::Loss,
    }
}

/// A node that is slower by at most this factor still answers within a millisecond.
const MILD_SLOWDOWN: u32 = 10;

/// Returns whether a delay or loss can keep a correct client from being served. A milder one stays
/// far below common timeouts, or hits few requests, and so must not excuse a client.
fn degrades(fault: PathFault) -> bool {
    match fault {
        PathFault::Spike(extra) => extra > Duration::millis(20),
        PathFault::Loss(odds) => odds.raw() > Probability::per_million(10_000).raw(),
        PathFault::Cut(_) | PathFault::Clog(_) => false,
    }
}

/// One seed's draws for one of the plan's random faults.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SampledFault {
    /// `true` if the fault occurs in this run.
    pub happens: bool,
    /// Its start time, if it occurs.
    pub begins: Time,
    /// Its duration.
    pub lasts: Duration,
}

/// Draws the plan's random faults. Each takes three draws from its own stream whether it occurs or
/// not, so that none shifts the draws of another.
fn draw_faults(
    plan: &Plan,
    chooser: &mut RandomChooser,
    streams: &[StreamId],
    drawn: &mut Vec<SampledFault>,
) {
    let mut left = plan.faults.budget;
    drawn.clear();
    for (spec, stream) in plan.faults.specs.iter().zip(streams) {
        let happens = chooser.happens(*stream, "happens", spec.odds);
        let (from, to) = spec.between;
        let begins = chooser.time(*stream, "begins", from, to);
        let (shortest, longest) = spec.lasts;
        let lasts = chooser.between(*stream, "lasts", shortest, longest);
        let happens = happens && left > 0;
        left -= u32::from(happens);
        drawn.push(SampledFault {
            happens,
            begins,
            lasts,
        });
    }
}

/// Registers one random stream per fault.
pub(super) fn fault_streams(plan: &Plan, chooser: &mut RandomChooser) -> Vec<StreamId> {
    let names = fault_names(plan).into_iter().enumerate();
    let names = names.map(|(n, name)| RandomStreamName::from(format!("fault/{n}")).called(&name));
    names.map(|name| chooser.stream(name)).collect()
}

/// Returns the draws of `seed` for the plan's random faults, in the plan's order.
pub fn random_faults(plan: &Plan, seed: u64) -> Vec<SampledFault> {
    let mut chooser = RandomChooser::default();
    let streams = fault_streams(plan, &mut chooser);
    chooser.reset(seed);
    if let Some(choices) = &plan.choices {
        chooser.follow(choices, plan.unnamed);
    }
    chooser.override_choices(plan.choice_overrides());
    let mut drawn = Vec::new();
    draw_faults(plan, &mut chooser, &streams, &mut drawn);
    drawn
}

impl ActiveRun<'_> {
    /// Draws this seed's faults and schedules those that occur.
    pub(super) fn plan_faults(&mut self, sched: &mut Scheduler) {
        let state = &mut *self.state;
        draw_faults(
            &state.plan,
            &mut sched.chooser,
            &state.fault_streams,
            &mut state.sampled_faults,
        );
        for (index, drawn) in state.sampled_faults.iter().enumerate() {
            if drawn.happens {
                sched.schedule(drawn.begins, ScheduledEvent::Fault(index as u16).into());
            }
        }
    }

    /// Begins the random fault at `index`.
    pub(super) fn begin_random_fault(&mut self, index: u16, sched: &mut Scheduler) {
        let plan = self.state.plan.clone();
        let lasts = self.state.sampled_faults[usize::from(index)].lasts;
        let coverage = &mut self.state.recorder.coverage;
        coverage.random_faults.push(index.into());

        self.begin_fault(
            &plan.faults.specs[usize::from(index)].action,
            Some(lasts),
            sched,
        );
    }

    /// Traces a fault of several paths, with one event per path.
    fn trace_path_fault(
        &mut self,
        kind: FaultKind,
        of: FaultKind,
        paths: &[(HostId, HostId)],
        sched: &mut Scheduler,
    ) {
        self.state.paths_changed += paths.len() as u64;
        self.check_load_budget(sched);
        for &(from, to) in paths {
            self.emit(sched.now(), &TraceEvent::Fault { kind, of, from, to });
        }
    }

    pub(super) fn trace_node_fault(
        &mut self,
        kind: FaultKind,
        of: FaultKind,
        node: NodeId,
        sched: &Scheduler,
    ) {
        let [from, to] = [HostId(u32::from(node.0)); 2];
        self.emit(sched.now(), &TraceEvent::Fault { kind, of, from, to });
    }

    /// Begins a fault, unless the run has healed. `lasts` overrides the action's own duration.
    pub(super) fn begin_fault(
        &mut self,
        action: &Action,
        lasts: Option<Duration>,
        sched: &mut Scheduler,
    ) {
        if !self.state.healed {
            self.apply_action(action, lasts, sched);
        }
    }

    /// Performs an orderly `reset`, unless the run has healed.
    pub(super) fn close_paths(&mut self, paths: &Paths, sched: &mut Scheduler) {
        if self.state.healed {
            return;
        }

        let pairs = self.state.plan.pairs(paths);
        self.trace_path_fault(FaultKind::Reset, FaultKind::Reset, &pairs, sched);
        for (from, to) in pairs {
            self.state.net.close_path(sched, from, to);
        }
    }

    /// Ends the connection of the request that has fired the current step, if it is on one of `paths`.
    pub(super) fn end_request_connection(
        &mut self,
        paths: &Paths,
        is_orderly: bool,
        sched: &mut Scheduler,
    ) {
        let Some(conn) = self.request_connection else {
            return;
        };
        let from = self.state.net.host(conn, ConnectionSide::Initiator);
        let to = self.state.net.host(conn, ConnectionSide::Acceptor);
        if self.state.healed || !self.state.plan.pairs(paths).contains(&(from, to)) {
            return;
        }

        self.trace_path_fault(FaultKind::Reset, FaultKind::Reset, &[(from, to)], sched);
        self.state.net.break_connection(sched, conn, is_orderly);
    }

    fn begin_path_fault(
        &mut self,
        paths: &Paths,
        fault: PathFault,
        lasts: Duration,
        sched: &mut Scheduler,
    ) {
        let pairs = self.state.plan.pairs(paths);
        self.trace_path_fault(kind_of(fault), kind_of(fault), &pairs, sched);
        // This comes first, because `update_loss` derives the loss rate from the list of
        // faults.
        self.schedule_undo(FaultUndo::Paths(paths.clone(), fault), lasts, sched);
        let until = (sched.now() + lasts).min(self.state.plan.limits.heal_at);
        for (from, to) in pairs {
            self.impair_path(from, to, fault, sched);
            if degrades(fault) && self.state.plan.client_at(from).is_some() {
                self.annotate(sched.now(), from, &Annotation::Degraded(to, until));
            }
        }
    }

    /// Carries out a fault or an operator's action. `lasts` overrides the action's own duration.
    pub(super) fn apply_action(
        &mut self,
        action: &Action,
        lasts: Option<Duration>,
        sched: &mut Scheduler,
    ) {
        let of_node = |id| AnyProcessId::Server(InstanceId::Node(id));
        match *action {
            Action::Operator(node, ref commands) => {
                for command in commands {
                    self.send_operator_command(node, *command, sched);
                }
            }
            Action::Point(name, ref nodes) => self.repoint_name(name, nodes, sched),
            Action::Sentinel(id, ref action) => {
                self.apply_sentinel_action(id, action, lasts, sched)
            }
            Action::Paths(ref paths, fault, duration) => {
                self.begin_path_fault(paths, fault, lasts.unwrap_or(duration), sched)
            }
            Action::Reset(ref paths) => {
                let paths = self.state.plan.pairs(paths);
                self.trace_path_fault(FaultKind::Reset, FaultKind::Reset, &paths, sched);
                for (from, to) in paths {
                    self.state.net.reset_path(sched, from, to);
                }
            }
            // These faults hit a running process, and do not carry over to the next one.
            Action::Pause(id, _) | Action::Slow(id, ..)
                if !self.node_mut(id).has_process(sched.now()) => {}
            Action::Pause(id, duration) => {
                self.pause(of_node(id), lasts.unwrap_or(duration), sched)
            }
            Action::Refuse(id, duration) => {
                self.begin_refusal(id, lasts.unwrap_or(duration), sched)
            }
            Action::Slow(id, factor, duration) => {
                self.begin_slowdown(id, factor, lasts.unwrap_or(duration), sched)
            }
            Action::Crash(node, restart) => {
                self.crash(of_node(node), sched);
                if let Some(after) = restart {
                    self.start_later(node, lasts.unwrap_or(after), sched);
                }
            }
            Action::HostDown(id, duration) => self.power_off(of_node(id), duration, lasts, sched),
            Action::Restart(node) => self.restart(node, sched),
            Action::Send(process, ref commands) => {
                for index in commands.clone() {
                    self.send_input(process, Input::RawCommand(index), sched);
                }
            }
            Action::RestartWith(process, ref changes) => self.restart_with(process, changes, sched),
            Action::Terminate(process, grace) => self.terminate(process, grace, sched),
            // An exercise is a workload for real servers. Modelled servers ignore it.
            Action::Exercise(index) => {
                for node in (0..self.state.nodes.len() as u16).map(NodeId) {
                    self.send_input(InstanceId::Node(node), Input::Exercise(index), sched);
                }
            }
            Action::Program(group, action) => {
                self.apply_program_action(group, action, lasts, sched)
            }
            Action::Reshard(ref resharding) => self.begin_resharding(resharding, None, sched),
            Action::Wait => {}
            Action::Zone(_, ref parts) => {
                for part in parts {
                    self.begin_fault(part, lasts, sched);
                }
            }
            Action::Disk(process, fault, duration) => {
                self.send_input(process, Input::DiskFaultBegins(fault), sched);
                let undo = FaultUndo::RestoreDisk(process, fault);
                self.schedule_undo(undo, lasts.unwrap_or(duration), sched);
            }
            Action::Dns(fault, duration) => {
                self.state.resolver.begin_fault(fault);
                self.schedule_undo(
                    FaultUndo::RestoreDns(fault),
                    lasts.unwrap_or(duration),
                    sched,
                );
            }
            Action::JumpClock(process, nanos) => {
                self.send_input(process, Input::JumpClock(nanos), sched);
            }
        }
    }

    /// Makes a node refuse new connections for a while.
    fn begin_refusal(&mut self, id: NodeId, lasts: Duration, sched: &mut Scheduler) {
        self.trace_node_fault(FaultKind::Refuse, FaultKind::Refuse, id, sched);
        self.state.nodes[usize::from(id.0)].refuse_faults += 1;
        self.state.net.listen(HostId(u32::from(id.0)), false);
        self.schedule_undo(FaultUndo::Listen(id), lasts, sched);
    }

    /// Slows a node's process down by `factor`, at most until the faults heal.
    fn begin_slowdown(&mut self, id: NodeId, factor: u32, lasts: Duration, sched: &mut Scheduler) {
        let until = (sched.now() + lasts).min(self.state.plan.limits.heal_at);
        if factor > MILD_SLOWDOWN {
            let host = self.state.plan.node_host(id);
            self.annotate(sched.now(), host, &Annotation::Degraded(host, until));
        }
        self.trace_node_fault(FaultKind::Slow, FaultKind::Slow, id, sched);

        let slowdown = Slowdown { factor, until };
        let node = &mut self.state.nodes[usize::from(id.0)];
        node.slowdowns.push(slowdown);
        let undo = FaultUndo::RestoreSpeed(id, node.life.generation, slowdown);
        self.schedule_undo(undo, lasts, sched);
    }

    /// Returns whether any fault is in effect.
    pub(super) fn has_active_fault(&self) -> bool {
        self.state
            .injected_faults
            .iter()
            .any(|active| !active.has_ended)
    }

    /// Returns whether a fault drops or holds the packets of a path.
    pub(super) fn is_blocked(&self, from: HostId, to: HostId) -> bool {
        self.state.injected_faults.iter().any(|active| !active.has_ended && matches!(&active.undo, FaultUndo::Paths(paths, PathFault::Cut(_) | PathFault::Clog(_)) if self.state.plan.joins(paths, from, to)))
    }

    fn impair_path(&mut self, from: HostId, to: HostId, fault: PathFault, sched: &mut Scheduler) {
        let net = &mut self.state.net;
        match fault {
            PathFault::Cut(only) => {
                directions(only).for_each(|direction| net.cut(sched, from, to, direction));
            }
            PathFault::Clog(only) => {
                directions(only).for_each(|direction| net.clog(from, to, direction));
            }
            PathFault::Spike(extra) => net.spike(from, to, extra),
            PathFault::Loss(_) => self.update_loss(from, to, sched),
        }
    }

    fn restore_path(&mut self, from: HostId, to: HostId, fault: PathFault, sched: &mut Scheduler) {
        let net = &mut self.state.net;
        match fault {
            PathFault::Cut(only) => {
                directions(only).for_each(|direction| net.uncut(sched, from, to, direction));
            }
            PathFault::Clog(only) => {
                directions(only).for_each(|direction| net.unclog(sched, from, to, direction));
            }
            PathFault::Spike(extra) => net.unspike(from, to, extra),
            PathFault::Loss(_) => self.update_loss(from, to, sched),
        }
    }

    /// Applies the highest loss rate among the active faults of a path.
    fn update_loss(&mut self, from: HostId, to: HostId, sched: &mut Scheduler) {
        let plan = &self.state.plan;
        let lasting = self
            .state
            .injected_faults
            .iter()
            .filter(|active| !active.has_ended);
        let odds = lasting.filter_map(|active| {
            let FaultUndo::Paths(paths, PathFault::Loss(odds)) = &active.undo else {
                return None;
            };
            plan.joins(paths, from, to).then_some(*odds)
        });
        let worst = odds.max();
        if worst.is_some() {
            self.state.net.add_loss(from, to, worst);
        } else {
            self.state.net.end_loss(sched, from, to);
        }
    }

    pub(super) fn schedule_undo(
        &mut self,
        undo: FaultUndo,
        lasts: Duration,
        sched: &mut Scheduler,
    ) {
        let index = self.state.injected_faults.len() as u16;
        self.state.injected_faults.push(InjectedFault {
            undo,
            has_ended: false,
        });
        sched.schedule(sched.now() + lasts, ScheduledEvent::FaultOver(index).into());
    }

    /// Ends an active fault, unless healing has ended it already.
    pub(super) fn end_fault(&mut self, index: u16, sched: &mut Scheduler) {
        let active = &mut self.state.injected_faults[usize::from(index)];
        if std::mem::replace(&mut active.has_ended, true) {
            return;
        }

        let undo = active.undo.clone();
        match undo {
            FaultUndo::Paths(paths, fault) => {
                let pairs = self.state.plan.pairs(&paths);
                for (from, to) in &pairs {
                    self.restore_path(*from, *to, fault, sched);
                }
                self.trace_path_fault(FaultKind::Healed, kind_of(fault), &pairs, sched);
            }
            FaultUndo::Continue(process, generation) => self.resume(process, generation, sched),
            FaultUndo::Listen(id) => {
                let node = &mut self.state.nodes[usize::from(id.0)];
                node.refuse_faults -= 1;
                let listens = node.life.alive && node.refuse_faults == 0;
                self.state.net.listen(HostId(u32::from(id.0)), listens);
                self.trace_node_fault(FaultKind::Healed, FaultKind::Refuse, id, sched);
            }
            FaultUndo::RestoreSpeed(id, generation, slowdown) => {
                let node = &mut self.state.nodes[usize::from(id.0)];
                // The slowdown belongs to one process, and a restart has ended it already.
                if node.life.generation == generation {
                    if let Some(index) = node.slowdowns.iter().position(|each| *each == slowdown) {
                        node.slowdowns.swap_remove(index);
                    }
                    self.trace_node_fault(FaultKind::Healed, FaultKind::Slow, id, sched);
                }
            }
            FaultUndo::HostUp(process) => self.power_on(process, sched),
            FaultUndo::RestartProgram(program) => self.start_program(program, sched),
            FaultUndo::RestoreDisk(process, fault) => {
                self.send_input(process, Input::DiskFaultEnds(fault), sched);
            }
            FaultUndo::RestoreDns(fault) => self.state.resolver.end_fault(fault),
        }
    }

    /// Ends all active faults and blocks new ones. A process that was killed without a restart
    /// stays dead.
    pub(super) fn heal_all_faults(&mut self, sched: &mut Scheduler) {
        for index in 0..self.state.injected_faults.len() as u16 {
            self.end_fault(index, sched);
        }
        self.state.healed = true;
    }
}
