//! The checks that need a real server's links, files, log or data.
//!
//! [`Checks`] has one method for each thing that can happen to a server, and passes it to the checks
//! that need it. Its callers therefore do not change when a check does.

mod blocked;
mod comparison;
mod durability;
pub(super) mod exchanges;
mod external_writes;
pub(super) mod keyspace;
mod replicated_writes;
mod safety;
mod set_commands;
pub(super) mod streams;
pub(super) mod surplus_replies;
mod values;
mod wait;

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_kernel::{DiskChangeId, DiskEvent, FileId, KernelOutput};
use rebound_sim::inspection::WaitReply;
use rebound_sim::real::reshard::ReshardRequest;
use rebound_sim::real::{Context, Effect, FinalNodeState};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{PossibleWrite, WriteEvidence};
use rebound_sim::valkey::{
    CommandKind, ExternalRequestId, LinkState, NodeId, Persistence, ReplOp, ReplicationStatus,
    Role, WriteDuplicateStatus, WriteId,
};

use self::comparison::ReplicaComparisons;
use self::durability::DurabilityChecks;
use self::exchanges::ExchangeRecorder;
use self::external_writes::{ChangeCountInterval, WrittenSlots};
use self::replicated_writes::{ReplicatedWriteTracker, opaque_op};
use self::safety::SafetyRuleMonitor;
pub(super) use self::safety::invariants::broken_invariant;
use self::set_commands::{
    ClientSetCommandTracker, any_key_may_vanish, keys_removed_by_operator, operator_changes_keys,
};
use self::surplus_replies::SurplusReplyCheck;
use self::wait::WaitChecks;
use super::launch::{RealServerInstance, RealServers, StartedProcess, owning_server};
use super::observe::status::NodeStatus;
use super::observe::{ObserverQuery, Observers, ProcessObserver};
use super::relay::{Delivery, OperatorCommand, Relay};
use crate::reply::Resp;
use rebound_formats::info;

/// Returns whether a primary that loses a slot loses its writes too. No tracker sees the keys
/// that an atomic migration or a raw command moves or removes first.
fn lost_slots_lose_writes(plan: &Plan) -> bool {
    let mut commands = plan.operators_commands();
    !any_key_may_vanish(plan)
        && commands.all(|command| command.kind() != CommandKind::ClusterMigrateSlots)
}

/// The state of the checks in one run.
pub(super) struct Checks {
    plan: Arc<Plan>,
    safety: SafetyRuleMonitor,
    pub(super) durability: DurabilityChecks,
    waits: WaitChecks,
    pub(super) exchanges: ExchangeRecorder,
    pub(super) comparisons: ReplicaComparisons,
    replicated_writes: ReplicatedWriteTracker,
    set_commands: ClientSetCommandTracker,
    /// By the index of the server.
    change_counts: Vec<ChangeCountInterval>,
    /// By the index of the server.
    pub(super) surplus_replies: Vec<SurplusReplyCheck>,
    written_slots: WrittenSlots,
}

impl Checks {
    pub(super) fn new(plan: &Arc<Plan>, servers: &RealServers) -> Checks {
        Checks {
            plan: Arc::clone(plan),
            safety: SafetyRuleMonitor::new(plan, servers),
            durability: DurabilityChecks::new(plan, servers.len()),
            exchanges: ExchangeRecorder::new(plan, servers.len()),
            waits: WaitChecks::new(plan),
            comparisons: ReplicaComparisons::new(plan, servers),
            replicated_writes: ReplicatedWriteTracker::new(
                plan.nodes.len(),
                keys_removed_by_operator(plan),
            ),
            set_commands: ClientSetCommandTracker::default(),
            change_counts: vec![ChangeCountInterval::default(); servers.len()],
            surplus_replies: servers.iter().map(|_| Default::default()).collect(),
            written_slots: WrittenSlots::default(),
        }
    }

    pub(super) fn process_started(
        &mut self,
        servers: &mut RealServers,
        index: usize,
        started: &StartedProcess,
        now: Time,
    ) {
        self.durability
            .process_started(index, &mut servers[index], started);
        self.safety
            .process_started(servers, index, &started.directory, now);
        self.waits.end_sessions(index, 0..=u8::MAX);
        self.comparisons.process_started(index);
        self.exchanges.process_started(index);
        self.surplus_replies[index] = SurplusReplyCheck::default();
        self.forget_change_count(index);
    }

    /// Handles the death of a server's process, of which `observer` has the last state.
    pub(super) fn process_killed(
        &mut self,
        server: &RealServerInstance,
        observer: &ProcessObserver,
    ) {
        let Some(node) = server.node() else { return };
        if observer.replication_status().link == LinkState::Up {
            self.replicated_writes.add_streamed(node, observer.streamed);
        }
        let keeps_files = server.config.persistence != Persistence::None;
        self.replicated_writes.on_process_killed(node, keeps_files);
    }

    pub(super) fn on_terminate(&mut self, index: usize) {
        self.safety.on_terminate(index);
    }

    pub(super) fn on_clock_jump(&mut self, index: usize, nanos: i64) {
        self.safety.on_clock_jump();
        self.durability.on_clock_jump(index, nanos);
    }

    /// Handles a power loss that has destroyed the changes `lost` on a node's disk.
    pub(super) fn power_lost(&mut self, node: NodeId, lost: &[DiskChangeId]) {
        self.replicated_writes.lose_appends(node, lost);
    }

    pub(super) fn on_operator_command(
        &mut self,
        observers: &Observers,
        index: usize,
        command: &OperatorCommand,
    ) {
        self.safety.on_operator_command(index, &command.words);
        self.durability.on_operator_command(index, &command.words);
        // The target has the keys before the source replies, and the source may die meanwhile.
        if let Some((target, keys)) = &command.moved_keys {
            if let Some(status) = observers[usize::from(target.0)].status() {
                self.replicated_writes.raise_offset(*target, status.offset);
            }
            self.replicated_writes
                .copy_keys(NodeId(index as u16), *target, keys);
        }
    }

    pub(super) fn on_operator_reply(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        node: NodeId,
        command: &OperatorCommand,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        self.waits
            .on_operator_reply(servers, observers, node, command, reply, context);

        if let Some((target, keys)) = &command.moved_keys
            && matches!(reply, Resp::Simple(status) if status == "OK")
            && let Some(status) = observers[usize::from(node.0)].status()
        {
            self.replicated_writes.copy_keys(node, *target, keys);
            self.replicated_writes
                .delete_keys(node, keys, status.offset);
        }
        if let Some((_, ReshardRequest::ListKeys(slot))) = command.resharding()
            && *reply == Resp::Array(Vec::new())
        {
            self.replicated_writes.mark_emptied(node, slot);
        }
    }

    pub(super) fn operator_disconnected(&mut self, index: usize, connection: u8) {
        self.waits.end_sessions(index, connection..=connection);
    }

    pub(super) fn observer_disconnected(&mut self, index: usize) {
        self.comparisons.forget_replies(index);
    }

    /// Handles bytes that the network has put into a server's socket.
    pub(super) fn on_delivered(
        &mut self,
        servers: &RealServers,
        relay: &Relay,
        socket: FileId,
        delivery: &Delivery,
        now: Time,
    ) {
        if servers.clock.in_scenario() {
            self.exchanges
                .on_bytes_arrived(owning_server(socket), &delivery.bytes);
        }
        if let Some(op) = delivery.write {
            self.set_commands.on_delivered(op);
        }
        self.safety
            .on_bytes_arrived(servers, relay, socket, &delivery.bytes, now);
    }

    /// Prepares for the output of an iteration that the server at `index` has run at `now`.
    pub(super) fn begin_iteration(&mut self, servers: &RealServers, index: usize, now: Time) {
        self.safety.begin_iteration(servers, index, now);
    }

    /// Judges the next output of the server at `index`.
    pub(super) fn judge_output(
        &mut self,
        servers: &RealServers,
        relay: &Relay,
        index: usize,
        output: &KernelOutput,
        context: &mut Context<'_>,
    ) {
        self.safety.on_output(servers, relay, index, output);
        if let KernelOutput::Wrote { socket, bytes, .. } = output {
            self.exchanges
                .on_bytes_written(index, *socket, relay, bytes, context.now);
        }
        self.durability
            .judge_output(servers, index, output, context);
    }

    /// Ends the output of the server at `index`, which may have stopped within the iteration.
    pub(super) fn end_iteration(
        &mut self,
        servers: &RealServers,
        observers: &mut Observers,
        index: usize,
        effects: &mut Vec<Effect>,
    ) {
        self.safety.end_iteration(servers, index);
        self.safety
            .record_unlogged_events(servers, index, &mut observers[index], effects);
        self.durability.end_iteration(servers, index, effects);
    }

    pub(super) fn end_turn(
        &mut self,
        servers: &RealServers,
        index: usize,
        context: &mut Context<'_>,
    ) {
        self.safety.report(servers, index, context.effects);
        if servers[index].is_polling() {
            self.exchanges.blocked[index].end_turn(
                &servers[index].quoted_name,
                context.now,
                context.effects,
            );
            self.surplus_replies[index].report(
                &self.plan,
                &servers[index].quoted_name,
                context.now,
                context.effects,
            );
        }
        self.comparisons.end_turn(index);
    }

    /// Handles a notice or a warning in the log of the server at `index` during the scenario.
    pub(super) fn on_log_line(&mut self, index: usize) {
        self.comparisons.on_log_line(index);
    }

    /// Asks a node for its data if they are due to be compared. Returns whether it has something to
    /// answer in another iteration.
    pub(super) fn sample_data(
        &mut self,
        servers: &RealServers,
        observers: &mut Observers,
        index: usize,
        is_exercised: bool,
        now: Time,
    ) -> bool {
        let server = &servers[index];
        server.node().is_some_and(|node| {
            servers.clock.in_scenario()
                && server.is_polling()
                && self
                    .comparisons
                    .request_sample(node, &mut observers[index], is_exercised, now)
        })
    }

    /// Handles a node's reply to a query that a check has sent. Ignores the other queries.
    pub(super) fn on_observer_reply(
        &mut self,
        servers: &RealServers,
        observers: &Observers,
        node: NodeId,
        query: ObserverQuery,
        reply: Resp,
        context: &mut Context<'_>,
    ) {
        let index = usize::from(node.0);
        match query {
            ObserverQuery::WaitProbe(probe) => self.waits.on_probe_reply(probe, node, &reply),
            ObserverQuery::AwaitedKey(number) => {
                self.exchanges.blocked[index].on_length(number, &reply, context.now)
            }
            ObserverQuery::ReplicaOffset => self.comparisons.receive_offset(index, &reply),
            ObserverQuery::Snapshot { last } => {
                self.comparisons
                    .receive_snapshot(servers, observers, node, reply, last, context);
            }
            ObserverQuery::RecoveredData { last } => {
                self.durability
                    .judge_recovered_data(servers, index, reply, last);
            }
            ObserverQuery::PromisedWrite(key, write) => {
                if self.set_commands.proves_loss(key, &reply, write) {
                    self.durability.flag_missing_write(index, key);
                }
            }
            // This count shows which requests of real clients have written. See `external_writes`.
            ObserverQuery::ChangeCount => {
                let text = reply.text().unwrap_or_default();
                let fields = info::fields(&text);
                let count = fields
                    .get("rdb_changes_since_last_save")
                    .and_then(|count| count.parse().ok());
                if let Some(external) = &mut context.external {
                    let changes = self.change_counts[index].undecided_changes(count);
                    for (call, write) in self.change_counts[index].advance(count) {
                        external.record_change_count(call, changes);
                        external.record_write(call, write);
                    }
                }
            }
            ObserverQuery::Offset
            | ObserverQuery::Status { .. }
            | ObserverQuery::BlockedClients
            | ObserverQuery::Ignored
            | ObserverQuery::Other => {}
        }
    }

    /// Judges a status as soon as a node has reported it.
    pub(super) fn on_status(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        node: NodeId,
        status: &NodeStatus,
    ) {
        let index = usize::from(node.0);
        self.safety.on_status(servers, node, status);
        if status.loading {
            return;
        }

        let observer = &mut observers[index];
        self.durability
            .judge_recovered_file(servers, index, observer, &self.comparisons.queries);
        if let Some(kernel) = servers[index].kernel_mut() {
            self.durability
                .probe_promised_writes(index, status.replication.role, observer);
            observer.flush(&mut kernel.files);
        }
    }

    /// Places a node in a replication history by a status outside of loading. Unlike
    /// [`on_status`](Self::on_status), this must be called in order with the node's writes.
    pub(super) fn place_node(&mut self, node: NodeId, status: &NodeStatus, now: Time) {
        if let Some(cluster) = &self.plan.cluster
            && lost_slots_lose_writes(&self.plan)
        {
            self.replicated_writes
                .observe_slots(now, node, status, cluster.keys_per_tag);
        }
        if self.plan.visit.is_some()
            && let Some(member) = status.member(node)
        {
            self.written_slots
                .add_claims(self.plan.root_of(node), &member.slots);
        }
        self.replicated_writes.observe(now, node, status);
    }

    /// Records a primary's offset, measured before the writes that are recorded next.
    pub(super) fn record_primary_offset(&mut self, node: NodeId, offset: u64) {
        self.replicated_writes.record_primary_offset(node, offset);
    }

    /// Records what a node had when it made a change to its disk, if that is an append to its AOF.
    pub(super) fn disk_changed(
        &mut self,
        server: &RealServerInstance,
        observer: &ProcessObserver,
        event: &DiskEvent,
    ) {
        if let Some(node) = server.node()
            && let Some(change) = self.durability.as_aof_append(usize::from(node.0), event)
        {
            let is_durable = |change| server.disk().is_durable(change);
            self.replicated_writes
                .mark_append(node, change, observer.streamed, is_durable);
        }
    }

    /// Judges a client's write that a node has acknowledged, given the node's state before and after
    /// the turn. Returns whether its data already had the write.
    pub(super) fn write_acknowledged(
        &mut self,
        servers: &RealServers,
        observers: &Observers,
        node: NodeId,
        op: ReplOp,
        replication: [ReplicationStatus; 2],
        now: Time,
    ) -> WriteDuplicateStatus {
        let index = usize::from(node.0);
        self.safety.on_write_acknowledged(
            servers,
            node,
            replication,
            observers[index].is_current(),
        );
        self.set_commands.on_executed(now, op);
        self.change_counts[index].add_certain(1);
        if observers[index].is_primary() {
            self.durability.on_write_acknowledged(index, op);
        }
        self.replicated_writes.execute(node, op)
    }

    /// Places an external client's answered request in the node's replication history. The client
    /// learns the ID of the write once the request is known to have changed data.
    pub(super) fn external_request_answered(
        &mut self,
        node: NodeId,
        call: ExternalRequestId,
        request: PossibleWrite,
        context: &mut Context<'_>,
    ) {
        let write = *context.next_write;
        context.next_write.0 += 1;
        self.replicated_writes.execute(node, opaque_op(write));
        if let Some(slot) = request.slot {
            self.written_slots
                .add_write(self.plan.root_of(node), slot, write);
        }
        let interval = &mut self.change_counts[usize::from(node.0)];
        if request.evidence != WriteEvidence::Certain {
            interval.add_undecided(request, call, write);
        } else if let Some(external) = &mut context.external {
            interval.add_certain(request.max_changes.unwrap_or(1));
            external.record_write(call, write);
        }
    }

    /// Returns whether only [`ObserverQuery::ChangeCount`] can tell if an answered request wrote.
    pub(super) fn awaits_change_count(&self, index: usize) -> bool {
        !self.change_counts[index].undecided.is_empty()
    }

    /// Returns whether there is a change count with which the next one can be compared.
    pub(super) fn has_change_count(&self, index: usize) -> bool {
        self.change_counts[index].count.is_some()
    }

    /// Forgets the last change count of the server at `index`, which is about to become stale.
    pub(super) fn forget_change_count(&mut self, index: usize) {
        self.change_counts[index] = ChangeCountInterval::default();
    }

    /// See [`ReplicatedWriteTracker::execute_opaque`].
    pub(super) fn opaque_write_acknowledged(
        &mut self,
        node: NodeId,
        replid: &str,
        offsets: [u64; 2],
        write: WriteId,
    ) -> bool {
        self.replicated_writes
            .execute_opaque(node, replid, offsets, write)
    }

    /// See [`WaitChecks::probe_offsets`].
    pub(super) fn wait_answered(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        node: NodeId,
        reply: WaitReply,
        effects: &mut Vec<Effect>,
    ) {
        if let Some((command, offset)) = &reply.by_offset
            && command == "WAITAOF"
        {
            self.durability
                .judge_synced_replicas(usize::from(node.0), reply.replicas, *offset);
        }
        self.waits
            .probe_offsets(servers, observers, node, reply, effects);
    }

    /// Stops the queries that the checks send by themselves.
    pub(super) fn stop(&mut self, servers: &RealServers, observers: &Observers) {
        self.exchanges.stop(servers, observers);
        self.comparisons.stop();
    }

    /// Returns the keys whose final values can prove that a write is lost, in ascending order.
    pub(super) fn keys_to_read(&self) -> Vec<u32> {
        let is_readable = self.plan.checks.lost_write.enabled && !operator_changes_keys(&self.plan);
        if !is_readable {
            return Vec::new();
        }
        self.set_commands.keys_only_set().collect()
    }

    /// Returns a node's final state. `replication` is its last status, and `values` has the answers
    /// of the primaries for [`keys_to_read`](Self::keys_to_read).
    pub(super) fn final_state(
        &mut self,
        node: NodeId,
        replication: Option<ReplicationStatus>,
        values: &BTreeMap<u32, Vec<Resp>>,
    ) -> FinalNodeState {
        let survives = |op| {
            let ReplOp::Set(key, write) = op else {
                return true;
            };
            let refutes = |value| self.set_commands.proves_write_lost(value, write);
            values
                .get(&key)
                .is_none_or(|found| !found.iter().all(refutes))
        };

        let mut state = FinalNodeState {
            is_primary: replication.is_some_and(|status| status.role == Role::Primary),
            ..FinalNodeState::default()
        };
        // A linked replica is credited only with what the primaries return.
        let was_read =
            state.is_primary || replication.is_some_and(|status| status.link == LinkState::Up);
        (state.data, state.dropped) = self
            .replicated_writes
            .take_final_data(node, |op| !was_read || survives(op));

        if let Some(cluster) = &self.plan.cluster {
            state.inspection.settled_writes = self
                .replicated_writes
                .settled_writes(node, cluster.keys_per_tag);
        }

        // A write whose slot has moved may live on in another shard, so it is presumed to survive.
        for write in self.written_slots.moved_writes() {
            // This operation fits a key of any type.
            let _ = state.data.apply(opaque_op(write));
        }
        state
    }

    /// Adds the differences and the `WAIT` replies of the run to the nodes' final states.
    pub(super) fn hand_over_results(&mut self, finals: &mut [FinalNodeState]) {
        self.comparisons.hand_over_differences(finals);
        self.waits.hand_over_replies(finals);
        self.exchanges.hand_over_failures(finals);
    }
}
