//! A small scenario for the tests of output files.

use crate::support::program::Lab;

/// A short run whose clients start two redirects away from the primary.
pub const SCENARIO: &str = "\
name: sentinel
version: 8.0.0-rc1
nodes: [{name: a}, {name: b, replica_of: a}, {name: c, replica_of: b}]
clients: [{name: web, count: 2, start: c}]
phases: {faults_until: 500ms, load_until: 500ms}
";

/// Returns a folder with `s.yaml` and `sentinel.conf`.
pub fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", SCENARIO);
    lab.write("sentinel.conf", "sentinel monitor prod 10.0.0.1 6379 2\n");
    lab
}
