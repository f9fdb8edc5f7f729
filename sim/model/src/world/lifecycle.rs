//! Simulates `SIGTERM`, and restarts of a server with another version or at another address.

use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real;
use crate::trace::{Event as TraceEvent, FaultKind};
use rebound_engine::Duration;
use rebound_net::ConnId;
use rebound_scenario::scenario::{RestartChanges, VacatedAddressMode};
use rebound_server::sentinel::{InstanceId, SentinelRelease};
use rebound_server::valkey::{Addr, AddressBook, Input, NodeId, ProcessEvent, Remedy, ServerEvent};

impl ActiveRun<'_> {
    /// Returns the generation of a process, unless it is dead or booting.
    fn generation(&self, process: InstanceId) -> Option<u32> {
        match process {
            InstanceId::Node(id) => {
                let node = &self.state.nodes[usize::from(id.0)];
                node.alive.then_some(node.process)
            }
            InstanceId::Sentinel(id) => self.state.sentinels[usize::from(id.0)].generation(),
        }
    }

    fn trace_process(&mut self, id: NodeId, event: ProcessEvent, sched: &Scheduler) {
        self.emit(
            sched.now(),
            &TraceEvent::Node(id, ServerEvent::Process(event)),
        );
    }

    /// Sends `SIGTERM`, and schedules `SIGKILL`.
    pub(super) fn terminate(
        &mut self,
        process: InstanceId,
        grace: Duration,
        sched: &mut Scheduler,
    ) {
        let Some(generation) = self.generation(process) else {
            return;
        };
        let index = self.state.terminated.len() as u16;
        self.state.terminated.push((process, generation));
        sched.schedule(sched.now() + grace, ScheduledEvent::GraceOver(index).into());
        if let InstanceId::Node(id) = process {
            self.trace_process(id, ProcessEvent::Terminated { grace }, sched);
        }
        match process {
            _ if self.is_real() => self.real_input(process, real::Input::Terminate, sched),
            InstanceId::Node(id) => {
                self.node(id).server.deliver(Input::Terminate);
                self.node_ready(id, sched);
            }
            InstanceId::Sentinel(id) if self.state.sentinels[usize::from(id.0)].is_stopped() => {}
            // A Sentinel has no replicas to wait for and no data to save.
            InstanceId::Sentinel(id) => self.kill_sentinel(id, sched),
        }
    }

    /// Kills the process of the termination at `index`, if it is still running.
    #[cold]
    pub(super) fn end_grace_period(&mut self, index: u16, sched: &mut Scheduler) {
        let (process, generation) = self.state.terminated[usize::from(index)];
        if self.generation(process) != Some(generation) {
            return;
        }
        match process {
            InstanceId::Node(id) => {
                self.trace_node(FaultKind::Crash, FaultKind::Crash, id, sched);
                self.kill(id, sched);
            }
            InstanceId::Sentinel(id) => self.kill_sentinel(id, sched),
        }
    }

    /// Applies `changes` to a dead process and starts it. `changes` must be part of the plan.
    pub(super) fn restart_with(
        &mut self,
        process: InstanceId,
        changes: &RestartChanges,
        sched: &mut Scheduler,
    ) {
        let can_start = match process {
            InstanceId::Node(id) => {
                !self.node(id).has_process(sched.now()) && self.node(id).down == 0
            }
            InstanceId::Sentinel(id) => self.state.sentinels[usize::from(id.0)].can_start(),
        };
        if !can_start {
            return;
        }
        match (&changes.version, process) {
            (None, _) => {}
            (Some(version), _) if self.is_real() => {
                let is_same = |other: &RestartChanges| {
                    other
                        .version
                        .as_ref()
                        .is_some_and(|it| it.name == version.name)
                };
                let index =
                    (self.state.plan.restart_changes()).position(|(_, other)| is_same(other));
                let index = index.expect("the changes are part of the plan");
                self.real_input(process, real::Input::ChangeVersion(index), sched);
            }
            (Some(version), InstanceId::Node(id)) => {
                self.node(id).behaviour = version.behaviour;
                let to = version.behaviour.base;
                self.trace_process(id, ProcessEvent::ChangesVersion { to }, sched);
            }
            (Some(version), InstanceId::Sentinel(id)) => {
                let name = version.name.split('+').next().unwrap_or_default();
                let behaviours = [self.state.behaviour, version.behaviour];
                let has_remedy = behaviours
                    .iter()
                    .any(|it| it.remedies.has(Remedy::ExpireDownReports));
                let sentinel = &mut self.state.sentinels[usize::from(id.0)].sentinel;
                sentinel.set_release(SentinelRelease::of_server(name), has_remedy);
            }
        }
        match process {
            InstanceId::Node(id) => {
                if let Some((to, old)) = changes.address {
                    self.move_node(id, to, old, sched);
                }
                self.restart(id, sched);
            }
            InstanceId::Sentinel(id) => self.restart_sentinel(id, sched),
        }
    }

    fn move_node(&mut self, id: NodeId, to: Addr, old: VacatedAddressMode, sched: &mut Scheduler) {
        let state = &mut *self.state;
        if old == VacatedAddressMode::Refuses {
            state.refusing_addresses.push(state.addresses.current(id));
        }
        state.refusing_addresses.retain(|address| *address != to);
        state.addresses.move_node(id, to);
        for simulated in &mut state.sentinels {
            simulated.sentinel.set_replica_address(id, to);
        }
        self.trace_process(id, ProcessEvent::Moves { to }, sched);
        if self.is_real() {
            self.real_input(InstanceId::Node(id), real::Input::Move(to), sched);
        }
    }

    /// Makes a new connection to `address` fail if its node listens elsewhere.
    pub(super) fn miss_if_vacated(&mut self, conn: ConnId, address: Addr, sched: &mut Scheduler) {
        let state = &mut *self.state;
        let addresses = &state.addresses;
        if (addresses.node(address)).is_some_and(|node| addresses.current(node) != address) {
            let refuses = state.refusing_addresses.contains(&address);
            state.net.miss_host(sched, conn, refuses);
        }
    }

    /// Returns the process behind one of Sentinel's instances, which stand for addresses.
    pub(super) fn process_behind(&self, instance: InstanceId) -> InstanceId {
        match instance {
            InstanceId::Node(node) => (self.state.addresses.node(AddressBook::of(node)))
                .map_or(instance, InstanceId::Node),
            InstanceId::Sentinel(_) => instance,
        }
    }
}
