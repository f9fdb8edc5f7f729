//! The lines of `valkey.conf` and `nodes.conf` that follow from a scenario, wherever a server runs.

use rebound_engine::Duration;
use rebound_sim::scenario::request::cluster_id;
use rebound_sim::scenario::{ClusterPlan, Plan};
use rebound_sim::valkey::{Config, NodeId};

fn yes_or_no(on: bool) -> &'static str {
    if on { "yes" } else { "no" }
}

fn seconds(span: Duration) -> u64 {
    span.as_nanos() / 1_000_000_000
}

pub(crate) fn millis(span: Duration) -> u64 {
    span.as_nanos() / 1_000_000
}

/// Returns the settings of `config` that every node has. Redis 6.2 rejects those added in 7.0.
pub fn node_settings(config: &Config, since_7_0: bool) -> Vec<String> {
    // Naming every field makes the compiler point here when one is added.
    let &Config {
        hz,
        repl_ping_replica_period,
        repl_timeout,
        repl_diskless_sync_delay,
        repl_backlog_size,
        replica_serve_stale_data,
        replica_read_only,
        replica_priority,
        min_replicas_to_write,
        min_replicas_max_lag,
        timeout,
        maxclients,
        shutdown_timeout,
        // `cluster_settings` writes these.
        cluster_node_timeout: _,
        cluster_manual_failover_timeout: _,
        cluster_replica_validity_factor: _,
        cluster_replica_no_failover: _,
        cluster_allow_replica_migration: _,
        cluster_migration_barrier: _,
        cluster_require_full_coverage: _,
        cluster_allow_reads_when_down: _,
        // The caller configures or simulates these.
        requirepass: _,
        primaryauth: _,
        dual_channel_replication_enabled: _,
        service_time: _,
        turn_time: _,
        snapshot_save: _,
        snapshot_load: _,
        boot: _,
        dataset_load: _,
        persistence: _,
    } = config;
    let mut lines = vec![
        format!("hz {hz}"),
        format!("repl-ping-replica-period {repl_ping_replica_period}"),
        format!("repl-timeout {}", seconds(repl_timeout)),
        format!(
            "repl-diskless-sync-delay {}",
            seconds(repl_diskless_sync_delay)
        ),
        format!("repl-backlog-size {repl_backlog_size}"),
        format!(
            "replica-serve-stale-data {}",
            yes_or_no(replica_serve_stale_data)
        ),
        format!("replica-read-only {}", yes_or_no(replica_read_only)),
        format!("replica-priority {replica_priority}"),
        format!("min-replicas-to-write {min_replicas_to_write}"),
        format!("min-replicas-max-lag {}", seconds(min_replicas_max_lag)),
        format!("timeout {}", seconds(timeout)),
        format!("maxclients {maxclients}"),
    ];
    if since_7_0 {
        lines.push(format!("shutdown-timeout {}", seconds(shutdown_timeout)));
    }
    lines
}

/// Returns the settings of `config` that a cluster node has in addition.
pub fn cluster_settings(config: &Config, since_valkey_8_1: bool) -> Vec<String> {
    let switches = [
        (
            "cluster-replica-no-failover",
            config.cluster_replica_no_failover,
        ),
        (
            "cluster-require-full-coverage",
            config.cluster_require_full_coverage,
        ),
        (
            "cluster-allow-reads-when-down",
            config.cluster_allow_reads_when_down,
        ),
        (
            "cluster-allow-replica-migration",
            config.cluster_allow_replica_migration,
        ),
    ];
    let mut lines = vec![
        format!(
            "cluster-node-timeout {}",
            millis(config.cluster_node_timeout)
        ),
        format!(
            "cluster-replica-validity-factor {}",
            config.cluster_replica_validity_factor
        ),
        format!(
            "cluster-migration-barrier {}",
            config.cluster_migration_barrier
        ),
    ];
    lines.extend(switches.map(|(name, on)| format!("{name} {}", yes_or_no(on))));
    if since_valkey_8_1 {
        let timeout = millis(config.cluster_manual_failover_timeout);
        lines.push(format!("cluster-manual-failover-timeout {timeout}"));
    }
    lines
}

/// Returns a shard's ID. Replicas of several failed primaries hold their elections in the order of
/// these IDs, which in the model is the order of the primaries.
fn shard_id(primary: NodeId) -> String {
    format!("{:039x}f", u64::from(primary.0) + 1)
}

/// Returns each node's config epoch. Every member has had one of its own, the primaries first.
fn epochs(plan: &Plan, cluster: &ClusterPlan) -> Vec<u64> {
    let mut members: Vec<usize> = (0..plan.nodes.len())
        .filter(|index| !cluster.alone[*index])
        .collect();
    members.sort_by_key(|index| plan.nodes[*index].replica_of.is_some());
    let mut epochs = vec![0; plan.nodes.len()];
    for (epoch, index) in (1..).zip(members) {
        epochs[index] = epoch;
    }
    epochs
}

/// Returns the `nodes.conf` with which node `me` first starts (`clusterSaveConfig`, 8.0.1,
/// cluster_legacy.c). It describes a formed cluster with the model's IDs and epochs.
///
/// `address` returns a node's `ip:port@bus-port`. Shard IDs exist from 7.2 on.
pub fn nodes_conf(
    plan: &Plan,
    cluster: &ClusterPlan,
    me: NodeId,
    with_shard_ids: bool,
    address: impl Fn(NodeId) -> String,
) -> String {
    let epochs = epochs(plan, cluster);
    let mut text = String::new();
    let nodes = (0..).map(NodeId).zip(&epochs);
    for (node, epoch) in nodes.filter(|(node, _)| cluster.are_acquainted(me, *node)) {
        let root = plan.root_of(node);
        text += &format!("{} {}", cluster_id(node), address(node));
        if with_shard_ids {
            text += &format!(",,shard-id={}", shard_id(root));
        }
        text += if node == me { " myself," } else { " " };
        if root == node {
            text += "master -";
        } else {
            text += &format!("slave {}", cluster_id(root));
        }
        text += &format!(" 0 0 {epoch} connected");
        for (first, last) in &cluster.slots[usize::from(node.0)] {
            text += &format!(" {}", first.0);
            if first != last {
                text += &format!("-{}", last.0);
            }
        }
        text.push('\n');
    }
    let highest = epochs.into_iter().max().filter(|_| !cluster.is_alone(me));
    text + &format!(
        "vars currentEpoch {} lastVoteEpoch 0\n",
        highest.unwrap_or(0)
    )
}
