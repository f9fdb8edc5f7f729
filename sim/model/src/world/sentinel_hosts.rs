//! The life cycle of each Sentinel's process, whether it is modelled or real.

use super::faults::FaultUndo;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::trace::Event as TraceEvent;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::{SentinelAction, SentinelTarget, TimelineAction};
use rebound_server::sentinel::{InstanceId, Note, SentinelId};
use rebound_server::valkey::Addr;

/// The host of a Sentinel, and the life cycle of its process.
#[derive(Clone, Default)]
pub(super) struct SentinelHost {
    pub(super) alive: bool,
    /// The address that a restart has given it.
    pub(super) moved_to: Option<Addr>,
    /// The generation of the process. Faults and wake-ups of an earlier generation are void.
    pub(super) generation: u16,
    /// The number of faults that keep the process stopped (`SIGSTOP`).
    stop_faults: u32,
    /// The number of faults that keep the host down.
    down_faults: u32,
}

impl SentinelHost {
    /// Returns whether a fault holds the process stopped.
    pub(super) fn is_stopped(&self) -> bool {
        self.stop_faults > 0
    }

    /// Returns whether a fault keeps the host down.
    pub(super) fn is_down(&self) -> bool {
        self.down_faults > 0
    }

    /// Returns the generation of the running process, if there is one.
    pub(super) fn running_generation(&self) -> Option<u32> {
        self.alive.then_some(self.generation.into())
    }

    /// Returns whether a process can be started.
    pub(super) fn can_start(&self) -> bool {
        !self.alive && self.down_faults == 0
    }
}

impl ActiveRun<'_> {
    pub(super) fn sentinel_host(&mut self, id: SentinelId) -> &mut SentinelHost {
        &mut self.state.sentinels[usize::from(id.0)]
    }

    /// Returns `None` for the leader if none has been elected.
    pub(super) fn resolve_sentinel(&self, target: SentinelTarget) -> Option<SentinelId> {
        match target {
            SentinelTarget::This(id) => Some(id),
            SentinelTarget::Leader => self.state.leader,
        }
    }

    /// Starts the process of a Sentinel that has none.
    pub(super) fn start_sentinel(
        &mut self,
        id: SentinelId,
        restarted: bool,
        sched: &mut Scheduler,
    ) {
        if self.sentinel_host(id).can_start() {
            self.sentinel_host(id).alive = true;
            self.state
                .resolver
                .set_running(sched.now(), InstanceId::Sentinel(id), true);
            let process = self.process(InstanceId::Sentinel(id));
            process.start(self, restarted, sched);
        }
    }

    /// Applies a timeline step or a fault to a Sentinel.
    pub(super) fn apply_sentinel_action(
        &mut self,
        which: SentinelTarget,
        action: &SentinelAction,
        lasts: Option<Duration>,
        sched: &mut Scheduler,
    ) {
        let Some(id) = self.resolve_sentinel(which) else {
            return;
        };
        match *action {
            SentinelAction::Commands(ref commands) => {
                for command in commands {
                    self.send_input(
                        InstanceId::Sentinel(id),
                        Input::SentinelCommand(*command),
                        sched,
                    );
                }
            }
            SentinelAction::Pause(own) => {
                if self.sentinel_host(id).alive {
                    self.trace_sentinel(id, Note::Stopped, sched.now());
                    self.process(InstanceId::Sentinel(id))
                        .pause(self, sched.now());
                    let host = self.sentinel_host(id);
                    host.stop_faults += 1;
                    let undo = FaultUndo::ContinueSentinel(id, host.generation);
                    self.schedule_undo(undo, lasts.unwrap_or(own), sched);
                }
            }
            SentinelAction::Crash(restart) => {
                self.kill_sentinel(id, sched);
                if let Some(after) = restart {
                    let at = sched.now() + lasts.unwrap_or(after);
                    sched.schedule(at, ScheduledEvent::SentinelBoot(id).into());
                }
            }
            SentinelAction::HostDown(own) => {
                let host = self.state.plan.sentinel_host(id);
                self.trace_sentinel(id, Note::HostDown, sched.now());
                self.sentinel_host(id).down_faults += 1;
                self.state.net.set_host_up(sched, host, false);
                self.state.net.abort_all(sched, host, |_, _| {});
                self.discard_sentinel_process(id, sched.now());
                self.send_input(InstanceId::Sentinel(id), Input::PowerLoss, sched);
                if own != TimelineAction::FOR_GOOD {
                    let undo = FaultUndo::SentinelHostUp(id);
                    self.schedule_undo(undo, lasts.unwrap_or(own), sched);
                }
            }
            SentinelAction::Restart => self.restart_sentinel(id, sched),
        }
    }

    /// Ends a pause, unless the process has been replaced since.
    pub(super) fn continue_sentinel(
        &mut self,
        id: SentinelId,
        generation: u16,
        sched: &mut Scheduler,
    ) {
        if self.sentinel_host(id).generation != generation {
            return;
        }
        self.sentinel_host(id).stop_faults -= 1;
        self.trace_sentinel(id, Note::GoesOn, sched.now());
        if !self.sentinel_host(id).is_stopped() {
            self.send_input(InstanceId::Sentinel(id), Input::Continue, sched);
        }
    }

    /// Brings a Sentinel's host back up and restarts its process.
    pub(super) fn sentinel_host_up(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let host = self.state.plan.sentinel_host(id);
        self.sentinel_host(id).down_faults -= 1;
        if self.sentinel_host(id).down_faults == 0 {
            self.trace_sentinel(id, Note::HostUp, sched.now());
            self.state.net.set_host_up(sched, host, true);
            self.restart_sentinel(id, sched);
        }
    }

    /// Restarts a Sentinel, unless it is running or its host is down. If its machine is booting, it
    /// starts together with the node there.
    pub(super) fn restart_sentinel(&mut self, id: SentinelId, sched: &mut Scheduler) {
        if let [InstanceId::Node(node), ..] = *self
            .state
            .plan
            .zones
            .on_machine_of(InstanceId::Sentinel(id))
            && let Some(at) = self.node_mut(node).boots_until(sched.now())
            && self.sentinel_host(id).can_start()
        {
            sched.schedule(at, ScheduledEvent::SentinelBoot(id).into());
        } else if self.sentinel_host(id).can_start() {
            self.trace_sentinel(id, Note::StartsAgain, sched.now());
            self.start_sentinel(id, true, sched);
        }
    }

    /// Kills a Sentinel. Its kernel survives and closes its connections.
    pub(super) fn kill_sentinel(&mut self, id: SentinelId, sched: &mut Scheduler) {
        let host = self.state.plan.sentinel_host(id);
        self.trace_sentinel(id, Note::Dies, sched.now());
        self.state.net.listen(host, false);
        let process = self.process(InstanceId::Sentinel(id));
        process.close_sockets(self, host, sched);
        self.discard_sentinel_process(id, sched.now());
    }

    /// Ends a process, and the faults that apply to it. The caller deals with its connections.
    fn discard_sentinel_process(&mut self, id: SentinelId, now: Time) {
        self.state
            .resolver
            .set_running(now, InstanceId::Sentinel(id), false);
        let host = self.sentinel_host(id);
        let was_alive = std::mem::take(&mut host.alive);
        host.generation = host.generation.wrapping_add(1);
        host.stop_faults = 0;
        self.process(InstanceId::Sentinel(id)).kill(self, was_alive);
    }

    /// Traces an event of a Sentinel's process.
    fn trace_sentinel(&mut self, by: SentinelId, what: Note, now: Time) {
        let event = TraceEvent::Sentinel {
            by,
            what,
            about: InstanceId::Sentinel(by),
            epoch: 0,
        };
        self.emit(now, &event);
    }
}
