# A candidate lacks a vote, and another shard then takes its epoch.
name: epoch-taken
cluster: {}
config: {cluster-node-timeout: 2s}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}, {name: c2, replica_of: c}]
timeline:
  - {at: 1s, do: {crash: {node: c}}}
  - {at: 1s, do: {partition: {groups: [[c2], [b]], lasts: 8s}}}
  - {at: 6s, do: {command: {node: a2, run: [CLUSTER FAILOVER TAKEOVER]}}}
phases: {faults_until: 9s, load_until: 10s}
