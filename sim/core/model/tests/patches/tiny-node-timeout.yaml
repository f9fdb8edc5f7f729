# A replica with a node timeout of 29 ms plans an election.
name: tiny-node-timeout
cluster: {}
config: {cluster-node-timeout: 29ms}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}]
timeline:
  - {at: 1s, do: {command: {node: a2, run: [CLUSTER FAILOVER FORCE]}}}
phases: {faults_until: 1500ms, load_until: 2s}
