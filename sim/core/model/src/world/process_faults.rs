//! The life cycle that nodes, Sentinels and programs share: pauses, kills and losses of the host.

use rebound_engine::Duration;
use rebound_net::HostId;
use rebound_scenario::scenario::Action;
use rebound_scenario::scenario::intervention::Intervention;
use rebound_scenario::scenario::programs::ProgramInput;
use rebound_server::sentinel::InstanceId::{self, Node, Sentinel};
use rebound_server::sentinel::SentinelEvent;

use self::AnyProcessId::{Program, Server};
use super::faults::FaultUndo;
use super::{ActiveRun, Scheduler};
use crate::real::Input;
use crate::trace::{Annotation, FaultKind};

/// A node, a Sentinel, or a program by its index.
#[derive(Copy, Clone, Debug)]
pub(super) enum AnyProcessId {
    Server(InstanceId),
    Program(usize),
}

/// The state of a process and of its host.
#[derive(Clone, Default)]
pub(super) struct ProcessLife {
    /// For a node, `true` only from the end of its boot time.
    pub(super) alive: bool,
    /// The number of ended processes. Faults and wake-ups of an earlier generation are void.
    pub(super) generation: u16,
    /// The number of faults that keep the process stopped (`SIGSTOP`).
    stop_faults: u32,
    /// The number of faults that keep the host down.
    down_faults: u32,
}

impl ProcessLife {
    #[inline]
    pub(super) fn is_stopped(&self) -> bool {
        self.stop_faults > 0
    }

    pub(super) fn is_down(&self) -> bool {
        self.down_faults > 0
    }

    pub(super) fn can_start(&self) -> bool {
        !self.alive && !self.is_down()
    }

    pub(super) fn running_generation(&self) -> Option<u32> {
        self.alive.then_some(self.generation.into())
    }

    /// Ends the process and its pauses. Returns whether it was alive.
    pub(super) fn end(&mut self) -> bool {
        (self.generation, self.stop_faults) = (self.generation.wrapping_add(1), 0);
        std::mem::take(&mut self.alive)
    }
}

/// A change of a [`ProcessLife`].
#[derive(Copy, Clone)]
enum LifeEvent {
    Paused,
    Continued,
    Killed,
    HostDown,
    HostUp,
}

impl ActiveRun<'_> {
    pub(super) fn life(&mut self, process: AnyProcessId) -> &mut ProcessLife {
        match process {
            Server(Node(id)) => &mut self.node_mut(id).life,
            Server(Sentinel(id)) => &mut self.sentinel_host(id).life,
            Program(index) => &mut self.state.programs[index].life,
        }
    }

    fn network_hosts(&self, process: AnyProcessId) -> Vec<HostId> {
        match process {
            Server(Node(id)) => self.hosts_of(id).collect(),
            Server(Sentinel(id)) => vec![self.state.plan.sentinel_host(id)],
            Program(index) => vec![self.program_host(index)],
        }
    }

    /// Each kind of process has its own released events.
    fn trace_life(&mut self, process: AnyProcessId, event: LifeEvent, sched: &Scheduler) {
        use {FaultKind as F, SentinelEvent as S};
        let ([kind, of], note, text) = match event {
            LifeEvent::Paused => ([F::Pause; 2], S::Stopped, "is paused"),
            LifeEvent::Continued => ([F::Healed, F::Pause], S::GoesOn, "continues"),
            LifeEvent::Killed => ([F::Crash; 2], S::Dies, "is killed"),
            LifeEvent::HostDown => ([F::HostDown; 2], S::HostDown, "goes down with its host"),
            LifeEvent::HostUp => ([F::HostUp, F::HostDown], S::HostUp, "has its host back"),
        };
        match process {
            Server(Node(id)) => self.trace_node_fault(kind, of, id, sched),
            Server(Sentinel(id)) => self.trace_sentinel(id, note, sched.now()),
            Program(index) => {
                self.log_program(index, text, sched);
                let annotation = Annotation::Intervention(Intervention::Disruption);
                self.annotate(sched.now(), self.program_host(index), &annotation);
            }
        }
    }

    pub(super) fn pause(&mut self, process: AnyProcessId, lasts: Duration, sched: &mut Scheduler) {
        self.trace_life(process, LifeEvent::Paused, sched);
        match process {
            Server(id) => self.process(id).pause(self, sched.now()),
            Program(index) => self.control_program(index, ProgramInput::Pause, sched),
        }
        self.life(process).stop_faults += 1;
        let undo = FaultUndo::Continue(process, self.life(process).generation);
        self.schedule_undo(undo, lasts, sched);
    }

    /// Ends a pause, unless the process has been replaced since.
    pub(super) fn resume(&mut self, process: AnyProcessId, generation: u16, sched: &mut Scheduler) {
        if self.life(process).generation != generation {
            return;
        }
        self.life(process).stop_faults -= 1;
        let is_stopped = self.life(process).is_stopped();
        // The trace of a server pairs each pause with an end.
        if !is_stopped || matches!(process, Server(_)) {
            self.trace_life(process, LifeEvent::Continued, sched);
        }
        match process {
            Server(Sentinel(_)) | Program(_) if is_stopped => {}
            // `boot` does nothing while the process is stopped, so one that fell due happens now.
            Server(Node(id)) if self.node_mut(id).is_boot_due(sched.now()) => {
                self.boot(id, true, sched)
            }
            Server(id) => self.send_input(id, Input::Continue, sched),
            Program(index) => self.control_program(index, ProgramInput::Continue, sched),
        }
    }

    pub(super) fn crash(&mut self, process: AnyProcessId, sched: &mut Scheduler) {
        self.trace_life(process, LifeEvent::Killed, sched);
        self.kill(process, sched);
    }

    /// Ends a process without a trace event. Its kernel survives and closes its connections.
    pub(super) fn kill(&mut self, process: AnyProcessId, sched: &mut Scheduler) {
        if let Server(id) = process {
            for host in self.network_hosts(process) {
                self.state.net.listen(host, false);
                self.process(id).close_sockets(self, host, sched);
            }
        }
        self.discard(process, sched);
    }

    /// Ends a process, and the faults that apply to it. The caller deals with its connections.
    fn discard(&mut self, process: AnyProcessId, sched: &mut Scheduler) {
        let was_alive = self.life(process).end();
        match process {
            Server(id) => {
                self.state.resolver.set_running(sched.now(), id, false);
                if let Node(node) = id {
                    self.node_mut(node).forget_process(sched.now());
                    self.close_reshard_connections(node, sched);
                }
                self.process(id).kill(self, was_alive);
            }
            Program(index) => self.control_program(index, ProgramInput::Kill, sched),
        }
    }

    /// Takes a host down. Its connections end without a packet. `lasts` overrides a finite `own`.
    pub(super) fn power_off(
        &mut self,
        process: AnyProcessId,
        own: Duration,
        lasts: Option<Duration>,
        sched: &mut Scheduler,
    ) {
        self.trace_life(process, LifeEvent::HostDown, sched);
        self.life(process).down_faults += 1;
        for host in self.network_hosts(process) {
            self.state.net.set_host_up(sched, host, false);
            self.state.net.abort_all(sched, host, |_, _| {});
        }
        self.discard(process, sched);
        if let Server(id) = process {
            self.send_input(id, Input::PowerLoss, sched);
        }
        if own != Action::FOR_GOOD {
            self.schedule_undo(FaultUndo::HostUp(process), lasts.unwrap_or(own), sched);
        }
    }

    /// Ends a fault of a host. After the last one, the host comes up and its process starts.
    pub(super) fn power_on(&mut self, process: AnyProcessId, sched: &mut Scheduler) {
        self.life(process).down_faults -= 1;
        if self.life(process).is_down() {
            return;
        }
        self.trace_life(process, LifeEvent::HostUp, sched);
        for host in self.network_hosts(process) {
            if let Server(Node(id)) = process {
                // The host is back before its process, and refuses connections until that has booted.
                self.node_mut(id).forget_past_launches(sched.now());
                self.state.net.listen(host, false);
            }
            self.state.net.set_host_up(sched, host, true);
        }
        match process {
            Server(Node(id)) => self.restart(id, sched),
            Server(Sentinel(id)) => self.restart_sentinel(id, sched),
            Program(index) => self.start_program(index, sched),
        }
    }
}
