//! A scenario that names a removed library.

use crate::support::program::Lab;

pub const SCENARIO: &str = "name: s
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: app, library: LIBRARY}]
timeline: [{at: 20ms, do: {command: {node: old, run: [FAILOVER]}}}]
phases: {faults_until: 50ms, load_until: 60ms}
";

pub const REMOVED: [&str; 5] = [
    "valkey-go-plain",
    "valkey-go-plain-recipe",
    "valkey-java-plain",
    "valkey-py-plain",
    "valkey-py-plain-recipe",
];

pub fn lab(library: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", &SCENARIO.replace("LIBRARY", library));
    lab
}
