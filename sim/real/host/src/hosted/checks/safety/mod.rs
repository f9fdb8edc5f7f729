//! The `unsafe-election` and `broken-invariant` checks, which watch each real server from outside.
//!
//! The rules see what one process has read, written, saved and logged, in the order in which it did
//! so. They send it nothing, so they cannot change a run. This module feeds them: [`cluster`] and
//! [`sentinel`] have the rules of the two election protocols, [`failover`] those of `FAILOVER`, and
//! [`min_replicas`] that of `min-replicas-to-write`.

mod cluster;
mod context;
mod failover;
pub(super) mod invariants;
mod log_coverage;
mod min_replicas;
mod resyncs;
mod sentinel;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_kernel::{FileId, KernelOutput};
use rebound_sim::real::Effect;
use rebound_sim::results::{Cause, FindingDetail};
use rebound_sim::scenario::{Plan, truncate};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{LinkState, NodeId, ReplicationStatus, Role, ServerEvent};

use self::cluster::ClusterNodeRules;
pub(super) use self::cluster::SIGNATURE as BUS_SIGNATURE;
use self::context::{RuleContext, has_word};
use self::failover::FailoverCommandRules;
use self::log_coverage::RoleChangeLogCoverage;
use self::min_replicas::MinReplicasRule;
use self::resyncs::LinkResyncReader;
use self::sentinel::{NodeAddressMap, SentinelRules};
use crate::addresses;
use crate::hosted::launch::config::CONFIG_FILE;
use crate::hosted::launch::log_wording::LogTopic;
use crate::hosted::launch::{RealServers, owning_server};
use crate::hosted::observe::ProcessObserver;
use crate::hosted::observe::status::NodeStatus;
use crate::hosted::relay::Relay;
use crate::server_log::{LogLine, NodeLogEvent, ReplicationLogEvent};

/// A server may miss this many announcements of a newer configuration, because it drops the rest of
/// a connection's input when it closes the connection.
const IGNORED_ANNOUNCEMENTS: usize = 3;
/// A process that has not run for this long was stopped. Its cron runs every 100 ms.
const LONGEST_IDLE: Duration = Duration::millis(250);

/// Returns whether the rules depend on a setting of a node.
fn is_assumed_setting(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let parts = [
        "node-timeout",
        "failover-timeout",
        "validity-factor",
        "ping-",
        "read-only",
        "min-replicas",
        "min-slaves",
    ];
    name == "hz" || parts.iter().any(|part| name.contains(part))
}

/// The state of the rules for one server.
#[derive(Debug, Default)]
struct WatchedServerState {
    /// The number of volumes that the server had lost when this process started.
    incarnation: u32,
    context: RuleContext,
    /// `nodes.conf` or the Sentinel's configuration file.
    file: PathBuf,
    /// The contents that the rules have last been given.
    file_text: String,
    /// True if the server overwrites the file in place, as Redis does before 7.2.
    is_polled: bool,
    cluster: Option<ClusterNodeRules>,
    sentinel: Option<SentinelRules>,
    failover: FailoverCommandRules,
    min_replicas: MinReplicasRule,
    log_coverage: RoleChangeLogCoverage,
    /// `None` if the log tells the resyncs.
    resyncs: Option<LinkResyncReader>,
    /// The first replicated command that has failed.
    failed_command: Option<FindingDetail>,
    /// The bytes that have arrived on each decoded connection, and that the process has not read.
    unread: BTreeMap<FileId, Vec<u8>>,
    bus_sockets: BTreeSet<FileId>,
    link_is_up: bool,
    last_run: Option<Time>,
    /// The start of an iteration that the process has not finished.
    suspended_at: Option<Time>,
    /// True if a setting that the rules depend on may differ from the scenario's `config`.
    is_reconfigured: bool,
    /// The causes that have been reported for this server. Each is reported once in a run.
    reported_causes: BTreeSet<Cause>,
}

impl WatchedServerState {
    fn read(&mut self, socket: FileId, count: usize) {
        if let Some(resyncs) = &mut self.resyncs {
            resyncs.on_read(socket);
        }
        let Some(unread) = self.unread.get_mut(&socket) else {
            return;
        };
        let count = count.min(unread.len());
        if let Some(rules) = &mut self.cluster {
            rules.read(socket, &unread[..count], &mut self.context);
        } else if let Some(rules) = &mut self.sentinel {
            rules.read(socket, &unread[..count], &mut self.context);
        }
        unread.drain(..count);
    }

    /// Returns whether a connection that carries `bytes` belongs to the cluster bus.
    fn is_on_bus(&mut self, socket: FileId, bytes: &[u8]) -> bool {
        if bytes.starts_with(BUS_SIGNATURE) {
            self.bus_sockets.insert(socket);
        }
        self.bus_sockets.contains(&socket)
    }

    /// Notes the requests of a real client, a script or a primary that relax a rule. A value that
    /// looks like such a request only makes the rules more lenient.
    fn on_requests_arrived(&mut self, bytes: &[u8]) {
        let has = |word: &str| {
            // A request can hold a large value, which `memchr` skips quickly.
            let ends = memchr::memchr_iter(b'\n', bytes).chain([bytes.len()]);
            let mut start = 0;
            ends.map(|end| &bytes[std::mem::replace(&mut start, end + 1)..end])
                .any(|line| line.trim_ascii_end().eq_ignore_ascii_case(word.as_bytes()))
        };

        self.context.shutting_down |= has("SHUTDOWN");
        if has("FAILOVER") {
            self.failover.on_failover_accepted();
            if let Some(rules) = &mut self.cluster {
                let options: Vec<&str> = ["FORCE", "TAKEOVER"]
                    .into_iter()
                    .filter(|option| has(option))
                    .collect();
                rules.on_failover_requested(&options);
            }
        }
    }

    fn on_closed(&mut self, socket: FileId) {
        self.unread.remove(&socket);
        self.bus_sockets.remove(&socket);
        if let Some(rules) = &mut self.cluster {
            rules.on_closed(socket);
        }
        if let Some(rules) = &mut self.sentinel {
            rules.on_closed(socket);
        }
    }

    /// Reads the file, which may have changed. It has its contents of the end of the iteration, so
    /// the rules can only overestimate what was saved.
    fn reread_file(&mut self) {
        // The server also renames snapshots, so only new contents prove that it has saved this file.
        if (self.cluster.is_some() || self.sentinel.is_some())
            && let Ok(text) = fs::read_to_string(&self.file)
            && text != self.file_text
        {
            if let Some(rules) = &mut self.cluster {
                rules.on_file_saved(&text);
            }
            if let Some(rules) = &mut self.sentinel {
                rules.on_file_saved(&text);
            }
            self.file_text = text;
        }
    }

    /// Judges a write, given the node's replication link before and after the turn.
    fn on_write_acknowledged(&mut self, links: [LinkState; 2], is_read_only: bool) {
        if let Some(rules) = &mut self.cluster {
            rules.judge_write(&mut self.context);
        }
        // `processCommand` (9.1.2, server.c) refuses the write.
        if links == [LinkState::Up; 2] && is_read_only && !self.is_reconfigured {
            let text = "acknowledged a write as a read-only replica.".to_owned();
            self.context.report(Cause::WriteAtReplica, text);
        }
    }

    fn on_log_line(&mut self, text: &str, event: Option<NodeLogEvent<'_>>, is_read_only: bool) {
        const SAVE_FAILURES: [&str; 2] = ["cluster config file", "not able to save"];
        let context = &mut self.context;
        if let Some(cause) = invariants::broken_invariant(text, !is_read_only) {
            if cause == Cause::ReplicatedCommandFailed && self.failed_command.is_none() {
                self.failed_command = invariants::failed_command(text);
            }
            context.report(cause, format!("logged: {}", truncate(text, 300)));
        }
        context.cannot_save |= SAVE_FAILURES.iter().any(|marker| text.contains(marker));
        context.shutting_down |= text.contains("shutdown") || text.contains("shutting down");
        self.log_coverage.on_log_line(text, event);
        self.min_replicas.on_log_line(text, context.now);
        if let Some(NodeLogEvent::Replication(ReplicationLogEvent::FailoverRequested(_))) = event {
            self.failover.on_failover_accepted();
        }
        if let Some(rules) = &mut self.cluster {
            if let Some(event) = event {
                rules.on_log_event(event, context);
            }
        } else if let Some(rules) = &mut self.sentinel {
            rules.on_log_line(text, context);
        }
    }
}

/// The state of the rules for one run.
pub(super) struct SafetyRuleMonitor {
    plan: Arc<Plan>,
    /// By the index of the server.
    watched: Vec<WatchedServerState>,
    /// True if any clock has jumped. Gossip carries wall-clock times from node to node.
    clock_has_jumped: bool,
    resharded: bool,
    /// The findings that wait for the end of the warm-up.
    unreported_findings: Vec<Effect>,
}

impl SafetyRuleMonitor {
    pub(super) fn new(plan: &Arc<Plan>, servers: &RealServers) -> SafetyRuleMonitor {
        // Rebound does not see the commands of real clients and scripts.
        let has_real_clients = plan.visit.is_some() || servers.has_scripts();
        let server = |index: usize| {
            let mut settings = plan.real.node_settings.get(index).into_iter().flatten();
            let mut server = WatchedServerState {
                is_reconfigured: has_real_clients
                    || settings.any(|(name, _)| is_assumed_setting(name)),
                ..WatchedServerState::default()
            };
            server.failover.may_be_forced = has_real_clients;
            server
        };
        SafetyRuleMonitor {
            plan: Arc::clone(plan),
            watched: (0..servers.len()).map(server).collect(),
            resharded: has_real_clients,
            clock_has_jumped: false,
            unreported_findings: Vec::new(),
        }
    }

    pub(super) fn on_clock_jump(&mut self) {
        self.clock_has_jumped = true;
    }

    pub(super) fn on_terminate(&mut self, index: usize) {
        self.watched[index].context.shutting_down = true;
    }

    /// Handles a command that the operator sends to the server at `index`.
    pub(super) fn on_operator_command(&mut self, index: usize, words: &[impl AsRef<str>]) {
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        let upper = |at: usize| {
            words
                .get(at)
                .map(|word| word.to_ascii_uppercase())
                .unwrap_or_default()
        };

        let server = &mut self.watched[index];
        match (&*upper(0), &*upper(1)) {
            ("CLUSTER", "FAILOVER") => {
                if let Some(rules) = &mut server.cluster {
                    rules.on_failover_requested(&words);
                }
            }
            (
                "CLUSTER",
                "INFO" | "NODES" | "SLOTS" | "SHARDS" | "MEET" | "SAVECONFIG" | "REPLICATE",
            ) => {}
            // Any other subcommand may change slots or members, which overrides the epochs.
            ("CLUSTER", _) => self.resharded = true,
            ("DEBUG", _) => {
                self.resharded = true;
                server.is_reconfigured = true;
            }
            ("FAILOVER", _) => {
                server.failover.may_be_forced |= has_word(&words, "FORCE");
                server.failover.on_failover_accepted();
            }
            ("SHUTDOWN", _) => server.context.shutting_down = true,
            ("CONFIG", "SET") => {
                server.is_reconfigured |= words.iter().any(|word| is_assumed_setting(word))
            }
            ("SENTINEL", "FAILOVER") => {
                if let Some(rules) = &mut server.sentinel {
                    rules.on_failover_requested(has_word(&words, "COORDINATED"));
                }
            }
            // These commands change a Sentinel's timers, or pose as one of its peers.
            ("SENTINEL", "DEBUG" | "IS-MASTER-DOWN-BY-ADDR" | "IS-PRIMARY-DOWN-BY-ADDR")
            | ("PUBLISH", _) => {
                server.sentinel = None;
            }
            _ => {}
        }
    }

    /// Starts to watch the process that is about to load its files from `directory`.
    pub(super) fn process_started(
        &mut self,
        servers: &RealServers,
        index: usize,
        directory: &Path,
        now: Time,
    ) {
        let server = &servers[index];
        let old = std::mem::take(&mut self.watched[index]);
        let mut new = WatchedServerState {
            incarnation: server.incarnation,
            is_reconfigured: old.is_reconfigured,
            reported_causes: old.reported_causes,
            resyncs: server
                .binary
                .has_reworded(LogTopic::Resyncs)
                .then(LinkResyncReader::default),
            ..WatchedServerState::default()
        };
        // Real clients (`plan.visit`) and scripts can send `FAILOVER` with `FORCE` too.
        new.failover.may_be_forced = self.plan.visit.is_some() || servers.has_scripts();
        new.context.now = servers.clock.kernel_time(now);

        // A server that could not save, or has lost its volume, has made promises that it cannot keep.
        let has_saved = !old.context.cannot_save && old.incarnation == new.incarnation;
        match server.id {
            InstanceId::Node(_) if self.plan.cluster.is_none() || !self.plan.uses_gossip() => {}
            InstanceId::Node(_) => {
                new.file = directory.join("nodes.conf");
                new.file_text = fs::read_to_string(&new.file).unwrap_or_default();
                new.is_polled = !server.binary.is_at_least(7, 2);

                let promises = match old.cluster {
                    Some(rules) if has_saved => rules.promises,
                    Some(_) | None => Default::default(),
                };
                let empty_primaries_report =
                    server.binary.build.product != "valkey" || !server.binary.is_at_least(8, 0);
                new.cluster = ClusterNodeRules::new(
                    &server.config,
                    empty_primaries_report,
                    &new.file_text,
                    promises,
                    &mut new.context,
                );
            }
            InstanceId::Sentinel(_) if server.binary.has_reworded(LogTopic::SentinelEvents) => {
                warn_of_unjudged(
                    servers,
                    index,
                    "Sentinel events",
                    "unsafe-election and false-quorum for its Sentinels",
                );
            }
            // The rules recognize commands by their standard names.
            InstanceId::Sentinel(_) if server.access.settings.sends_renamed_commands => {}
            InstanceId::Sentinel(_) => {
                new.file = directory.join(CONFIG_FILE);
                new.file_text = fs::read_to_string(&new.file).unwrap_or_default();

                let promises = match old.sentinel {
                    Some(rules) if has_saved => rules.promises,
                    Some(_) | None => Default::default(),
                };
                let nodes = NodeAddressMap::new(&self.plan, &new.file_text);
                new.sentinel =
                    SentinelRules::new(&new.file_text, nodes, promises, &mut new.context);
                if let Some(rules) = &mut new.sentinel {
                    let release = server.binary.build.nearest_model().sentinel;
                    rules.may_ignore_relayed_hellos = release.distrusts_relayed_hellos;
                }
            }
        }

        self.watched[index] = new;
    }

    /// Handles bytes that have arrived at a server's socket.
    pub(super) fn on_bytes_arrived(
        &mut self,
        servers: &RealServers,
        relay: &Relay,
        socket: FileId,
        bytes: &[u8],
        now: Time,
    ) {
        let watched = &mut self.watched[owning_server(socket)];
        let Some(peer) = relay.peer_of(socket) else {
            return watched.on_requests_arrived(bytes);
        };

        if watched.sentinel.is_some() || watched.is_on_bus(socket, bytes) {
            // The election rules see these bytes only when the server reads them.
            watched
                .unread
                .entry(socket)
                .or_default()
                .extend_from_slice(bytes);
        } else {
            watched.on_requests_arrived(bytes);
            watched.failover.on_bytes_arrived(peer, bytes);
            // The nodes come before the Sentinels among the servers.
            if peer < self.plan.nodes.len() {
                if let Some(resyncs) = &mut watched.resyncs {
                    resyncs.on_bytes_arrived(socket, peer, bytes);
                }
                if let Some(rules) = &mut watched.cluster
                    && bytes.starts_with(b"+CONTINUE")
                {
                    rules.record_link_up(servers.clock.kernel_time(now));
                }
                watched
                    .min_replicas
                    .hear_from(peer, servers.clock.kernel_time(now));
            }
        }
    }

    /// Prepares for the output of a server that runs at `now`.
    pub(super) fn begin_iteration(&mut self, servers: &RealServers, index: usize, now: Time) {
        let now = servers.clock.kernel_time(now);
        let watched = &mut self.watched[index];
        if watched.is_polled {
            watched.reread_file();
        }

        let context = &mut watched.context;
        context.now = now;
        context.resharded = self.resharded;
        context.cannot_save |= servers[index].disk().has_refused_write;
        context.untimed |= self.clock_has_jumped
            || watched.is_reconfigured
            || watched
                .suspended_at
                .is_some_and(|at| now > at + LONGEST_IDLE);

        // After a long gap, the process counts as having just resumed.
        if let Some(last) = watched.last_run.replace(now)
            && now > last + LONGEST_IDLE
        {
            if context.running_since.is_some() {
                context.running_since = Some(now);
            }
            if let Some(rules) = &mut watched.sentinel {
                rules.resume(last, context);
            }
        }

        if watched.link_is_up
            && let Some(rules) = &mut watched.cluster
        {
            rules.record_link_up(now);
        }
    }

    /// Handles one output of a server's kernel.
    pub(super) fn on_output(
        &mut self,
        servers: &RealServers,
        relay: &Relay,
        index: usize,
        output: &KernelOutput,
    ) {
        let server = &servers[index];
        let watched = &mut self.watched[index];

        if let KernelOutput::Read { socket, count } = output {
            watched.read(*socket, *count);
        } else if let KernelOutput::Wrote { socket, bytes, .. } = output {
            self.on_bytes_written(servers, relay, index, *socket, bytes);
        } else if let KernelOutput::Connect { socket, to } = output {
            if let Some(rules) = &mut watched.sentinel {
                rules.on_dialed(*socket, *to);
            }
        } else if let KernelOutput::Closed(socket) = output {
            watched.on_closed(*socket);
        } else if let KernelOutput::Renamed = output {
            watched.reread_file();
        } else if let KernelOutput::Log(raw) = output
            && let LogLine {
                text,
                is_notice: true,
                ..
            } = LogLine::parse(raw)
            && !server.is_crashing()
        {
            let event = server.node().and_then(|_| NodeLogEvent::parse(text));
            watched.on_log_line(
                text,
                event,
                server.config.replica_read_only && !watched.is_reconfigured,
            );
        }
    }

    /// Passes the bytes that a server has written to another server to the rules of their protocol.
    fn on_bytes_written(
        &mut self,
        servers: &RealServers,
        relay: &Relay,
        index: usize,
        socket: FileId,
        bytes: &[u8],
    ) {
        let Some(peer) = relay.peer_of(socket) else {
            return;
        };
        let watched = &mut self.watched[index];
        if let Some(resyncs) = &mut watched.resyncs {
            resyncs.on_bytes_written(socket, bytes);
        }

        let is_on_bus = watched.is_on_bus(socket, bytes);
        let context = &mut watched.context;
        match (&mut watched.sentinel, &mut watched.cluster) {
            (Some(rules), _) => rules.on_bytes_written(socket, bytes, context),
            (_, Some(rules)) if is_on_bus => rules.on_bytes_written(socket, bytes, context),
            // A `REPLCONF ACK` shows that the node's replication link is up.
            (_, Some(rules)) if failover::acknowledged_offset(bytes).is_some() => {
                rules.record_link_up(context.now);
            }
            (_, Some(_)) => {}
            (None, None) => {
                watched
                    .failover
                    .on_bytes_written(peer, &servers[peer].quoted_name, bytes, context)
            }
        }
    }

    /// Handles a status of a node.
    pub(super) fn on_status(&mut self, servers: &RealServers, node: NodeId, status: &NodeStatus) {
        let watched = &mut self.watched[usize::from(node.0)];
        let context = &mut watched.context;
        if status.loading {
            context.running_since = None;
            return;
        }
        context.running_since.get_or_insert(context.now);
        watched.link_is_up = status.replication.link == LinkState::Up;
        watched.failover.on_status(status, context);
        watched
            .min_replicas
            .on_status(status.online_replicas, context.now);
        if let Some(resyncs) = &mut watched.resyncs {
            resyncs.on_status(status);
        }
        // Only the checks of gossip read the log of a cluster.
        let unlogged = watched.log_coverage.unlogged_change_in_status(node, status);
        if self.plan.uses_gossip()
            && let Some(change) = unlogged
        {
            warn_of_unlogged(servers, usize::from(node.0), change);
        }
    }

    /// Judges a client's write that a node has acknowledged. `replication` is its state before and
    /// after the turn. Unless that `is_current`, the node may have been promoted since.
    pub(super) fn on_write_acknowledged(
        &mut self,
        servers: &RealServers,
        node: NodeId,
        replication: [ReplicationStatus; 2],
        is_current: bool,
    ) {
        let index = usize::from(node.0);
        let server = &servers[index];
        let watched = &mut self.watched[index];
        let links = replication.map(|state| state.link);
        watched.on_write_acknowledged(links, server.config.replica_read_only && is_current);
        if is_current && replication.iter().all(|state| state.role == Role::Primary) {
            (watched.min_replicas).judge_write(&server.config, &mut watched.context);
        }
    }

    /// Ends a run of the server at `index`, which may have stopped within an iteration.
    pub(super) fn end_iteration(&mut self, servers: &RealServers, index: usize) {
        let watched = &mut self.watched[index];
        let context = &mut watched.context;
        if !servers[index].is_polling() {
            watched.suspended_at.get_or_insert(context.now);
            return;
        }
        watched.suspended_at = None;
        if let Some(rules) = &mut watched.cluster {
            rules.end_iteration(context);
        } else if let Some(rules) = watched.sentinel.as_mut().filter(|rules| !rules.is_lost) {
            rules.end_iteration(context);
            if let Some(change) = watched
                .log_coverage
                .unlogged_switch_to(rules.saved_primary())
            {
                warn_of_unlogged(servers, index, change);
            }
        }
    }

    /// Adds the events to the trace that the links and files of the node at `index` have shown, and its
    /// log has not.
    pub(super) fn record_unlogged_events(
        &mut self,
        servers: &RealServers,
        index: usize,
        observer: &mut ProcessObserver,
        effects: &mut Vec<Effect>,
    ) {
        let Some(node) = servers[index].node() else {
            return;
        };
        let watched = &mut self.watched[index];
        let mut record = |event| effects.push(Effect::Record(Event::Node(node, event)));

        if let Some(rules) = &mut watched.cluster {
            for event in rules.unlogged.take(&servers.cluster_ids) {
                observer.state.on_cluster_event(event);
                record(ServerEvent::Cluster(event));
            }
        }

        if let Some(resyncs) = &mut watched.resyncs
            && servers[index].is_polling()
        {
            for (replica, how) in resyncs.end_iteration() {
                let peer = self.plan.node_host(NodeId(replica as u16));
                record(ServerEvent::Resync { peer, how });
            }
        }
    }

    /// Reports the violations of the server at `index`.
    pub(super) fn report(
        &mut self,
        servers: &RealServers,
        index: usize,
        effects: &mut Vec<Effect>,
    ) {
        let in_scenario = servers.clock.in_scenario();
        let watched = &mut self.watched[index];
        // Rules that have lost track of their Sentinel may have misjudged it.
        if watched.sentinel.take_if(|rules| rules.is_lost).is_some() {
            watched.context.violations.clear();
        }

        for (cause, text) in watched.context.violations.drain(..) {
            // Without its usual message, a snapshot that merely ends early would pass for corrupt.
            if cause == Cause::CorruptSnapshot
                && servers[index].binary.has_reworded(LogTopic::ShortSnapshots)
            {
                warn_of_unjudged(
                    servers,
                    index,
                    "errors of incomplete snapshots",
                    "corrupt-snapshot",
                );
            } else if watched.reported_causes.insert(cause) {
                let when = if in_scenario {
                    ""
                } else {
                    "Before the scenario's start, "
                };
                let name = &servers[index].quoted_name;
                let text = addresses::with_names(&self.plan, &text);
                let mut details = Vec::new();
                if cause == Cause::ReplicatedCommandFailed
                    && let Some(command) = watched.failed_command.take()
                {
                    details.push(command);
                }
                let finding =
                    Effect::DetailedViolation(cause, format!("{when}{name} {text}"), details);
                self.unreported_findings.push(finding);
            }
        }

        // The findings of the warm-up wait for the run.
        if in_scenario {
            effects.append(&mut self.unreported_findings);
        }
    }
}

fn warn_of_unjudged(servers: &RealServers, index: usize, messages: &str, rules: &str) {
    let path = servers[index].binary.given_path.display();
    servers.binaries.warn_once_each(&format!(
        "{path} has reworded its {messages}, so Rebound does not judge {rules}."
    ));
}

fn warn_of_unlogged(servers: &RealServers, index: usize, change: &str) {
    let server = &servers[index];
    servers.binaries.warn_once(&format!(
        "the server {} ({}) {change} without a log line that Rebound recognizes. Checks that \
             read elections and failovers from the log may miss findings. Restore the message's \
             wording.",
        server.name,
        server.binary.given_path.display()
    ));
}
