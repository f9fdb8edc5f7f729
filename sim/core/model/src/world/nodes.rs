//! The state that the world keeps of each node, whether its server is modelled or real.

use super::process_faults::{AnyProcessId, ProcessLife};
use super::sequence::NodeReadiness;
use super::slowdown::{Slowdown, slowed_length};
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::trace::FaultKind;
use rebound_diagnosis::events::Annotation;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::{Plan, Trigger};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{
    AddressBook, Command, Config, HashSlot, MembershipSubcommand, NodeId, Role, ServerEvent,
};

/// The host of a node, and the life cycle of its process.
pub(super) struct NodeHost {
    /// The scenario's configuration. `CONFIG SET` changes it only on a modelled server.
    pub(super) config: Config,
    pub(super) life: ProcessLife,
    /// The launch times of the current process and of the planned ones, in no order.
    launches: Vec<Time>,
    /// The role that the process reported last.
    pub(super) role: Option<Role>,
    pub(super) readiness: NodeReadiness,
    /// The active `slow` faults.
    pub(super) slowdowns: Vec<Slowdown>,
    /// The number of faults that make it refuse connections.
    pub(super) refuse_faults: u32,
}

impl NodeHost {
    /// Returns the state of a node at the start of a run.
    pub(super) fn new(plan: &Plan, id: NodeId) -> NodeHost {
        let is_alone = (plan.cluster.as_ref()).is_some_and(|cluster| cluster.is_alone(id));
        NodeHost {
            config: plan.nodes[usize::from(id.0)].config.clone(),
            life: ProcessLife::default(),
            launches: Vec::new(),
            role: None,
            readiness: NodeReadiness::new(plan.root_of(id), is_alone),
            slowdowns: Vec::new(),
            refuse_faults: 0,
        }
    }

    /// Returns whether the process is alive and not stopped.
    #[inline]
    pub(super) fn is_running(&self) -> bool {
        self.life.alive && !self.life.is_stopped()
    }

    /// Returns whether a process is running or booting.
    pub(super) fn has_process(&self, now: Time) -> bool {
        self.life.alive || (!self.life.is_down() && self.launches.iter().any(|at| *at <= now))
    }

    /// Returns whether a launched process has reached the end of its boot time.
    pub(super) fn is_boot_due(&self, now: Time) -> bool {
        !self.life.alive && self.launches.iter().any(|at| *at + self.config.boot <= now)
    }

    /// Returns the end of the boot time that is running at `now`, if one is.
    pub(super) fn boots_until(&self, now: Time) -> Option<Time> {
        let begun = self.launches.iter().filter(|at| **at <= now);
        begun
            .map(|at| *at + self.config.boot)
            .min()
            .filter(|end| *end > now)
    }

    /// Drops the state that ends with the process.
    pub(super) fn forget_process(&mut self, now: Time) {
        self.forget_past_launches(now);
        self.role = None;
        self.readiness.forget_process();
        self.slowdowns.clear();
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
        if is_stale || node.life.alive || node.life.is_down() || node.life.is_stopped() {
            return;
        }
        if restarted && !self.reclaim_address(id, sched) {
            return;
        }
        self.node_mut(id).life.alive = true;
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
        if !node.has_process(sched.now()) && !node.life.is_down() {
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

    /// Handles a server's panic. The process is not restarted.
    pub(super) fn on_server_panicked(&mut self, id: NodeId, sched: &mut Scheduler) {
        self.kill(AnyProcessId::Server(InstanceId::Node(id)), sched);
        self.trace_node_fault(FaultKind::Crash, FaultKind::Crash, id, sched);
    }

    /// Handles an orderly exit. The process is not restarted.
    pub(super) fn on_server_exited(&mut self, id: NodeId, sched: &mut Scheduler) {
        self.kill(AnyProcessId::Server(InstanceId::Node(id)), sched);
        self.trace_node_fault(FaultKind::Crash, FaultKind::Shutdown, id, sched);
    }

    /// Runs an operator's command on a node that is alive.
    pub(super) fn send_operator_command(
        &mut self,
        id: NodeId,
        command: Command,
        sched: &mut Scheduler,
    ) {
        if !self.node_mut(id).life.alive {
            return;
        }

        if let Command::ClusterSetSlot(slot, _) = command {
            self.annotate_setslot(id, slot, sched.now());
        } else if let Command::ClusterPeer(MembershipSubcommand::Meet, peer) = command {
            // The next step may check the cluster's health before the handshake.
            self.node_mut(id).readiness.join();
            self.node_mut(peer).readiness.join();
        }

        // A node refuses to forget itself.
        if let Command::ClusterPeer(MembershipSubcommand::Forget, peer) = command
            && peer != id
        {
            for simulated in &mut self.state.clients {
                simulated.client.note_forgotten_node(AddressBook::of(peer));
            }
        }
        self.send_input(InstanceId::Node(id), Input::Command(command), sched);
    }

    /// Tells the checks that a node has been sent `CLUSTER SETSLOT`. The trace has only its reply.
    pub(super) fn annotate_setslot(&mut self, id: NodeId, slot: HashSlot, now: Time) {
        let host = self.state.plan.node_host(id);
        self.annotate(now, host, &Annotation::SetSlotSent(slot));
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
