//! One `exercise` step at one node: the rows that it sends in each period, and on which connections.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_kernel::OpenFileTable;
use rebound_sim::scenario::{CommandFamily, Plan};
use rebound_sim::valkey::LinkState;

use super::batch::{BatchWriter, CommandWords, SeededSequence, hash_tag};
use super::clients::{BatchPart, BatchProgress, ExerciseClients, PARKED};
use super::rows::{ExerciseRows, RowKind, TemplateRow};
use crate::hosted::observe::{ObserverQuery, ProcessObserver};

/// The rows that a primary gets in one period.
const ROWS_PER_BATCH: usize = 3;
/// A replica's period is this many times as long as a primary's.
const REPLICA_SLOWDOWN: u64 = 5;
/// The least time between two reconnections of one replica.
const RECONNECT_GAP: Duration = Duration::millis(300);
/// A replica that reads this much in one turn has filled its buffer (`PROTO_IOBUF_LEN`, 16 KiB), and
/// is probably in the middle of a write.
const FULL_READ: u64 = 16_000;

/// An `exercise` step at one node. It outlives the node's processes.
pub(super) struct NodeExercise {
    /// The step's index in the plan's exercises.
    step: usize,
    rows: Arc<ExerciseRows>,
    random: SeededSequence,
    pub(super) next_batch: Time,
    until: Time,
    database: u64,
    next_reconnect: Time,
}

/// The process that receives one period's batches.
pub(super) struct ExercisedProcess<'a> {
    pub(super) clients: &'a mut ExerciseClients,
    pub(super) observer: &'a mut ProcessObserver,
    pub(super) files: &'a mut OpenFileTable,
    /// False while any node runs `FAILOVER`. That node refuses `PSYNC`, so a replica that closed its
    /// link would stall the failover (`syncCommand`, 9.1.2).
    pub(super) may_reconnect: bool,
}

/// That process, with the state needed to build its batches.
struct BatchTarget<'a, 'p> {
    process: &'a mut ExercisedProcess<'p>,
    is_cluster: bool,
    tag: u32,
    wall_clock_ms: u64,
}

impl NodeExercise {
    /// Starts the entry `step` of the plan's exercises.
    pub(super) fn new(
        plan: &Plan,
        step: usize,
        rows: Arc<ExerciseRows>,
        seed: u64,
        now: Time,
    ) -> NodeExercise {
        let lasts = plan.real.exercises[step].lasts;
        let end = plan.limits.load_until;
        NodeExercise {
            step,
            rows,
            random: SeededSequence::new(seed),
            next_batch: now,
            until: lasts.map_or(end, |lasts| end.min(now + lasts)),
            database: 0,
            next_reconnect: now,
        }
    }

    pub(super) fn is_over(&self, now: Time) -> bool {
        now >= self.until
    }

    /// Sends one period's batches for keys with one of `tags`. `clock` is the node's wall clock in
    /// milliseconds.
    pub(super) fn send_period(
        &mut self,
        plan: &Plan,
        process: &mut ExercisedProcess<'_>,
        tags: &[u32],
        clock: u64,
        now: Time,
    ) {
        let is_primary = process.observer.is_primary();
        let is_ready = process
            .observer
            .status()
            .is_some_and(|status| !status.loading);

        let exercise = &plan.real.exercises[self.step];
        let period = exercise.every.as_nanos() * if is_primary { 1 } else { REPLICA_SLOWDOWN };
        self.next_batch = now + Duration(period / 2 + self.random.next_below(period));

        // Consecutive writes to one database need no `SELECT` in the replication stream.
        if exercise.families.contains(&CommandFamily::Database) && self.random.once_in(8) {
            self.database = self.random.next_below(4).saturating_sub(1);
        }

        let Some(&tag) = self.random.pick(tags) else {
            return;
        };
        if !is_ready {
            return;
        }

        let is_cluster = plan.cluster.is_some();
        let mut target = BatchTarget {
            process,
            is_cluster,
            tag,
            wall_clock_ms: clock,
        };
        if is_primary {
            self.send_to_primary(&mut target);
            return;
        }
        self.send_to_replica(&mut target);
        if self.random.once_in(30) && process.may_reconnect {
            self.reconnect(plan, process, now);
        }
    }

    /// Reacts to a turn in which the node has read `streamed` bytes from a primary.
    pub(super) fn end_turn(
        &mut self,
        plan: &Plan,
        process: &mut ExercisedProcess<'_>,
        streamed: u64,
        now: Time,
    ) {
        if process.observer.is_primary() {
            // A replica that has been promoted does not wait out its longer period.
            let period = plan.real.exercises[self.step].every;
            self.next_batch = self.next_batch.min(now + period + period);
        } else if streamed >= FULL_READ && self.random.once_in(2) && process.may_reconnect {
            self.reconnect(plan, process, now);
        }
    }

    fn expand(
        &mut self,
        row: &TemplateRow,
        target: &BatchTarget<'_, '_>,
        is_parked: bool,
    ) -> Vec<CommandWords> {
        let mut writer = BatchWriter {
            random: &mut self.random,
            plain_writes: &self.rows.plain_writes,
            tag: target.tag,
            wall_clock_ms: target.wall_clock_ms,
            payloads: &target.process.clients.payloads,
            is_parked,
        };
        writer.expand(row)
    }

    /// Sends a batch on `connection`, after the commands that prepare it and select its database.
    fn send(&self, connection: usize, commands: &[CommandWords], target: &mut BatchTarget<'_, '_>) {
        let process = &mut *target.process;
        let clients = &mut *process.clients;
        let kind = ExerciseClients::row_kind_of(connection);
        if kind == RowKind::Read && target.is_cluster {
            clients.prepare(connection, &["READONLY"], BatchPart::Ignored);
        }
        if kind == RowKind::Write && clients.has_databases.is_none() {
            // `ReplicatedWriteTracker` considers a restarted node empty if its database 0 is.
            let anchor = format!("{}anchor", hash_tag(target.tag));
            clients.prepare(connection, &["SET", &anchor, "1"], BatchPart::Ignored);
            clients.prepare(connection, &["SELECT", "2"], BatchPart::DatabaseProbe);
        }

        let database = if clients.has_databases == Some(true) {
            self.database
        } else {
            0
        };
        if clients.has_databases != Some(false) {
            clients.prepare(
                connection,
                &["SELECT", &database.to_string()],
                BatchPart::Ignored,
            );
        }

        let status = process.observer.status();
        let batch = BatchProgress {
            tag: target.tag,
            database,
            replid: status
                .map(|status| status.replid.clone())
                .unwrap_or_default(),
            ..BatchProgress::default()
        };
        clients.send(connection, commands, batch, &self.rows.table, process.files);
    }

    /// Sends a replica a random row that only reads.
    fn send_to_replica(&mut self, target: &mut BatchTarget<'_, '_>) {
        let rows = Arc::clone(&self.rows);
        let reads: Vec<_> = rows.of_kind(RowKind::Read).collect();
        if let Some(connection) = target.process.clients.idle_connection(RowKind::Read)
            && let Some(row) = self.random.pick(&reads)
        {
            let commands = self.expand(row, target, false);
            self.send(connection, &commands, target);
        }
    }

    /// Blocks one idle parked connection. Each has its own blocking command.
    fn park(&mut self, target: &mut BatchTarget<'_, '_>) {
        let rows = Arc::clone(&self.rows);
        let mut parked = PARKED.zip(rows.of_kind(RowKind::Block));
        let clients = &target.process.clients;
        if let Some((connection, row)) = parked.find(|(connection, _)| clients.is_idle(*connection))
        {
            let commands = self.expand(row, target, true);
            self.send(connection, &commands, target);
        }
    }

    /// Sends a primary the rows of one period.
    fn send_to_primary(&mut self, target: &mut BatchTarget<'_, '_>) {
        let rows = Arc::clone(&self.rows);
        // Parked connections block without a timeout, on keys that nothing writes.
        self.park(target);

        let has_blocked = target
            .process
            .clients
            .blocked_on_keys()
            .any(|connection| !PARKED.contains(&connection));
        let mut writes = Vec::new();
        if let Some(row) = &rows.serve_blocked
            && has_blocked
            && self.random.once_in(6)
        {
            writes = self.expand(row, target, false);
        }

        // The writes are gathered into one batch. Any other row needs an idle connection of its kind.
        for _ in 0..ROWS_PER_BATCH {
            let Some(row) = self.random.pick(&rows.rows) else {
                break;
            };
            // After a failed `SELECT`, such a row would act on the clients' database.
            if row.family == CommandFamily::Database
                && target.process.clients.has_databases != Some(true)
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
            } else if let Some(connection) = target.process.clients.idle_connection(row.kind) {
                self.send(connection, &commands, target);
            }

            // Other clients can run between the reads of a large row, and would split a later one.
            if row.family == CommandFamily::Large {
                break;
            }
        }

        // Even an empty batch is sent while it is unknown whether the node has other databases.
        let clients = &target.process.clients;
        if let Some(connection) = clients.idle_connection(RowKind::Write)
            && (!writes.is_empty() || clients.has_databases.is_none())
        {
            self.send(connection, &writes, target);
        }
    }

    /// Makes a replica close its link, unless it has done so recently or the faults have healed.
    fn reconnect(&mut self, plan: &Plan, process: &mut ExercisedProcess<'_>, now: Time) {
        if plan.real.exercises[self.step]
            .families
            .contains(&CommandFamily::Reconnect)
            && (self.next_reconnect..plan.limits.heal_at).contains(&now)
            && process.observer.replication_status().link == LinkState::Up
        {
            self.next_reconnect = now + RECONNECT_GAP;
            // The server reads the observer's connection before the rest of the stream.
            let kill = ["CLIENT", "KILL", "TYPE", "master"];
            process.observer.send(&kill, ObserverQuery::Ignored);
            process.observer.flush(process.files);
        }
    }
}
