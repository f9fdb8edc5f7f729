//! Changes to the settings of servers and Sentinels.

use rebound_sim::scenario::Plan;

use super::change::SAFE_DETECTION_MILLIS;
use super::rollout::PendingRollout;
use super::runbook::RunbookTarget::{Configuration, EachNode, EachReplica, EachSentinel};
use super::runbook::{Runbook, await_replication, await_reply, confirm, run};
use super::site::ChangeSite;

/// The fields of `INFO persistence` that show a complete and current AOF.
const CURRENT_AOF: [&str; 4] = [
    "aof_enabled:1",
    "aof_rewrite_in_progress:0",
    "aof_rewrite_scheduled:0",
    "aof_last_bgrewrite_status:ok",
];

/// Returns the price of a detection time of `millis`.
fn detection_price(millis: u64) -> &'static str {
    if millis < SAFE_DETECTION_MILLIS {
        "A stall of that length, such as a slow command, causes a needless failover, which can lose \
         writes. A primary that restarts at once can race with its failover, and the writes that it \
         accepts meanwhile are lost."
    } else {
        "A stall of that length, such as a slow command, causes a failover."
    }
}

/// A new value for a setting, which a running process accepts.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, strum::EnumIter)]
pub enum SettingChange {
    AppendOnly,
    RequireReplicas { count: u32, lag_seconds: u64 },
    RequireNoReplica,
    Backlog { megabytes: u64 },
    ImmediateResync,
    ReplicaPriority,
    DownAfter { millis: u64 },
    LongerDownAfter,
    FailoverTimeout,
    RebootDownAfter,
    NodeTimeout { millis: u64 },
    FailoverOnSigterm,
    ReplicaFailover,
    PartialCoverage,
    AnyReplicaAge,
    MaxClients { count: u64 },
    ServeStaleData,
}

impl SettingChange {
    /// Returns the names and values, the main setting first.
    pub fn values(self) -> Vec<(&'static str, String)> {
        let (name, value): (_, &str) = match self {
            Self::AppendOnly => ("appendonly", "yes"),
            Self::RequireReplicas { count, .. } => ("min-replicas-to-write", &count.to_string()),
            Self::RequireNoReplica => ("min-replicas-to-write", "0"),
            Self::Backlog { megabytes } => ("repl-backlog-size", &format!("{megabytes}mb")),
            Self::ImmediateResync => ("repl-diskless-sync-delay", "0"),
            Self::ReplicaPriority => ("replica-priority", "100"),
            Self::DownAfter { millis } => ("down-after-milliseconds", &millis.to_string()),
            Self::LongerDownAfter => ("down-after-milliseconds", "5000"),
            Self::FailoverTimeout => ("failover-timeout", "10000"),
            Self::RebootDownAfter => ("master-reboot-down-after-period", "1000"),
            Self::NodeTimeout { millis } => ("cluster-node-timeout", &millis.to_string()),
            Self::FailoverOnSigterm => ("shutdown-on-sigterm", "failover"),
            Self::ReplicaFailover => ("cluster-replica-no-failover", "no"),
            Self::PartialCoverage => ("cluster-require-full-coverage", "no"),
            Self::AnyReplicaAge => ("cluster-replica-validity-factor", "0"),
            Self::MaxClients { count } => ("maxclients", &count.to_string()),
            Self::ServeStaleData => ("replica-serve-stale-data", "yes"),
        };

        let mut values = vec![(name, value.to_owned())];
        if let Self::RequireReplicas { lag_seconds, .. } = self {
            values.push(("min-replicas-max-lag", lag_seconds.to_string()));
        }
        values
    }

    /// Returns the name of the main setting.
    pub fn name(self) -> &'static str {
        self.values()[0].0
    }

    pub(super) fn phrase(self) -> String {
        let lines: Vec<String> = self
            .values()
            .iter()
            .map(|(name, value)| format!("`{name} {value}`"))
            .collect();
        lines.join(" and ")
    }

    /// Returns whether it belongs in `sentinel.conf`.
    pub fn is_for_sentinels(self) -> bool {
        matches!(
            self,
            Self::DownAfter { .. }
                | Self::LongerDownAfter
                | Self::FailoverTimeout
                | Self::RebootDownAfter
        )
    }

    fn outline(self) -> Runbook {
        match self {
            Self::AppendOnly => Runbook::new(
                "Make each node log its writes, so that it restarts with them.",
                "Each write goes to the disk. A power loss can still lose about a second of writes.",
            ),
            Self::RequireReplicas { .. } => Runbook::new(
                "Make a primary refuse writes soon after it loses its replicas.",
                "Writes fail whenever too few replicas are connected and current.",
            ),
            Self::RequireNoReplica => Runbook::new(
                "Let a primary accept writes without replicas.",
                "An isolated primary accepts writes without limit, and a failover loses them.",
            ),
            Self::Backlog { .. } => Runbook::new(
                "Keep a larger backlog, so that more replicas can resync partially.",
                "Each node uses up to that much memory for it.",
            ),
            Self::ImmediateResync => Runbook::new(
                "Start a full resync without waiting for more replicas.",
                "Replicas that arrive later need a snapshot of their own.",
            ),
            Self::ReplicaPriority | Self::ReplicaFailover => Runbook::new(
                "Allow the replicas to be promoted.",
                "Each node must be able to carry the primary's load.",
            ),
            Self::DownAfter { millis } => Runbook::new(
                "Make the Sentinels detect a dead primary sooner.",
                detection_price(millis),
            ),
            Self::LongerDownAfter => Runbook::new(
                "Keep the Sentinels from replacing a healthy primary after a brief delay.",
                "A dead primary is detected later.",
            ),
            Self::FailoverTimeout => Runbook::new(
                "Make the Sentinels retry a failed failover sooner.",
                "A promotion that takes over 10 s is abandoned, and after that time all remaining \
                 replicas resync at once.",
            ),
            Self::RebootDownAfter => Runbook::new(
                "Make the Sentinels fail over a restarted primary that is still loading its dataset.",
                "A restart of the primary causes a failover even if loading would end soon. If \
                 it ends during that failover, the old primary accepts writes that are then lost.",
            ),
            Self::NodeTimeout { millis } => Runbook::new(
                "Make the cluster detect a dead primary sooner.",
                detection_price(millis),
            ),
            Self::FailoverOnSigterm => Runbook::new(
                "Make a primary promote a replica when it receives SIGTERM.",
                "Without a replica that has caught up, it is an ordinary shutdown.",
            ),
            Self::PartialCoverage => Runbook::new(
                "Keep the other shards serving while one has no primary.",
                "The application sees only part of its keys meanwhile.",
            ),
            Self::AnyReplicaAge => Runbook::new(
                "Let a replica fail over however old its data are.",
                "A failover can lose more writes. A replica that has restarted empty can be \
                 elected, which erases the keys of its shard.",
            ),
            Self::ServeStaleData => Runbook::new(
                "Let a replica answer while its link is down, as the target of a FAILOVER must.",
                "Its reads can be stale. Do not make this change during a deadlocked FAILOVER, whose \
                 target it promotes even if that is empty.",
            ),
            Self::MaxClients { .. } => Runbook::new(
                "Leave room for all clients at each node, beside the connections of other servers.",
                "The server's limit of open files must be at least 32 higher.",
            ),
        }
    }

    pub(super) fn runbook(self, plan: &Plan, site: &ChangeSite) -> (Runbook, PendingRollout) {
        let mut runbook = self.outline();
        if !self.is_for_sentinels() {
            let pending = self.set_on_nodes(site, &mut runbook);
            return (runbook, pending);
        }

        for (name, value) in self.values() {
            set_on_sentinels(plan, name, &value, &mut runbook);
            let edit = site.edit_or(format!(
                "If a template generates sentinel.conf, set `sentinel {name} {} {value}` there.",
                plan.sentinel_service()
            ));
            runbook.add(Configuration, [edit]);
        }
        (runbook, PendingRollout::of(site))
    }

    /// A restart undoes `CONFIG SET` on a node without a writable file, so the edit begins with a check.
    pub(super) fn set_on_nodes(self, site: &ChangeSite, runbook: &mut Runbook) -> PendingRollout {
        let mut pending = PendingRollout::of(site);
        let mut commands = Vec::new();
        let mut checks = Vec::new();
        for (name, value) in self.values() {
            commands.push(run(format!("CONFIG SET {name} {value}")));
            checks.push(confirm(EachNode, &format!("CONFIG GET {name}"), &[&value]));
        }

        // With `appendonly yes`, `loadDataFromDisk` ignores the snapshot, even if the AOF is missing or
        // is left from before a restart that turned it off.
        if self == Self::AppendOnly {
            runbook.require(
                "Do not begin by editing the file: a node that restarts with `appendonly yes` loads \
                 only its AOF. If that is missing or stale, it loses data, and so do its replicas.",
            );
            runbook.require("The data directory has room for two more copies of the data.");
            commands.push(await_reply("INFO persistence", &CURRENT_AOF));
            checks = vec![confirm(EachNode, "INFO persistence", &CURRENT_AOF)];
            pending.guard.clone_from(&commands);
        } else if let Self::Backlog { megabytes } = self {
            let bytes = (megabytes << 20).to_string();
            checks = vec![confirm(EachNode, "CONFIG GET repl-backlog-size", &[&bytes])];
        } else if matches!(self, Self::RequireReplicas { .. }) {
            runbook.add(EachReplica, [await_replication()]);
            pending.requires_replicas = true;
        }

        runbook.add(EachNode, commands);
        runbook.add(EachNode, [run("CONFIG REWRITE")]);
        runbook.add(Configuration, checks);
        let edit = site.edit_or(format!(
            "Only now, set {} in any file, template or command line that configures the nodes.",
            self.phrase()
        ));
        runbook.add(Configuration, [edit]);
        pending
    }
}

/// Changes the running Sentinels, and begins the step in which their configuration is edited.
pub(super) fn set_on_sentinels(plan: &Plan, name: &str, value: &str, runbook: &mut Runbook) {
    let service = plan.sentinel_service();
    runbook.add(
        EachSentinel,
        [run(format!("SENTINEL SET {service} {name} {value}"))],
    );

    // No reply shows this one setting.
    if name != SettingChange::RebootDownAfter.name() {
        let query = format!("SENTINEL MASTER {service}");
        let check = confirm(EachSentinel, &query, &[&format!("{name} {value}")]);
        runbook.add(Configuration, [check]);
    }
}
