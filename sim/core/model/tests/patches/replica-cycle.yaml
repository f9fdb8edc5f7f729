# An empty primary joins a shard and takes over, and its packets reach `c` late.
name: replica-cycle
cluster: {}
config: {repl-diskless-sync-delay: 0s}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}, {name: b2, slots: []}]
timeline:
  - {at: 500ms, do: {clog: {from: b2@bus, to: c@bus, both_ways: true, lasts: 4500ms}}}
  - {at: 1s, do: {command: {node: b2, run: [CLUSTER REPLICATE a]}}}
  - {at: 2800ms, do: {command: {node: b2, run: [CLUSTER FAILOVER]}}}
phases: {faults_until: 5s, load_until: 6s}
