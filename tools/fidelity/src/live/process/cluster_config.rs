//! Generates the `nodes.conf` files from which a real cluster starts.
//!
//! Each node starts from a `nodes.conf` with the state that `valkey-cli --cluster create` would
//! have produced. No `CLUSTER MEET` is needed, and node IDs and epochs equal those of the model
//! (`Cluster::form_initial_cluster`).

use rebound_conform::ServerBinary;
use rebound_engine::Duration;
use rebound_host::config_files::{self, millis};
use rebound_sim::scenario::{ClusterPlan, Plan};
use rebound_sim::valkey::{Config, NodeId};

use super::ports::{BusPorts, ServerPorts};
use crate::live::release::is_at_least;

/// Returns a node's initial `nodes.conf` (`clusterSaveConfig`, `clusterGenNodeDescription`, 8.0.1,
/// cluster_legacy.c). `with_shards` adds shard IDs.
pub(crate) fn nodes_conf(
    plan: &Plan,
    cluster: &ClusterPlan,
    ports: &[ServerPorts],
    me: NodeId,
    with_shards: bool,
) -> String {
    config_files::nodes_conf(plan, cluster, me, with_shards, |node| {
        let ports = ports[usize::from(node.0)];
        let bus = ports.bus.map_or(0, |bus| bus.proxy);
        format!("127.0.0.1:{}@{bus}", ports.proxy)
    })
}

/// Minimum node timeout during startup. Nodes start up to a second apart, or more on a busy
/// machine, and none may be marked as failing meanwhile.
const STARTUP_NODE_TIMEOUT: Duration = Duration::secs(5);

/// Returns the time to wait after a short node timeout has been restored, so that every node has
/// heard from every other within half of it, as in the steady state.
pub(crate) fn settling_time(plan: &Plan) -> std::time::Duration {
    let configs = plan.nodes.iter().map(|node| &node.config);
    match configs.map(|config| config.cluster_node_timeout).min() {
        Some(shortest) if plan.cluster.is_some() && shortest < STARTUP_NODE_TIMEOUT => {
            std::time::Duration::from_nanos(shortest.as_nanos() / 2)
        }
        Some(_) | None => std::time::Duration::ZERO,
    }
}

/// Returns the arguments that give a node's first process a long node timeout. The configured
/// timeout is set once the cluster is complete.
pub(crate) fn startup_arguments(config: &Config) -> Vec<String> {
    let timeout = millis(config.cluster_node_timeout.max(STARTUP_NODE_TIMEOUT));
    vec!["--cluster-node-timeout".to_owned(), timeout.to_string()]
}

/// Returns the command that restores the configured node timeout.
pub(crate) fn restore_timeout(config: &Config) -> String {
    let timeout = millis(config.cluster_node_timeout);
    format!("CONFIG SET cluster-node-timeout {timeout}")
}

/// Returns the cluster directives of a node's configuration file.
pub(crate) fn cluster_directives(
    config: &Config,
    ports: ServerPorts,
    bus: BusPorts,
    binary: &ServerBinary,
) -> Vec<String> {
    let mut lines = vec![
        "cluster-enabled yes".to_owned(),
        "cluster-config-file nodes.conf".to_owned(),
        "cluster-announce-ip 127.0.0.1".to_owned(),
        format!("cluster-announce-port {}", ports.proxy),
        format!("cluster-announce-bus-port {}", bus.proxy),
        // Failure reports and votes are logged only at this level.
        "loglevel verbose".to_owned(),
    ];
    if is_at_least(binary, 7, 0) {
        // The default is the server's port plus 10000, which may be taken or out of range.
        lines.push(format!("cluster-port {}", bus.own));
    }
    lines.extend(config_files::cluster_settings(
        config,
        is_at_least(binary, 8, 1),
    ));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(me: u16, with_shards: bool) -> String {
        let text = r#"{"name": "four", "cluster": {}, "nodes": [
            {"name": "a", "slots": ["0-99", "200-16383"]}, {"name": "a2", "replica_of": "a"},
            {"name": "b", "slots": ["100-199"]}]}"#;
        let plan = rebound_sim::scenario::parse(text, "four.json").expect("a scenario");
        let cluster = plan.cluster.clone().expect("a cluster");
        let ports = [1, 2, 3].map(|number| ServerPorts {
            own: 7000 + number,
            proxy: 7100 + number,
            from: None,
            bus: Some(BusPorts {
                own: 7200 + number,
                proxy: 7300 + number,
            }),
        });
        nodes_conf(&plan, &cluster, &ports, NodeId(me), with_shards)
    }

    /// Primaries have the lowest epochs, and node and shard IDs follow the scenario's order.
    #[test]
    fn nodes_conf_lists_the_whole_cluster() {
        let zeros = "0".repeat(38);
        let shard = |number: u8| format!(",,shard-id={zeros}{number}f");
        let expected = [
            format!(
                "0{zeros}1 127.0.0.1:7101@7301{} master - 0 0 1 connected 0-99 200-16383",
                shard(1)
            ),
            format!(
                "0{zeros}2 127.0.0.1:7102@7302{} myself,slave 0{zeros}1 0 0 3 connected",
                shard(1)
            ),
            format!(
                "0{zeros}3 127.0.0.1:7103@7303{} master - 0 0 2 connected 100-199",
                shard(3)
            ),
            "vars currentEpoch 3 lastVoteEpoch 0".to_owned(),
        ];
        assert_eq!(written(1, true).lines().collect::<Vec<_>>(), expected);
    }

    /// 7.0 has no shard IDs, and would parse one as a hostname.
    #[test]
    fn nodes_conf_has_no_shard_ids_for_an_old_server() {
        let text = written(0, false);
        assert!(text.starts_with(&format!(
            "{}1 127.0.0.1:7101@7301 myself,master",
            "0".repeat(39)
        )));
        assert!(!text.contains("shard"));
    }
}
