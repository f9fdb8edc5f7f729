//! The `broken-durability` check: real servers must sync what their configuration promises, when
//! it promises it.
//!
//! The check reads the order of a server's system calls, so it needs no fault and no particular
//! workload. Only the rules for restarts and reloads look at values.

mod aof_file;
mod monitor;
mod recovery;
mod renames;
mod replies;
mod settings;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::Time;
use rebound_kernel::{DiskChangeId, DiskEvent, KernelOutput};
use rebound_sim::real::{Context, Effect};
use rebound_sim::results::Cause;
use rebound_sim::scenario::request::key;
use rebound_sim::scenario::{Plan, quoted};
use rebound_sim::valkey::{Persistence, ReplOp, Role, WriteId};

use self::monitor::DurabilityMonitor;
use self::recovery::{RecoverableAof, compare_restarts};
use self::replies::{DurabilityClaim, acknowledged_offsets};
use self::settings::FsyncPolicy;
use super::keyspace::{KeyspaceSnapshot, Query};
use super::set_commands::operator_changes_keys;
use crate::hosted::launch::config::reloads_aof;
use crate::hosted::launch::{RealServerInstance, RealServers, StartedProcess};
use crate::hosted::observe::{ObserverQuery, ProcessObserver};
use crate::reply::Resp;

/// The check's state for one server.
#[derive(Debug, Default)]
struct ServerDurability {
    /// The view of the running or last process.
    monitor: DurabilityMonitor,
    /// The highest offset that any of its processes has reported as synced.
    synced_offset: u64,
    /// True if a status has shown that this process has loaded its files.
    has_loaded: bool,
    /// By key, the last `SET` that must survive a restart.
    promised_writes: BTreeMap<u32, WriteId>,
    /// The file from which this process starts, until its recovery has been judged.
    aof: Option<RecoverableAof>,
    /// The replies to [`ObserverQuery::RecoveredData`] so far.
    recovery_replies: Vec<Resp>,
    /// The volume, the file and the data of the last recovery that no write has disturbed.
    last_recovery: Option<(u32, RecoverableAof, KeyspaceSnapshot)>,
}

/// Returns whether a server has been able to write each of its commands whole and at once.
fn has_current_files(server: &RealServerInstance) -> bool {
    server
        .kernel()
        .is_some_and(|kernel| kernel.is_polling() && !kernel.disk.is_impaired(kernel.now()))
}

/// The check's state for one run.
pub(crate) struct DurabilityChecks {
    plan: Arc<Plan>,
    /// By the index of the server.
    servers: Vec<ServerDurability>,
    /// The causes for which some restart has been judged.
    pub(crate) judged_causes: BTreeSet<Cause>,
}

impl DurabilityChecks {
    pub(super) fn new(plan: &Arc<Plan>, server_count: usize) -> DurabilityChecks {
        DurabilityChecks {
            plan: Arc::clone(plan),
            judged_causes: BTreeSet::new(),
            servers: (0..server_count)
                .map(|_| ServerDurability::default())
                .collect(),
        }
    }

    /// Returns whether the server at `index` has an AOF whose `appendfsync` holds at all times.
    pub(crate) fn has_judged_aof(&self, index: usize) -> bool {
        self.servers[index].monitor.settings.policy.is_some()
    }

    /// Returns whether the server at `index` has `aof-load-truncated yes`.
    pub(crate) fn loads_truncated_aof(&self, index: usize) -> bool {
        self.servers[index].monitor.settings.loads_truncated
    }

    /// Returns the ID of an append to the AOF of the server at `index`, and `None` for other events.
    pub(super) fn as_aof_append(&self, index: usize, event: &DiskEvent) -> Option<DiskChangeId> {
        self.servers[index].monitor.as_aof_append(event)
    }

    /// Starts to judge a process by the text of its configuration file.
    pub(super) fn process_started(
        &mut self,
        index: usize,
        server: &mut RealServerInstance,
        started: &StartedProcess,
    ) {
        let state = &mut self.servers[index];
        // Not all releases of Redis 7.0 sync the directory after a rename.
        let syncs_directories = server.binary.is_at_least(7, 2);
        let within = self.plan.checks.broken_durability.within;
        state.monitor = DurabilityMonitor::new(
            &server.quoted_name,
            &started.config_text,
            syncs_directories,
            within,
        );
        state.has_loaded = false;
        let manifest = state.monitor.settings.manifest.as_ref();
        state.aof = manifest.and_then(|path| RecoverableAof::read(&started.directory.join(path)));
        state.recovery_replies.clear();
        if server.config.persistence == Persistence::None {
            state.promised_writes.clear();
        }
        let port = server.address.port();
        if let Some(kernel) = server.kernel_mut() {
            kernel.files.input_report_port = state.monitor.needs_input().then_some(port);
        }
    }

    pub(super) fn on_clock_jump(&mut self, index: usize, nanos: i64) {
        self.servers[index].monitor.clock_went_back |= nanos < 0;
    }

    /// Judges the next output of the server at `index`.
    pub(super) fn judge_output(
        &mut self,
        servers: &RealServers,
        index: usize,
        output: &KernelOutput,
        context: &mut Context<'_>,
    ) {
        let now = servers.clock.kernel_time(context.now);
        let ServerDurability {
            monitor,
            synced_offset,
            ..
        } = &mut self.servers[index];

        // A replica reports its synced offset in its acknowledgements.
        if let KernelOutput::Wrote { bytes, .. } = output {
            for [applied, synced] in acknowledged_offsets(bytes) {
                *synced_offset = synced.max(*synced_offset);
                if synced >= applied {
                    monitor.judge_sync_report();
                }
            }
        }

        monitor.has_refused_write = servers[index].disk().has_refused_write;
        for claim in monitor.observe(now, output) {
            if let DurabilityClaim::Synced {
                write,
                locally,
                replicas,
            } = claim
            {
                self.judge_waitaof(servers, index, write, (locally, replicas), context);
            }
        }
    }

    /// Ends an iteration of the server at `index`, and reports its findings. Those of the warm-up
    /// wait for the run.
    pub(super) fn end_iteration(
        &mut self,
        servers: &RealServers,
        index: usize,
        effects: &mut Vec<Effect>,
    ) {
        let monitor = &mut self.servers[index].monitor;
        if let Some(kernel) = servers[index].kernel().filter(|kernel| kernel.is_polling()) {
            let now = kernel.now();
            let disk = &kernel.disk;
            monitor.end_iteration(now, disk.is_impaired(now), |id| disk.is_durable(id));
        }

        if servers.clock.in_scenario() {
            let findings = monitor.unreported_findings.drain(..);
            effects.extend(findings.map(|(cause, text)| Effect::Violation(cause, text)));
        }
    }

    /// Stops judging the AOF of a process whose operator changes its settings, because the moment
    /// of the change is not known exactly.
    pub(super) fn on_operator_command(&mut self, index: usize, words: &[impl AsRef<str>]) {
        let mut words = words.iter().map(|word| word.as_ref().to_ascii_lowercase());
        if words.by_ref().take(2).eq(["config", "set"]) && words.any(|word| word.contains("append"))
        {
            self.servers[index].monitor.settings.policy = None;
            self.servers[index].promised_writes.clear();
            self.servers[index].aof = None;
        }
    }

    /// `WAITAOF` counts the servers that have synced the connection's writes (`waitaofCommand`,
    /// 9.1.2, replication.c:5061). A server that has synced nothing since `write` cannot have.
    fn judge_waitaof(
        &mut self,
        servers: &RealServers,
        index: usize,
        write: Time,
        (locally, replicas): (bool, usize),
        context: &mut Context<'_>,
    ) {
        // Under `everysec`, every release counts data that is only written: with an empty buffer,
        // `flushAppendOnlyFile` (9.1.2, aof.c:1206) advances the synced offset without an `fsync`.
        let may_count = |other: usize, excuses_everysec: bool| {
            let policy = self.servers[other].monitor.settings.policy;
            servers[other].disk().has_durable_write_since(write)
                || (excuses_everysec && matches!(policy, None | Some(FsyncPolicy::EverySecond)))
        };

        let nodes = self.plan.nodes.len();
        let [strictly, leniently] = [false, true].map(|excuses| {
            let others = (0..nodes).filter(|other| *other != index && may_count(*other, excuses));
            match others.count() {
                _ if locally && !may_count(index, excuses) => Some("itself".to_owned()),
                synced if synced < replicas => Some(format!(
                    "{replicas} of its replicas, of which at most {synced} qualified,"
                )),
                _ => None,
            }
        });

        if let Some(counted) = leniently {
            self.servers[index]
                .monitor
                .record_finding(Cause::OverstatedWaitaof, || {
                    format!("counted {counted} in a reply to WAITAOF before the write was synced.")
                });
        } else if let Some(counted) = strictly {
            // An overcount that `everysec` excuses is only logged.
            let text = format!("(WAITAOF counts {counted} before the write is synced)");
            context.effects.push(Effect::Log { text, hashed: true });
        }
    }

    /// Judges the `replicas` that `WAITAOF` has counted for a write that ends at `offset`.
    pub(super) fn judge_synced_replicas(&mut self, index: usize, replicas: u32, offset: u64) {
        let synced = self
            .servers
            .iter()
            .filter(|server| server.synced_offset >= offset)
            .count();
        if synced < replicas as usize {
            self.servers[index].monitor.record_finding(Cause::OverstatedWaitaof, || format!("counted {replicas} of its replicas in a reply to WAITAOF, but only {synced} had synced offset {offset}."));
        }
    }

    /// Remembers a client's write that the primary at `index` has acknowledged, if it must have
    /// it after any restart. A cluster node serves no reads at that time.
    pub(super) fn on_write_acknowledged(&mut self, index: usize, op: ReplOp) {
        let server = &mut self.servers[index];
        if let ReplOp::Set(key, write) = op
            && self.plan.cluster.is_none()
            && server.monitor.syncs_each_write()
            && !server.monitor.settings.evicts
        {
            server.promised_writes.insert(key, write);
        }
    }

    /// Judges the AOF of the node at `index` at its first status after loading, and sends it the
    /// `queries` that read its data.
    pub(super) fn judge_recovered_file(
        &mut self,
        servers: &RealServers,
        index: usize,
        observer: &mut ProcessObserver,
        queries: &[Query],
    ) {
        let state = &mut self.servers[index];
        let has_aof = observer.status().is_some_and(|status| status.has_aof);
        let Some(aof) = &state.aof else {
            return;
        };
        if !has_aof || state.has_loaded || !has_current_files(&servers[index]) {
            return;
        }

        self.judged_causes.insert(Cause::TornTransaction);
        // A cluster node serves no reads at this time, and deletes the keys of other nodes' slots.
        let is_readable =
            self.plan.cluster.is_none() && !observer.connection.is_exempt_from_pauses();
        if let Some((cause, text)) = aof.judge_file() {
            state.monitor.record_finding(cause, || text);
        } else if is_readable && reloads_aof(&self.plan) {
            for (number, query) in (1..).zip(queries) {
                let last = number == queries.len();
                observer.send(query, ObserverQuery::RecoveredData { last });
            }
        }
    }

    /// Handles a reply to [`ObserverQuery::RecoveredData`].
    pub(super) fn judge_recovered_data(
        &mut self,
        servers: &RealServers,
        index: usize,
        reply: Resp,
        last: bool,
    ) {
        let server = &servers[index];
        let state = &mut self.servers[index];
        state.recovery_replies.push(reply);

        if last
            && let Some(aof) = state.aof.take()
            && has_current_files(server)
            && let Some(data) = KeyspaceSnapshot::parse(std::mem::take(&mut state.recovery_replies))
            && let Some(appended) = aof.appended()
            && let Ok(table) = server.binary.commands()
        {
            self.judged_causes.insert(Cause::WrongRecovery);
            let mut found = aof.judge_data(&data, &appended, &*table);

            // Two restarts from the same file must give the same data.
            if appended.is_empty() {
                // The incarnation changes when the server loses its volume.
                if let Some((volume, file, earlier)) = &state.last_recovery
                    && *volume == server.incarnation
                    && *file == aof
                {
                    found = found.or_else(|| compare_restarts(earlier, &data));
                }
                state.last_recovery = Some((server.incarnation, aof, data));
            }

            if let Some(text) = found {
                state.monitor.record_finding(Cause::WrongRecovery, || text);
            }
        }
    }

    /// Handles the role of the node at `index`, which is not loading. After a restart, asks it for
    /// the promised writes.
    pub(super) fn probe_promised_writes(
        &mut self,
        index: usize,
        role: Role,
        observer: &mut ProcessObserver,
    ) {
        let server = &mut self.servers[index];
        if !std::mem::replace(&mut server.has_loaded, true) && !operator_changes_keys(&self.plan) {
            for (number, write) in std::mem::take(&mut server.promised_writes) {
                let purpose = ObserverQuery::PromisedWrite(number, write);
                observer.send(&["GET", &key(number, None)], purpose);
            }
        }
        // A replica takes its primary's data in place of its own.
        if role != Role::Primary {
            server.promised_writes.clear();
        }
    }

    /// Reports that the node at `index` has restarted without its promised write to this key.
    pub(super) fn flag_missing_write(&mut self, index: usize, number: u32) {
        self.servers[index]
            .monitor
            .record_finding(Cause::MissingAfterRestart, || {
                format!(
                    "restarted without the last SET of {}, which it had acknowledged under \
                 appendfsync always.",
                    quoted(&key(number, None))
                )
            });
    }
}
