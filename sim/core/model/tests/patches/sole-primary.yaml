# The only primary of a cluster loses its replica.
name: sole-primary
cluster: {}
config: {cluster-node-timeout: 2s}
nodes: [{name: a}, {name: a2, replica_of: a}]
timeline:
  - {at: 1s, do: {crash: {node: a2}}}
phases: {faults_until: 2s, load_until: 6s}
