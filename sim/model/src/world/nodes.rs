//! The state that the world keeps of each node, whether its server is modelled or real.

use super::sequence::NodeReadiness;
use super::slowdown::{Slowdown, slowed_length};
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::trace::FaultKind;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::{Plan, Trigger};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Command, Config, NodeId, Role, ServerEvent};

/// The host of a node, and the life cycle of its process.
pub(super) struct NodeHost {
    /// The scenario's configuration. `CONFIG SET` changes it only on a modelled server.
    pub(super) config: Config,
    /// `true` from the end of the boot time until the process dies.
    pub(super) alive: bool,
    /// The launch times of the current process and of the planned ones, in no order.
    launches: Vec<Time>,
    /// The role that the process reported last.
    pub(super) role: Option<Role>,
    pub(super) readiness: NodeReadiness,
    /// The number of faults that keep the process stopped (`SIGSTOP`).
    pub(super) stop_faults: u32,
    /// The active `slow` faults.
    pub(super) slowdowns: Vec<Slowdown>,
    /// The generation of the process. Faults of an earlier generation are void.
    pub(super) generation: u32,
    /// The number of faults that make it refuse connections.
    pub(super) refuse_faults: u32,
    /// The number of faults that keep the host down.
    pub(super) down_faults: u32,
}

impl NodeHost {
    /// Returns the state of a node at the start of a run.
    pub(super) fn new(plan: &Plan, id: NodeId) -> NodeHost {
        NodeHost {
            config: plan.nodes[usize::from(id.0)].config.clone(),
            alive: false,
            launches: Vec::new(),
            role: None,
            readiness: NodeReadiness::new(plan.root_of(id)),
            stop_faults: 0,
            slowdowns: Vec::new(),
            generation: 0,
            refuse_faults: 0,
            down_faults: 0,
        }
    }

    /// Returns whether the process is alive and not stopped.
    #[inline]
    pub(super) fn is_running(&self) -> bool {
        self.alive && self.stop_faults == 0
    }

    /// Returns whether a process is running or booting.
    pub(super) fn has_process(&self, now: Time) -> bool {
        self.alive || (self.down_faults == 0 && self.launches.iter().any(|at| *at <= now))
    }

    /// Returns whether a launched process has reached the end of its boot time.
    pub(super) fn is_boot_due(&self, now: Time) -> bool {
        !self.alive && self.launches.iter().any(|at| *at + self.config.boot <= now)
    }

    /// Returns the end of the boot time that is running at `now`, if one is.
    pub(super) fn boots_until(&self, now: Time) -> Option<Time> {
        let begun = self.launches.iter().filter(|at| **at <= now);
        begun
            .map(|at| *at + self.config.boot)
            .min()
            .filter(|end| *end > now)
    }

    /// Voids the launches up to `now`. A restart that is planned for later still happens.
    pub(super) fn forget_past_launches(&mut self, now: Time) {
        self.launches.retain(|at| *at > now);
    }

    /// Returns the length of a turn that begins `now` and usually `takes` this long.
    #[inline]
    pub(super) fn slowed_turn_length(&self, now: Time, takes: Duration) -> Duration {
        if self.slowdowns.is_empty() {
            takes
        } else {
            slowed_length(&self.slowdowns, now, takes)
        }
    }
}

impl ActiveRun<'_> {
    #[inline]
    pub(super) fn node_mut(&mut self, node: NodeId) -> &mut NodeHost {
        &mut self.state.nodes[usize::from(node.0)]
    }

    /// Starts a node's process. One that is stopped while it boots starts when it continues.
    pub(super) fn boot(&mut self, id: NodeId, restarted: bool, sched: &mut Scheduler) {
        let node = self.node_mut(id);
        // The event of a process that was killed while it booted is still in the queue.
        let is_stale = restarted && !node.is_boot_due(sched.now());
        if is_stale || node.alive || node.down_faults > 0 || node.stop_faults > 0 {
            return;
        }
        if restarted && !self.reclaim_address(id, sched) {
            return;
        }
        self.node_mut(id).alive = true;
        if restarted {
            self.state
                .resolver
                .set_running(sched.now(), InstanceId::Node(id), true);
            self.trace_node_fault(FaultKind::Restart, FaultKind::Restart, id, sched);
        }
        let process = self.process(InstanceId::Node(id));
        process.start(self, restarted, sched);
    }

    /// Starts a dead process, which accepts connections after its `boot` time.
    pub(super) fn restart(&mut self, id: NodeId, sched: &mut Scheduler) {
        let node = self.node_mut(id);
        if !node.has_process(sched.now()) && node.down_faults == 0 {
            self.start_later(id, Duration::ZERO, sched);
        }
    }

    /// Schedules the launch of a process.
    pub(super) fn start_later(&mut self, id: NodeId, after: Duration, sched: &mut Scheduler) {
        let node = self.node_mut(id);
        let begins = sched.now() + after;
        node.launches.push(begins);
        sched.schedule(begins + node.config.boot, ScheduledEvent::Boot(id).into());
    }

    /// Kills a process. Its kernel survives and closes its connections.
    pub(super) fn kill(&mut self, id: NodeId, sched: &mut Scheduler) {
        let process = self.process(InstanceId::Node(id));
        for host in self.hosts_of(id) {
            self.state.net.listen(host, false);
            process.close_sockets(self, host, sched);
        }
        self.discard_node_process(id, sched.now());
    }

    /// Handles a server's panic. The process is not restarted.
    pub(super) fn on_server_panicked(&mut self, id: NodeId, sched: &mut Scheduler) {
        self.kill(id, sched);
        self.trace_node_fault(FaultKind::Crash, FaultKind::Crash, id, sched);
    }

    /// Handles an orderly exit. The process is not restarted.
    pub(super) fn on_server_exited(&mut self, id: NodeId, sched: &mut Scheduler) {
        self.kill(id, sched);
        self.trace_node_fault(FaultKind::Crash, FaultKind::Shutdown, id, sched);
    }

    /// Ends a process, and the faults that apply to it. The caller deals with its connections.
    pub(super) fn discard_node_process(&mut self, id: NodeId, now: Time) {
        self.state
            .resolver
            .set_running(now, InstanceId::Node(id), false);
        let node = self.node_mut(id);
        let was_alive = std::mem::take(&mut node.alive);
        node.forget_past_launches(now);
        node.role = None;
        node.readiness.forget_process();
        node.stop_faults = 0;
        node.slowdowns.clear();
        node.generation += 1;
        self.process(InstanceId::Node(id)).kill(self, was_alive);
    }

    /// Runs an operator's command on a node that is alive.
    pub(super) fn send_operator_command(
        &mut self,
        id: NodeId,
        command: Command,
        sched: &mut Scheduler,
    ) {
        if self.node_mut(id).alive {
            self.send_input(InstanceId::Node(id), Input::Command(command), sched);
        }
    }

    /// Fires the triggers that wait for a role or failover state.
    ///
    /// A replica also reports its role whenever its link changes, which fires nothing.
    #[inline]
    pub(super) fn fire_state_triggers(
        &mut self,
        node: NodeId,
        event: ServerEvent,
        sched: &mut Scheduler,
    ) {
        self.node_mut(node).readiness.observe(&event);
        if let ServerEvent::Failover { state, .. } = event {
            self.fire_trigger(Trigger::FailoverState(node, state), sched);
        } else if let ServerEvent::Role { role, .. } = event
            && self.node_mut(node).role.replace(role) != Some(role)
        {
            let trigger = match role {
                Role::Primary => Trigger::Promoted(node),
                Role::Replica => Trigger::Demoted(node),
            };
            self.fire_trigger(trigger, sched);
        }
    }
}
