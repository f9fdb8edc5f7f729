# A replica misses a new epoch of its primary, which then dies.
name: unknown-epoch
cluster: {}
config: {cluster-node-timeout: 2s}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}]
timeline:
  - {at: 1s, do: {partition: {groups: [[a], [a2]], lasts: 14s}}}
  - {at: 1100ms, do: {command: {node: a, run: [CLUSTER BUMPEPOCH]}}}
  - {at: 2500ms, do: {crash: {node: a}}}
phases: {faults_until: 15s, load_until: 16s}
