//! The `exercise` action: seeded commands of every kind, which the model does not interpret.
//!
//! [`templates`] lists the commands, [`rows`] selects those that the servers have, and [`batch`]
//! fills in their arguments. [`step`] decides which batches a node gets, and [`replies`] interprets
//! the results for the checks.

mod batch;
mod clients;
mod replies;
mod rows;
mod step;
mod templates;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::{RandomChooser, StreamId, Time};
use rebound_sim::inspection::{OpaqueWrite, WaitReply};
use rebound_sim::real::{Context, FinalNodeState, ServerError};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::batch::slot_of;
use self::clients::BatchPart;
pub(super) use self::clients::{ExerciseClients, ExerciseReply};
use self::replies::BatchResult;
use self::rows::ExerciseRows;
use self::step::{ExercisedProcess, NodeExercise};
use super::checks::Checks;
use super::checks::exchanges::ExchangeConnection;
use super::launch::RealServers;
use super::observe::Observers;
use super::observe::status::ClusterMember;

/// The hash tags from which a cluster node chooses.
const HASH_TAGS: u32 = 256;

/// The state of all `exercise` steps of a run.
pub(super) struct ExerciseState {
    plan: Arc<Plan>,
    stream: StreamId,
    /// The rows of each step that has ever started. They are kept from run to run.
    rows: BTreeMap<usize, Arc<ExerciseRows>>,
    /// The steps that are running, by node.
    running_steps: Vec<Vec<NodeExercise>>,
    /// The connections to each server's current process.
    clients: Vec<ExerciseClients>,
    /// The hash tags in use, each with the initial primaries of the nodes that have owned its slot.
    tags: BTreeMap<u32, BTreeSet<NodeId>>,
    /// The acknowledged writes, each with its node and its hash tag.
    writes: Vec<(NodeId, u32, OpaqueWrite)>,
    /// The server's write commands, each with whether it has succeeded in this run.
    pub(super) write_commands: BTreeMap<String, bool>,
}

impl ExerciseState {
    pub(super) fn new(plan: &Arc<Plan>, chooser: &mut RandomChooser) -> ExerciseState {
        ExerciseState {
            plan: Arc::clone(plan),
            stream: chooser.stream("exercise"),
            rows: BTreeMap::new(),
            running_steps: Vec::new(),
            clients: Vec::new(),
            tags: BTreeMap::new(),
            writes: Vec::new(),
            write_commands: BTreeMap::new(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self, servers: &RealServers) {
        let ExerciseState {
            plan,
            stream: _,
            rows: _,
            running_steps,
            clients,
            tags,
            writes,
            write_commands,
        } = self;
        running_steps.clear();
        running_steps.resize_with(plan.nodes.len(), Vec::new);
        *clients = servers.iter().map(ExerciseClients::new).collect();
        tags.clear();
        writes.clear();
        for has_succeeded in write_commands.values_mut() {
            *has_succeeded = false;
        }
    }

    pub(super) fn process_started(&mut self, servers: &RealServers, index: usize) {
        self.clients[index] = ExerciseClients::new(&servers[index]);
    }

    /// Returns the connections to the process at `index`.
    pub(super) fn clients_mut(&mut self, index: usize) -> &mut ExerciseClients {
        &mut self.clients[index]
    }

    /// Ends all steps.
    pub(super) fn stop(&mut self) {
        self.running_steps.clear();
    }

    pub(super) fn is_running(&self, index: usize) -> bool {
        self.next_batch(index) != Time::NEVER
    }

    /// Returns when the server at `index` gets its next batch.
    pub(super) fn next_batch(&self, index: usize) -> Time {
        let steps = self.running_steps.get(index).into_iter().flatten();
        steps
            .map(|step| step.next_batch)
            .min()
            .unwrap_or(Time::NEVER)
    }

    /// Gives each node the writes that it has acknowledged. A write whose slot has moved to another
    /// shard is left out, because it may live on in a replication history where it has no offset.
    pub(super) fn hand_over_writes(&mut self, finals: &mut [FinalNodeState]) {
        for (node, tag, write) in self.writes.drain(..) {
            if self.tags.get(&tag).is_none_or(|shards| shards.len() <= 1) {
                finals[usize::from(node.0)].inspection.writes.push(write);
            }
        }
    }

    /// Returns the hash tags in use among the slots of `owner`. If there are none, it takes those of
    /// its lowest and highest slots, so that a migration from either end moves some keys.
    fn tags_of(&mut self, owner: &ClusterMember) -> Vec<u32> {
        let is_owned = |tag: &u32| owner.has_slot(slot_of(*tag));
        if !owner.slots.is_empty() && !self.tags.keys().any(is_owned) {
            let mut owned: Vec<u32> = (0..HASH_TAGS).filter(is_owned).collect();
            owned.sort_by_key(|tag| slot_of(*tag).0);
            for tag in owned.first().into_iter().chain(owned.last()) {
                self.tags.entry(*tag).or_default();
            }
        }
        self.tags.keys().copied().filter(is_owned).collect()
    }

    /// Starts the entry `step` of the plan's exercises at the node `index`.
    pub(super) fn start(
        &mut self,
        servers: &RealServers,
        index: usize,
        step: usize,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let exercise = &self.plan.real.exercises[step];
        if let Entry::Vacant(entry) = self.rows.entry(step) {
            let tables = servers.binaries.all().map(|binary| binary.commands());
            let tables = tables.collect::<Result<Vec<_>, _>>()?;
            // List every write command, so that the coverage shows those that never succeed.
            let writes = tables[0]
                .0
                .iter()
                .filter(|(_, command)| command.has_flag("write"));
            for (name, _) in writes {
                self.write_commands.entry(name.clone()).or_default();
            }
            let rows = ExerciseRows::new(&self.plan, &exercise.families, &tables);
            entry.insert(Arc::new(rows));
        }

        // The name keeps the nodes' commands distinct when a schedule leaves every draw at zero.
        let seed = context.chooser.below(self.stream, "commands", 1 << 32);
        let seed = xxh3_64_with_seed(servers[index].name.as_bytes(), seed);
        let rows = Arc::clone(&self.rows[&step]);
        self.running_steps[index].push(NodeExercise::new(
            &self.plan,
            step,
            rows,
            seed,
            context.now,
        ));
        Ok(())
    }

    /// Sends the batches that are due at the start of a turn.
    pub(super) fn begin_turn(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        index: usize,
        now: Time,
    ) {
        if self.next_batch(index) > now {
            return;
        }

        let clock = servers[index].wall_clock(servers.clock, now).as_nanos() / 1_000_000;
        let Some(kernel) = servers[index].kernel_mut() else {
            return;
        };

        // The keys must be in the slots of the node, or of its primary.
        let member_of = |node| observers[index].status()?.member(node);
        let tags = match member_of(NodeId(index as u16)) {
            // Without a slot map, any hash tag will do.
            None => vec![0],
            Some(member) => {
                let owner = member.primary.map_or(Some(member), member_of);
                owner.map(|owner| self.tags_of(owner)).unwrap_or_default()
            }
        };

        let mut process = ExercisedProcess {
            may_reconnect: !observers.is_any_failing_over(),
            clients: &mut self.clients[index],
            observer: &mut observers[index],
            files: &mut kernel.files,
        };
        let steps = &mut self.running_steps[index];
        steps.retain(|step| !step.is_over(now));
        for step in steps.iter_mut().filter(|step| step.next_batch <= now) {
            step.send_period(&self.plan, &mut process, &tags, clock, now);
        }
    }

    /// Handles a reply of the node at `index`, and tells the checks what it shows.
    pub(super) fn handle_reply(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        checks: &mut Checks,
        index: usize,
        reply: ExerciseReply,
        context: &mut Context<'_>,
    ) {
        let node = NodeId(index as u16);
        let now = context.now;
        if matches!(reply.part, BatchPart::Command(..) | BatchPart::Wait(_)) {
            let connection = ExchangeConnection::Exercise(reply.connection);
            checks
                .exchanges
                .on_reply(servers, observers, index, connection, &reply.reply, context);
        }

        match replies::interpret(&mut self.clients[index], reply, now) {
            Some(BatchResult::WriteSucceeded(name)) => {
                if let Some(has_succeeded) = self.write_commands.get_mut(&name) {
                    *has_succeeded = true;
                }
            }
            Some(BatchResult::Replicated { batch, offsets }) => {
                let id = *context.next_write;
                let [before, after] = offsets;
                if checks.opaque_write_acknowledged(node, &batch.replid, offsets, id) {
                    context.next_write.0 += 1;
                    let description = format!(
                        "the exercise's {} (offsets {before} to {after} of replication ID {:.8})",
                        batch.writes.join(", "),
                        batch.replid
                    );
                    let write = OpaqueWrite {
                        at: now,
                        id,
                        description,
                    };
                    self.writes.push((node, batch.tag, write));
                }
            }
            Some(BatchResult::Waited {
                command,
                replicas,
                offset,
                written_at,
            }) if self.plan.checks.overstated_wait.enabled => {
                let mut wait = WaitReply::new(now, replicas, String::new(), written_at);
                wait.by_offset = Some((command, offset));
                checks.wait_answered(servers, observers, node, wait, context.effects);
            }
            Some(BatchResult::Waited { .. }) | None => {}
        }
    }

    /// Reacts to the state of a node at the end of its turn.
    pub(super) fn end_turn(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        index: usize,
        context: &mut Context<'_>,
    ) {
        if self.plan.real.exercises.is_empty() {
            return;
        }
        let Some(steps) = self.running_steps.get_mut(index) else {
            return;
        };
        let Some(kernel) = servers[index].kernel_mut() else {
            return;
        };
        let node = NodeId(index as u16);
        let now = context.now;
        let streamed = observers[index].streamed;

        let clients = &mut self.clients[index];
        let (last_turn, streamed_before) =
            std::mem::replace(&mut clients.last_turn, (now, streamed));
        let mut process = ExercisedProcess {
            may_reconnect: !observers.is_any_failing_over(),
            clients,
            observer: &mut observers[index],
            files: &mut kernel.files,
        };
        for step in steps {
            // A status query resets the count, which can therefore have fallen.
            step.end_turn(
                &self.plan,
                &mut process,
                streamed.saturating_sub(streamed_before),
                now,
            );
        }

        let Some(status) = observers[index].status() else {
            return;
        };
        // Remember each shard that has owned the slot of a tag.
        if let Some(member) = status.member(node) {
            for (tag, shards) in &mut self.tags {
                if member.has_slot(slot_of(*tag)) {
                    shards.insert(self.plan.root_of(node));
                }
            }
        }

        let server = &servers[index];
        let elapsed = now.since(last_turn);
        let within = self.plan.checks.still_blocked.within;
        replies::check_blocked_clients(clients, server, status, elapsed, within, context.effects);
    }
}
