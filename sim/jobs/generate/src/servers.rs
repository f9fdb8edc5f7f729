//! Random deployments: topology, server versions, configuration and Sentinel.

use rebound_sim::valkey::{Behaviour, RedirectLoopGuard, versions};
use serde_json::{Map, Value, json};

use crate::ScenarioBackend;
use crate::draw::Draw;
use crate::topology::Topology;

/// A node. `replica_of` is the index of its primary.
pub(crate) struct GeneratedNode {
    pub(crate) name: String,
    pub(crate) replica_of: Option<usize>,
    /// The node's own behaviour and configuration, as an object of scenario fields.
    overrides: Value,
}

/// The servers of a scenario.
pub(crate) struct GeneratedDeployment {
    pub(crate) backend: ScenarioBackend,
    pub(crate) kind: Topology,
    pub(crate) nodes: Vec<GeneratedNode>,
    pub(crate) keys_per_tag: u64,
    /// The behaviour, configuration and Sentinels, as an object of scenario fields. Real servers
    /// have no behaviour, because their binary determines it.
    shared_fields: Value,
}

impl GeneratedDeployment {
    /// Draws a topology that `backend` can run, its nodes, and the settings that they share.
    /// `RealServers` run in real time. `Hosted` servers are real too, but run in virtual time.
    pub(crate) fn draw(backend: ScenarioBackend, draw: &mut Draw) -> GeneratedDeployment {
        let kind = match (backend, draw.between(0, 9)) {
            (ScenarioBackend::RealServers, 0..8)
            | (ScenarioBackend::Model, 0..6)
            | (ScenarioBackend::Hosted, 0..5) => Topology::Standalone,
            (ScenarioBackend::RealServers, _)
            | (ScenarioBackend::Model, 6..8)
            | (ScenarioBackend::Hosted, 5..8) => Topology::Cluster,
            (ScenarioBackend::Model | ScenarioBackend::Hosted, _) => Topology::Sentinel,
        };
        let nodes = match kind {
            Topology::Standalone | Topology::Sentinel => random_standalone_nodes(backend, draw),
            Topology::Cluster => random_cluster_nodes(backend, draw),
        };
        let keys_per_tag = draw.between(1, 4);

        let mut shared = json!({});
        let config = match backend {
            ScenarioBackend::Model => {
                shared["version"] = json!(random_version(draw).name);
                random_config(kind, draw)
            }
            ScenarioBackend::RealServers => Some(real_config(kind, draw)),
            ScenarioBackend::Hosted => Some(crate::config::random_shared_config(kind, draw)),
        };
        if let Some(config) = config {
            shared["config"] = config;
        }
        if kind == Topology::Sentinel {
            shared["sentinel"] = random_sentinel(draw);
        }

        GeneratedDeployment {
            backend,
            kind,
            nodes,
            keys_per_tag,
            shared_fields: shared,
        }
    }

    /// Returns the name of a random node.
    pub(crate) fn random_node(&self, draw: &mut Draw) -> &str {
        &draw.entry(&self.nodes).name
    }

    /// Returns the first primary's name.
    pub(crate) fn first_primary(&self) -> &str {
        &self.nodes[0].name
    }

    /// Returns the name of a random replica, if there is one.
    pub(crate) fn random_replica(&self, draw: &mut Draw) -> Option<&str> {
        let replicas = self.nodes.iter().filter(|node| node.replica_of.is_some());
        let names: Vec<&str> = replicas.map(|node| node.name.as_str()).collect();
        (!names.is_empty()).then(|| draw.one_of(&names))
    }

    /// Returns the scenario's fields about servers.
    pub(crate) fn scenario_fields(&self) -> Value {
        let mut fields = self.shared_fields.clone();
        fields["nodes"] = self.nodes.iter().map(|node| self.node_json(node)).collect();
        let primaries = self.nodes.iter().filter(|node| node.replica_of.is_none());
        if self.kind == Topology::Cluster {
            fields["cluster"] = json!({"keys_per_tag": self.keys_per_tag});
        } else if primaries.count() > 1 {
            fields["allow_several_primaries"] = json!(true);
        }
        fields
    }

    fn node_json(&self, node: &GeneratedNode) -> Value {
        let mut written = node.overrides.clone();
        written["name"] = json!(node.name);
        if let Some(primary) = node.replica_of {
            written["replica_of"] = json!(self.nodes[primary].name);
        }
        written
    }
}

/// Returns one to four nodes: usually a primary and its replica, sometimes a chain, rarely a second
/// primary.
fn random_standalone_nodes(backend: ScenarioBackend, draw: &mut Draw) -> Vec<GeneratedNode> {
    let count = [1, 2, 2, 2, 2, 3, 3, 4][draw.between(0, 7) as usize];
    let above = |place: usize, draw: &mut Draw| match place {
        0 => None,
        _ if draw.once_in(20) => None,
        _ if draw.once_in(3) => Some(draw.between(0, place as u64 - 1) as usize),
        _ => Some(0),
    };
    let nodes = (0..count).map(|index| {
        let replica_of = above(index, draw);
        random_node(backend, Topology::Standalone, index, replica_of, draw)
    });
    nodes.collect()
}

/// Returns one to four shards with up to two replicas each, but at most eight real servers.
fn random_cluster_nodes(backend: ScenarioBackend, draw: &mut Draw) -> Vec<GeneratedNode> {
    let one = |index, primary, draw: &mut Draw| {
        random_node(backend, Topology::Cluster, index, primary, draw)
    };
    let shards = match backend {
        ScenarioBackend::Model => draw.between(1, 4),
        ScenarioBackend::RealServers => draw.between(2, 4),
        // Automatic failover needs three.
        ScenarioBackend::Hosted => *draw.entry(&[1, 2, 3, 3, 3, 4]),
    } as usize;
    let mut nodes: Vec<GeneratedNode> = (0..shards).map(|place| one(place, None, draw)).collect();
    for shard in 0..shards {
        for _ in 0..draw.between(0, 2) {
            if backend == ScenarioBackend::Model || nodes.len() < 8 {
                nodes.push(one(nodes.len(), Some(shard), draw));
            }
        }
    }
    nodes
}

/// Returns the node with this index. Now and then it has settings of its own, or in the model
/// a behaviour of its own.
fn random_node(
    backend: ScenarioBackend,
    kind: Topology,
    index: usize,
    replica_of: Option<usize>,
    draw: &mut Draw,
) -> GeneratedNode {
    let mut overrides = json!({});
    if backend == ScenarioBackend::Model {
        let version = draw.once_in(6).then(|| random_version(draw));
        // A remedy for clients cannot be set for one node.
        if let Some(version) = version
            && version.client_guard == RedirectLoopGuard::AsLibrary
        {
            overrides["version"] = json!(version.name);
        }
        if draw.once_in(6)
            && let Some(config) = random_config(kind, draw)
        {
            overrides["config"] = config;
        }
    } else if backend == ScenarioBackend::Hosted {
        if draw.once_in(6) {
            overrides["config"] = Value::Object(crate::config::random_settings(kind, draw));
        }
    } else if kind == Topology::Standalone && draw.once_in(6) {
        overrides["config"] = real_config(kind, draw);
    }

    GeneratedNode {
        name: format!("n{index}"),
        replica_of,
        overrides,
    }
}

/// Returns a server version with up to three remedies.
fn random_version(draw: &mut Draw) -> &'static Behaviour {
    let mut version = draw.entry(versions());
    for _ in 0..draw.between(0, 6).saturating_sub(3) {
        let open = version.compatible_remedies();
        if open.is_empty() {
            break;
        }
        let name = format!("{}+{}", version.name, draw.entry(&open).name());
        if let Some(remedied) = Behaviour::named(&name) {
            version = remedied;
        }
    }
    version
}

/// A few settings that differ from Valkey's.
fn random_config(kind: Topology, draw: &mut Draw) -> Option<Value> {
    let mut config = Map::new();
    for _ in 0..draw.between(0, 5).saturating_sub(2) {
        let (name, value) = match draw.between(0, 18) {
            0 => ("hz", json!(draw.entry(&[1, 10, 100, 500]))),
            1 => ("repl-ping-replica-period", json!(draw.between(1, 3))),
            2 => ("repl-timeout", json!(draw.duration_text(100, 5_000))),
            3 => (
                "repl-diskless-sync-delay",
                json!(draw.duration_text(0, 2_000)),
            ),
            4 => ("repl-backlog-size", json!(draw.between(1, 20_000))),
            5 => ("replica-serve-stale-data", json!(draw.once_in(2))),
            6 => ("replica-read-only", json!(draw.once_in(2))),
            7 => ("min-replicas-to-write", json!(draw.between(0, 2))),
            8 => ("min-replicas-max-lag", json!(draw.duration_text(0, 3_000))),
            9 => ("maxclients", json!(draw.between(1, 12))),
            10 => ("timeout", json!(draw.duration_text(50, 3_000))),
            11 => ("dual-channel-replication-enabled", json!(draw.once_in(2))),
            12 => ("service-time", json!(format!("{}us", draw.between(0, 900)))),
            13 => ("turn-time", json!(format!("{}us", draw.between(0, 900)))),
            14 => ("snapshot-save", json!(draw.duration_text(0, 900))),
            15 => ("snapshot-load", json!(draw.duration_text(0, 900))),
            16 => ("boot", json!(draw.duration_text(0, 900))),
            17 => {
                let kept = draw.one_of(&["none", "last-sync", "everything"]);
                ("persistence", json!(kept))
            }
            _ if kind == Topology::Cluster => (
                "cluster-node-timeout",
                json!(draw.duration_text(200, 2_000)),
            ),
            _ => ("requirepass", json!(draw.once_in(2))),
        };
        config.insert(name.to_owned(), value);
    }

    // A scenario gives both passwords as booleans, because all nodes share one password.
    if config.contains_key("requirepass") {
        config.insert("primaryauth".to_owned(), json!(!draw.once_in(4)));
    }
    if kind == Topology::Cluster {
        // The usual 15 s are longer than a run.
        let timeout = json!(draw.duration_text(200, 1_500));
        config.entry("cluster-node-timeout").or_insert(timeout);
    }
    (!config.is_empty()).then_some(Value::Object(config))
}

/// A few settings that real servers take: durations in whole seconds.
fn real_config(kind: Topology, draw: &mut Draw) -> Value {
    let mut config = Map::new();
    // The usual five seconds are longer than a run.
    let delay = draw.entry(&["0s", "0s", "0s", "1s"]);
    config.insert("repl-diskless-sync-delay".to_owned(), json!(delay));

    for _ in 0..draw.between(0, 4).saturating_sub(1) {
        let (name, value) = match draw.between(0, 9) {
            0 => ("hz", json!(draw.entry(&[10, 20, 100]))),
            1 => ("repl-ping-replica-period", json!(draw.between(1, 3))),
            2 => ("repl-timeout", json!(draw.entry(&["2s", "3s"]))),
            3 => ("repl-backlog-size", json!(16_384)),
            4 => ("replica-serve-stale-data", json!(draw.once_in(2))),
            5 => ("replica-read-only", json!(draw.once_in(2))),
            6 => ("min-replicas-to-write", json!(draw.between(1, 2))),
            7 => ("min-replicas-max-lag", json!(draw.entry(&["1s", "2s"]))),
            8 => ("timeout", json!(draw.entry(&["1s", "2s"]))),
            _ => (
                "persistence",
                json!(draw.one_of(&["none", "none", "last-sync"])),
            ),
        };
        config.insert(name.to_owned(), value);
    }

    if kind == Topology::Cluster {
        // Long enough for a busy machine not to be taken for a failure.
        let timeout = draw.between(10, 20) * 100;
        let timeout = json!(format!("{timeout}ms"));
        config.insert("cluster-node-timeout".to_owned(), timeout);
    }
    Value::Object(config)
}

fn random_sentinel(draw: &mut Draw) -> Value {
    json!({
        "count": draw.between(1, 5),
        "new": draw.once_in(3),
        "version": draw.one_of(&["8.0", "9.0.0", "9.0", "9.1.0", "9.1"]),
        "down_after": draw.duration_text(100, 3_000),
        "failover_timeout": draw.duration_text(1_000, 20_000),
        "parallel_syncs": draw.between(1, 2),
    })
}
