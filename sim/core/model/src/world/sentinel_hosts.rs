//! The start of each Sentinel's process, whether it is modelled or real.

use super::process_faults::{AnyProcessId, ProcessLife};
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::trace::Event as TraceEvent;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::{SentinelAction, SentinelTarget};
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::Addr;

/// The host of a Sentinel, and the life cycle of its process.
#[derive(Clone, Default)]
pub(super) struct SentinelHost {
    pub(super) life: ProcessLife,
    /// The address that a restart has given it.
    pub(super) moved_to: Option<Addr>,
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
        if self.sentinel_host(id).life.can_start() {
            self.sentinel_host(id).life.alive = true;
            self.state
                .resolver
                .set_running(sched.now(), InstanceId::Sentinel(id), true);
            let process = self.process(InstanceId::Sentinel(id));
            process.start(self, restarted, sched);
        }
    }

    /// Applies a timeline step or a fault to a Sentinel. `lasts` overrides the action's duration.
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

        let process = AnyProcessId::Server(InstanceId::Sentinel(id));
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
            SentinelAction::Pause(duration) => {
                if self.sentinel_host(id).life.alive {
                    self.pause(process, lasts.unwrap_or(duration), sched);
                }
            }
            SentinelAction::Crash(restart) => {
                self.kill_sentinel(id, sched);
                if let Some(after) = restart {
                    let at = sched.now() + lasts.unwrap_or(after);
                    sched.schedule(at, ScheduledEvent::SentinelBoot(id).into());
                }
            }
            SentinelAction::HostDown(duration) => self.power_off(process, duration, lasts, sched),
            SentinelAction::Restart => self.restart_sentinel(id, sched),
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
            && self.sentinel_host(id).life.can_start()
        {
            sched.schedule(at, ScheduledEvent::SentinelBoot(id).into());
        } else if self.sentinel_host(id).life.can_start() {
            self.trace_sentinel(id, SentinelEvent::StartsAgain, sched.now());
            self.start_sentinel(id, true, sched);
        }
    }

    pub(super) fn kill_sentinel(&mut self, id: SentinelId, sched: &mut Scheduler) {
        self.crash(AnyProcessId::Server(InstanceId::Sentinel(id)), sched);
    }

    /// Traces an event of a Sentinel's process.
    pub(super) fn trace_sentinel(&mut self, by: SentinelId, what: SentinelEvent, now: Time) {
        let event = TraceEvent::Sentinel {
            by,
            what,
            about: InstanceId::Sentinel(by),
            epoch: 0,
        };
        self.emit(now, &event);
    }
}
