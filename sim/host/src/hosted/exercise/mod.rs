//! The `exercise` action: seeded commands of every kind, which the model does not interpret.
//!
//! [`templates`] lists the commands, [`rows`] selects those that the servers have, and [`batch`]
//! fills in their arguments. This module decides when each node gets a batch, and [`replies`] passes
//! the results to the checks.

mod atomicity;
mod batch;
mod clients;
mod replies;
mod rows;
mod templates;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::{Duration, RandomChooser, StreamId, Time};
use rebound_sim::inspection::OpaqueWrite;
use rebound_sim::real::{Context, FinalNodeState, ServerError};
use rebound_sim::scenario::{CommandFamily, Plan};
use rebound_sim::valkey::{FailoverState, HashSlot, LinkState, NodeId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::deployment::RealServerDeployment;
use super::server::{RunningServerHandles, StatusQueryKind};
use super::status::ClusterNodesLine;
pub(super) use atomicity::TransactionFraming;
use batch::{BatchWriter, CommandWords, SeededSequence, hash_tag};
use clients::{BatchPart, BatchProgress, PARKED};
pub(super) use clients::{ExerciseClients, ExerciseReply};
use rows::{ExerciseRows, RowKind, TemplateRow};

/// The rows that a primary gets in one period.
const ROWS_PER_BATCH: usize = 3;
/// A replica's period is this many times as long as a primary's.
const REPLICA_SLOWDOWN: u64 = 5;
/// The least time between two reconnections of one replica.
const RECONNECT_GAP: Duration = Duration::millis(300);
/// A replica that reads this much in one turn has filled its buffer (`PROTO_IOBUF_LEN`, 16 KiB), and
/// is probably in the middle of a write.
const FULL_READ: u64 = 16_000;
/// The hash tags from which a cluster node chooses.
const HASH_TAGS: u32 = 256;

/// An `exercise` step at one node. It outlives the node's processes.
struct NodeExercise {
    /// The step's index in the plan's exercises.
    step: usize,
    rows: Arc<ExerciseRows>,
    random: SeededSequence,
    next_batch: Time,
    until: Time,
    database: u64,
    next_reconnect: Time,
}

/// The state of all `exercise` steps of a run.
pub(super) struct ExerciseState {
    stream: StreamId,
    /// The rows of each step that has ever started. They are kept from run to run.
    rows: BTreeMap<usize, Arc<ExerciseRows>>,
    /// The steps that are running, by node.
    running: Vec<Vec<NodeExercise>>,
    /// The hash tags in use, each with the initial primaries of the nodes that have owned its slot.
    tags: BTreeMap<u32, BTreeSet<NodeId>>,
    /// The acknowledged writes, each with its node and its hash tag.
    writes: Vec<(NodeId, u32, OpaqueWrite)>,
    /// The server's write commands, each with whether it has succeeded in this run.
    pub(super) write_commands: BTreeMap<String, bool>,
}

fn slot_of(tag: u32) -> HashSlot {
    HashSlot::of(hash_tag(tag).as_bytes())
}

/// Returns a cluster node's own line of `CLUSTER NODES`.
fn own_line(process: &RunningServerHandles, node: NodeId) -> Option<&ClusterNodesLine> {
    process
        .monitor
        .status
        .as_ref()?
        .cluster
        .as_ref()?
        .members
        .get(&node)
}

impl ExerciseState {
    pub(super) fn new(chooser: &mut RandomChooser) -> ExerciseState {
        ExerciseState {
            stream: chooser.stream("exercise"),
            rows: BTreeMap::new(),
            running: Vec::new(),
            tags: BTreeMap::new(),
            writes: Vec::new(),
            write_commands: BTreeMap::new(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self, plan: &Plan) {
        let ExerciseState {
            stream: _,
            rows: _,
            running,
            tags,
            writes,
            write_commands,
        } = self;
        running.clear();
        running.resize_with(plan.nodes.len(), Vec::new);
        tags.clear();
        writes.clear();
        write_commands.values_mut().for_each(|sent| *sent = false);
    }

    /// Ends all steps.
    pub(super) fn stop(&mut self) {
        self.running.clear();
    }

    pub(super) fn is_running(&self, index: usize) -> bool {
        self.next_batch(index) != Time::NEVER
    }

    /// Returns when the server at `index` gets its next batch.
    pub(super) fn next_batch(&self, index: usize) -> Time {
        let steps = self.running.get(index).into_iter().flatten();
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
    fn tags_of(&mut self, owner: &ClusterNodesLine) -> Vec<u32> {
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
}

/// The node that receives one period's batches, with the state needed to build them.
struct BatchTarget<'a> {
    process: &'a mut RunningServerHandles,
    is_cluster: bool,
    tag: u32,
    clock: u64,
}

impl NodeExercise {
    fn expand(
        &mut self,
        row: &TemplateRow,
        target: &BatchTarget<'_>,
        is_parked: bool,
    ) -> Vec<CommandWords> {
        let mut writer = BatchWriter {
            random: &mut self.random,
            plain: &self.rows.plain,
            tag: target.tag,
            clock: target.clock,
            payloads: &target.process.exercise.payloads,
            is_parked,
        };
        writer.expand(row)
    }

    fn send(&self, connection: usize, commands: &[CommandWords], target: &mut BatchTarget<'_>) {
        let process = &mut *target.process;
        let clients = &mut process.exercise;
        let kind = ExerciseClients::kind(connection);
        if kind == RowKind::Read && target.is_cluster {
            clients.prepare(connection, &["READONLY"], BatchPart::Ignored);
        }
        if kind == RowKind::Write && clients.has_databases.is_none() {
            // The ledger takes a restarted node without keys in database 0 for one without data.
            let anchor = format!("{}anchor", hash_tag(target.tag));
            clients.prepare(connection, &["SET", &anchor, "1"], BatchPart::Ignored);
            clients.prepare(connection, &["SELECT", "2"], BatchPart::DatabaseProbe);
        }
        if clients.has_databases != Some(false) {
            let database = clients.has_databases.map_or(0, |_| self.database);
            clients.prepare(
                connection,
                &["SELECT", &database.to_string()],
                BatchPart::Ignored,
            );
        }
        let status = process.monitor.status.as_ref();
        let batch = BatchProgress {
            tag: target.tag,
            replid: status
                .map(|status| status.replid.clone())
                .unwrap_or_default(),
            ..BatchProgress::default()
        };
        clients.send(
            connection,
            commands,
            batch,
            &self.rows.table,
            &mut process.machine.files,
        );
    }

    /// Sends a replica a random row that only reads.
    fn send_to_replica(&mut self, target: &mut BatchTarget<'_>) {
        let rows = Arc::clone(&self.rows);
        let reads: Vec<_> = rows.of_kind(RowKind::Read).collect();
        if let Some(connection) = target.process.exercise.idle(RowKind::Read)
            && let Some(row) = self.random.pick(&reads)
        {
            let commands = self.expand(row, target, false);
            self.send(connection, &commands, target);
        }
    }

    /// Blocks one idle parked connection. Each has its own blocking command.
    fn park(&mut self, target: &mut BatchTarget<'_>) {
        let rows = Arc::clone(&self.rows);
        let mut parked = PARKED.zip(rows.of_kind(RowKind::Block));
        let clients = &target.process.exercise;
        if let Some((connection, row)) = parked.find(|(own, _)| clients.is_idle(*own)) {
            let commands = self.expand(row, target, true);
            self.send(connection, &commands, target);
        }
    }

    /// Sends a primary the rows of one period.
    fn send_to_primary(&mut self, target: &mut BatchTarget<'_>) {
        let rows = Arc::clone(&self.rows);
        self.park(target);
        let mut writes = Vec::new();
        let has_blocked = target
            .process
            .exercise
            .blocked_on_keys()
            .any(|own| !PARKED.contains(&own));
        if let Some(row) = rows
            .serve_blocked
            .as_ref()
            .filter(|_| has_blocked && self.random.once_in(6))
        {
            writes = self.expand(row, target, false);
        }
        for _ in 0..ROWS_PER_BATCH {
            let Some(row) = self.random.pick(&rows.all) else {
                break;
            };
            // After a failed `SELECT`, such a row would act on the clients' database.
            if row.family == CommandFamily::Database
                && target.process.exercise.has_databases != Some(true)
            {
                continue;
            }
            // Frequent flushes would erase differences before they are compared.
            if row.flushes_all_keys() && !self.random.once_in(8) {
                continue;
            }
            let commands = self.expand(row, target, false);
            if row.kind == RowKind::Write {
                writes.extend(commands);
            } else if let Some(connection) = target.process.exercise.idle(row.kind) {
                self.send(connection, &commands, target);
            }
            // Other clients can run between the reads of a large row, and would split a later one.
            if row.family == CommandFamily::Large {
                break;
            }
        }
        let clients = &target.process.exercise;
        if let Some(connection) = clients.idle(RowKind::Write)
            && (!writes.is_empty() || clients.has_databases.is_none())
        {
            self.send(connection, &writes, target);
        }
    }

    /// Makes a replica close its link, unless it has done so recently or the faults have healed.
    fn reconnect(&mut self, plan: &Plan, process: &mut RunningServerHandles, now: Time) {
        if plan.real.exercises[self.step]
            .families
            .contains(&CommandFamily::Reconnect)
            && (self.next_reconnect..plan.limits.heal_at).contains(&now)
            && process.monitor.belief().link == LinkState::Up
        {
            self.next_reconnect = now + RECONNECT_GAP;
            // The server reads the observer's connection before the rest of the stream.
            let kill = ["CLIENT", "KILL", "TYPE", "master"];
            process.observer.send(&kill, StatusQueryKind::Ignored);
            process.observer.flush(&mut process.machine.files);
        }
    }
}

impl RealServerDeployment {
    /// Starts the entry `step` of the plan's exercises at the node `index`.
    pub(super) fn start_exercise(
        &mut self,
        index: usize,
        step: u32,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let (step, state) = (step as usize, &mut self.exercise);
        let exercise = &self.plan.real.exercises[step];
        if let Entry::Vacant(entry) = state.rows.entry(step) {
            let tables = self.binaries.all().map(|binary| binary.commands());
            let tables = tables.collect::<Result<Vec<_>, _>>()?;
            let writes = tables[0]
                .0
                .iter()
                .filter(|(_, command)| command.has_flag("write"));
            for (name, _) in writes {
                state.write_commands.entry(name.clone()).or_default();
            }
            let rows = ExerciseRows::new(&self.plan, &exercise.families, &tables);
            entry.insert(Arc::new(rows));
        }
        // The name keeps the nodes' commands distinct when a schedule leaves every draw at zero.
        let seed = context.chooser.below(state.stream, "commands", 1 << 32);
        let seed = xxh3_64_with_seed(self.servers[index].name.as_bytes(), seed);
        let end = self.plan.limits.load_until;
        state.running[index].push(NodeExercise {
            step,
            rows: Arc::clone(&state.rows[&step]),
            random: SeededSequence::new(seed),
            next_batch: context.now,
            until: exercise
                .lasts
                .map_or(end, |lasts| end.min(context.now + lasts)),
            database: 0,
            next_reconnect: context.now,
        });
        Ok(())
    }

    /// Returns whether a node runs `FAILOVER`. It then refuses `PSYNC`, so a replica that closed its
    /// link would stall the failover (`syncCommand`, 9.1.2).
    fn is_failing_over(&self) -> bool {
        let mut processes = self
            .servers
            .iter()
            .filter_map(|server| server.process.as_ref());
        processes.any(|process| process.monitor.belief().failover != FailoverState::NoFailover)
    }

    /// Sends the batches that are due at the start of a turn.
    pub(super) fn send_exercise(&mut self, index: usize, context: &Context<'_>) {
        let now = context.now;
        if self.exercise.next_batch(index) > now {
            return;
        }
        let may_reconnect = !self.is_failing_over();
        let clock = self.wall_clock(index, now).as_nanos() / 1_000_000;
        let Some(process) = &mut self.servers[index].process else {
            return;
        };
        let (node, is_primary) = (NodeId(index as u16), process.monitor.is_primary());
        let tags = match own_line(process, node) {
            None => vec![0],
            Some(own) => {
                let owner = own
                    .primary
                    .map_or(Some(own), |primary| own_line(process, primary));
                owner
                    .map(|owner| self.exercise.tags_of(owner))
                    .unwrap_or_default()
            }
        };
        let is_ready = (process.monitor.status.as_ref()).is_some_and(|status| !status.loading);
        let steps = &mut self.exercise.running[index];
        steps.retain(|step| now < step.until);
        for step in steps.iter_mut().filter(|step| step.next_batch <= now) {
            let exercise = &self.plan.real.exercises[step.step];
            let period = exercise.every.as_nanos() * if is_primary { 1 } else { REPLICA_SLOWDOWN };
            step.next_batch = now + Duration(period / 2 + step.random.below(period));
            // Consecutive writes to one database need no `SELECT` in the replication stream.
            if exercise.families.contains(&CommandFamily::Database) && step.random.once_in(8) {
                step.database = step.random.below(4).saturating_sub(1);
            }
            let Some(&tag) = step.random.pick(&tags).filter(|_| is_ready) else {
                continue;
            };
            let is_cluster = self.plan.cluster.is_some();
            let mut target = BatchTarget {
                process,
                is_cluster,
                tag,
                clock,
            };
            if is_primary {
                step.send_to_primary(&mut target);
                continue;
            }
            step.send_to_replica(&mut target);
            if step.random.once_in(30) && may_reconnect {
                step.reconnect(&self.plan, process, now);
            }
        }
    }

    /// Reacts to the state of a node at the end of its turn.
    pub(super) fn watch_exercise(&mut self, index: usize, context: &mut Context<'_>) {
        if self.plan.real.exercises.is_empty() {
            return;
        }
        let may_reconnect = !self.is_failing_over();
        let (Some(steps), Some(process)) = (
            self.exercise.running.get_mut(index),
            &mut self.servers[index].process,
        ) else {
            return;
        };
        let now = context.now;
        let (last_turn, streamed) =
            std::mem::replace(&mut process.exercise.last_turn, (now, process.streamed));
        for step in steps {
            if process.monitor.is_primary() {
                // A replica that has been promoted does not wait out its longer period.
                let period = self.plan.real.exercises[step.step].every;
                step.next_batch = step.next_batch.min(now + period + period);
            } else if process.streamed >= streamed + FULL_READ
                && step.random.once_in(2)
                && may_reconnect
            {
                step.reconnect(&self.plan, process, now);
            }
        }
        let node = NodeId(index as u16);
        if let Some(own) = own_line(process, node) {
            for (_, shards) in
                (self.exercise.tags.iter_mut()).filter(|(tag, _)| own.has_slot(slot_of(**tag)))
            {
                shards.insert(self.plan.root_of(node));
            }
        }
        self.check_blocked_clients(node, now.since(last_turn), context);
    }
}
