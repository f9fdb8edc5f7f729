//! Simulates `SIGTERM`, and restarts of a server with another version or at another address.

use super::process_faults::AnyProcessId::Server;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::trace::Event as TraceEvent;
use rebound_engine::{Duration, Time};
use rebound_net::ConnId;
use rebound_scenario::scenario::{RestartChanges, RestartVersion, VacatedAddressMode};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Addr, AddressBook, NodeId, ProcessEvent, ServerEvent};

impl ActiveRun<'_> {
    pub(super) fn trace_process(&mut self, id: NodeId, event: ProcessEvent, sched: &Scheduler) {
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
        let Some(generation) = self.life(Server(process)).running_generation() else {
            return;
        };
        let index = self.state.terminated.len() as u16;
        self.state.terminated.push((process, generation));
        sched.schedule(sched.now() + grace, ScheduledEvent::GraceOver(index).into());
        if let InstanceId::Node(id) = process {
            self.trace_process(id, ProcessEvent::Terminated { grace }, sched);
        }
        self.send_input(process, Input::Terminate, sched);
    }

    /// Kills the process of the termination at `index`, if it is still running.
    #[cold]
    pub(super) fn end_grace_period(&mut self, index: u16, sched: &mut Scheduler) {
        let (process, generation) = self.state.terminated[usize::from(index)];
        if self.life(Server(process)).running_generation() != Some(generation) {
            return;
        }
        self.send_input(process, Input::GraceOver, sched);
        self.crash(Server(process), sched);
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
                self.address_holder(id, Some(changes), sched.now())
                    .is_none()
                    && !self.node_mut(id).has_process(sched.now())
                    && !self.node_mut(id).life.is_down()
            }
            InstanceId::Sentinel(id) => self.state.sentinels[usize::from(id.0)].life.can_start(),
        };
        if !can_start {
            return;
        }

        if let Some(version) = &changes.version {
            let is_same = |other: &RestartChanges| {
                other
                    .version
                    .as_ref()
                    .is_some_and(|other| other.name == version.name)
            };
            // The input names the version by the first restart in the plan that has it.
            let index = (self.state.plan.restart_changes()).position(|(_, other)| is_same(other));
            let index = index.expect("the changes are part of the plan");
            self.send_input(process, Input::ChangeVersion(index), sched);
        }
        if let Some((to, _)) = changes.address {
            self.state.resolver.process_moved(sched.now(), process, to);
        }

        match process {
            InstanceId::Node(id) => {
                if let Some((to, old)) = changes.address {
                    self.move_node(id, to, old, sched);
                }
                self.restart(id, sched);
            }
            InstanceId::Sentinel(id) => {
                if let Some((to, old)) = changes.address {
                    let first = self.state.plan.sentinel_address(id);
                    let from = self.sentinel_host(id).moved_to.replace(to).unwrap_or(first);
                    self.vacate(from, to, old);
                    self.send_input(process, Input::Move(to), sched);
                }
                self.restart_sentinel(id, sched);
            }
        }
    }

    /// Returns the version that an [`Input::ChangeVersion`] selects.
    pub(super) fn restart_version(&self, index: usize) -> &RestartVersion {
        let changes = self.state.plan.restart_changes().nth(index);
        let version = changes.and_then(|(_, changes)| changes.version.as_ref());
        version.expect("the index was taken from changes with a version")
    }

    /// Returns the other node that is using the address at which `id` would start.
    pub(super) fn address_holder(
        &self,
        id: NodeId,
        changes: Option<&RestartChanges>,
        now: Time,
    ) -> Option<NodeId> {
        let addresses = &self.state.addresses;
        let new = changes.and_then(|changes| changes.address);
        let address = new.map_or(addresses.current(id), |(to, _)| to);
        addresses.node(address).filter(|other| {
            *other != id
                && addresses.current(*other) == address
                && self.state.nodes[usize::from(other.0)].has_process(now)
        })
    }

    /// Gives a booting node its address back, if another has had it meanwhile. Returns `false` if that
    /// node is still there.
    pub(super) fn reclaim_address(&mut self, id: NodeId, sched: &mut Scheduler) -> bool {
        let now = sched.now();
        let address = self.state.addresses.current(id);
        if let Some(holder) = self.address_holder(id, None, now) {
            let plan = &self.state.plan;
            let text = format!(
                "(it cannot start, because {} has its address)",
                plan.node_name(holder)
            );
            self.sink.log(now, plan.node_host(id), &text);
            self.node_mut(id).forget_past_launches(now);
            return false;
        }

        if self.state.addresses.node(address) != Some(id) {
            self.move_node(id, address, VacatedAddressMode::Silent, sched);
        }
        true
    }

    fn vacate(&mut self, from: Addr, to: Addr, mode: VacatedAddressMode) {
        let refusing = &mut self.state.refusing_addresses;
        if mode == VacatedAddressMode::Refuses {
            refusing.push(from);
        }
        refusing.retain(|address| *address != to);
    }

    fn move_node(&mut self, id: NodeId, to: Addr, old: VacatedAddressMode, sched: &mut Scheduler) {
        self.vacate(self.state.addresses.current(id), to, old);
        let state = &mut *self.state;
        state.addresses.move_node(id, to);
        state.addresses.reserve(to, id);
        for model in &mut state.modelled_sentinels {
            model.sentinel.set_replica_address(id, to);
        }
        self.trace_process(id, ProcessEvent::Moves { to }, sched);
        self.send_input(InstanceId::Node(id), Input::Move(to), sched);
    }

    /// Makes a new connection to `address` fail if its node listens elsewhere, or its proxy has no healthy node.
    pub(super) fn miss_if_vacated(&mut self, conn: ConnId, address: Addr, sched: &mut Scheduler) {
        let addresses = &self.state.addresses;
        if (addresses.node(address)).is_some_and(|node| addresses.current(node) != address)
            && self.state.plan.dns.record_at(address).is_none()
            || (self.state.refusing_addresses.contains(&address)
                && self.state.plan.dns_name_at(address).is_some())
        {
            self.miss_vacated(conn, address, sched);
        }
    }

    /// Makes a new connection to `address`, which a process has left, fail.
    pub(super) fn miss_vacated(&mut self, conn: ConnId, address: Addr, sched: &mut Scheduler) {
        let refuses = self.state.refusing_addresses.contains(&address);
        self.state.net.miss_host(sched, conn, refuses);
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
