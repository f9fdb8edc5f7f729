//! A scenario in YAML whose name is free text.

use serde_json::json;

use crate::support::program::Lab;

/// A name with the special characters of every output format.
pub const NAME: &str = "=a <b>&\"c\", 'd' `e` $(f) ../g |h %%{i}%% ü";

/// A short hand-over in which clients bounce.
const YAML: &str = "\
name: NAME
behavior: valkey-8.0.0-rc1
config: {repl-timeout: 60, requirepass: hunter2, masterauth: hunter2}
nodes:
  - name: '[2001:db8::1]:7000'
  - {name: '10.0.0.1:7001', replica_of: '[2001:db8::1]:7000'}
clients: [{name: app, count: 2, arrive: 0, policy: Warm, workload: {mix: {get: 1}}}]
timeline:
  - at: 50 ms
    do: {command: {node: '[2001:db8::1]:7000', run: [FAILOVER TO 10.0.0.1 7001]}}
  - when: {node: '[2001:db8::1]:7000', failover_state: failover-in-progress}
    do: {clog: {from: '[2001:db8::1]:7000', to: '10.0.0.1:7001', lasts: 30ms}}
phases: {faults_until: 150ms, load_until: 200ms}
expect:
  - verdict: clean
";

pub fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write(
        "own/s.yaml",
        &YAML.replace("NAME", &json!(NAME).to_string()),
    );
    lab
}
