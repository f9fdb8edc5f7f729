//! Generates `valkey.conf` and `nodes.conf` lines for real servers from a scenario.

use std::fmt::Display;

use rebound_engine::Duration;
use rebound_sim::scenario::request::cluster_id;
use rebound_sim::scenario::{ClusterPlan, Plan, SentinelPlan};
use rebound_sim::sentinel::{InstanceId, SentinelId};
use rebound_sim::valkey::{Config, NodeId, Parameter};

/// Returns the whole milliseconds of `span`, the unit of most timeouts in a configuration.
pub fn millis(span: Duration) -> u64 {
    span.as_nanos() / 1_000_000
}

/// Returns the settings of `config` that every node has. Redis 6.2 rejects those added in 7.0.
pub fn node_settings(config: &Config, since_7_0: bool) -> Vec<String> {
    let all = Parameter::ALL.iter().filter(|key| !key.is_cluster_only());
    let newer = [
        Parameter::ShutdownTimeout,
        Parameter::ReplDisklessSyncMaxReplicas,
    ];
    let known = all.filter(|key| since_7_0 || !newer.contains(key));
    known.flat_map(|key| key.directives(config)).collect()
}

/// Returns the settings of `config` that a cluster node has in addition.
pub fn cluster_settings(config: &Config, since_valkey_8_1: bool) -> Vec<String> {
    let all = Parameter::ALL.iter().filter(|key| key.is_cluster_only());
    let known =
        all.filter(|key| since_valkey_8_1 || **key != Parameter::ClusterManualFailoverTimeout);
    known.flat_map(|key| key.directives(config)).collect()
}

/// Returns a shard's ID. Replicas of several failed primaries hold their elections in the order of
/// these IDs, which in the model is the order of the primaries.
fn shard_id(primary: NodeId) -> String {
    format!("{:039x}f", u64::from(primary.0) + 1)
}

/// Returns each node's config epoch. Every member has had one of its own, the primaries first.
fn config_epochs(plan: &Plan, cluster: &ClusterPlan) -> Vec<u64> {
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
    let epochs = config_epochs(plan, cluster);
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

    // A node that is alone starts as a cluster of its own, and shares no epoch with the others.
    let current_epoch = if cluster.is_alone(me) {
        0
    } else {
        epochs.into_iter().max().unwrap_or(0)
    };
    text + &format!("vars currentEpoch {current_epoch} lastVoteEpoch 0\n")
}

/// Returns the `myid` of a Sentinel.
pub fn sentinel_id(sentinel: SentinelId) -> String {
    cluster_id(NodeId(sentinel.0.into()))
}

/// Returns the settings with which Sentinel `me` monitors the primary. A Sentinel persists the
/// instances that it has discovered, so an established one also lists `replicas` and its peers.
///
/// `password` is already quoted, and `address` returns a process's `ip port`.
pub fn monitor_settings(
    (sentinels, service): (&SentinelPlan, &str),
    me: SentinelId,
    replicas: impl Iterator<Item = NodeId>,
    password: Option<String>,
    address: impl Fn(InstanceId) -> String,
) -> Vec<String> {
    let config = &sentinels.config;
    let mut lines = Vec::new();
    let mut set =
        |name: &str, value: &dyn Display| lines.push(format!("sentinel {name} {service} {value}"));

    let primary = address(InstanceId::Node(sentinels.primary));
    set("monitor", &format!("{primary} {}", config.quorum));
    set("down-after-milliseconds", &millis(config.down_after));
    set("failover-timeout", &millis(config.failover_timeout));
    set("parallel-syncs", &config.parallel_syncs);
    if let Some(period) = config.reboot_down_after {
        set("master-reboot-down-after-period", &millis(period));
    }
    if let Some(password) = password {
        set("auth-pass", &password);
    }

    if !sentinels.new {
        for replica in replicas {
            set("known-replica", &address(InstanceId::Node(replica)));
        }
        let all = (0..sentinels.count).map(SentinelId);
        for other in all.filter(|other| *other != me) {
            let at = address(InstanceId::Sentinel(other));
            set("known-sentinel", &format!("{at} {}", sentinel_id(other)));
        }
    }
    lines
}
