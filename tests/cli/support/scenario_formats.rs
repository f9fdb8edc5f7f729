//! A scenario that relies on former defaults.

use crate::support::program::Lab;

/// A short run that bounces in format 1, and only there.
pub const BOUNCING: &str = "name: bouncing
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: app, count: 3, library: valkey-go, workload: {mix: {get: 1}}}]
timeline:
  - {at: 20ms, do: {command: {node: old, run: [FAILOVER TO new 6379 TIMEOUT 10000]}}}
  - {when: {node: old, failover_state: failover-in-progress}, do: {clog: {from: old, to: new, lasts: 30ms}}}
phases: {faults_until: 1200ms, load_until: 1300ms}
";

pub fn lab(scenario: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", scenario);
    lab
}

pub fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Returns a command's standard output without its line breaks.
pub fn text(lab: &Lab, line: &str) -> String {
    let ended = lab.run(&words(line));
    assert_ne!(ended.code, 2, "{line}: {}", ended.stderr);
    ended
        .stdout
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
}
