//! Scenarios that migrate slots.

use crate::support::program::Lab;

/// The acknowledgements of the target's replica take 300 ms, and the source does not wait for them.
pub const SLOW_REPLICA: &str = r#"
name: setslot-slow-replica
version: "9.1"
cluster: {keys_per_tag: 100}
nodes: [{name: a}, {name: b}, {name: c}, {name: b2, replica_of: b}]
network: {paths: [{from: b2, to: b, latency: 300ms}]}
clients: [{name: readers, count: 3, library: jedis-cluster, workload: {mix: {get: 1}}}]
timeline:
  - {at: 1s, do: {command: {node: b, run: [CLUSTER SETSLOT 13907 IMPORTING c]}}}
  - {at: 1.1s, do: {command: {node: c, run: [CLUSTER SETSLOT 13907 MIGRATING b]}}}
  - {at: 2s, do: {command: {node: b, run: [CLUSTER SETSLOT 13907 NODE b]}}}
  - {at: 2.1s, do: {command: {node: c, run: [CLUSTER SETSLOT 13907 NODE b]}}}
phases: {faults_until: 3s, load_until: 4s}
"#;

pub fn lab(scenario: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", scenario);
    lab
}

/// Returns the output of a command, with single spaces in place of line breaks.
pub fn unwrapped(lab: &Lab, arguments: &[&str]) -> String {
    let ended = lab.run(arguments);
    let text = ended.stdout + &ended.stderr;
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}

/// Three generated shards. The clients' key `{3}:3` is in slot 1584 of `shard-0-0`.
pub const SHARDS: &str = r#"
name: shards
version: "9.1"
cluster: {shards: 3, replicas: 1}
clients: [{name: app, count: 2, library: go-redis-cluster, workload: {keys: 4}}]
"#;

/// The partition begins just before `MIGRATE`.
pub const MIGRATE_BLOCKS: &str = r#"
timeline:
  - {at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["1584"], delay: 100ms}}}
  - {at: 1250ms, do: {partition: {groups: [[shard-0-0], [shard-1-0]], lasts: 6s}}}
phases: {faults_until: 8s, load_until: 9s}
"#;

pub const NEW_NODE_JOINS: &str = r#"
nodes: [{name: d, alone: true}]
timeline:
  - {at: 200ms, do: {command: {node: d, run: [CLUSTER MEET shard-0-0 6379]}}}
  - {then: true, wait_for: {is: cluster-healthy}, do: {reshard: {from: shard-0-0, to: d, slots: ["1584"]}}}
"#;
