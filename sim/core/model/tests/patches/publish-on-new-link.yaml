# A node publishes while its link to a peer is opened again.
name: publish-on-new-link
cluster: {}
config: {cluster-node-timeout: 2s}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}]
clients:
  - {name: app, start: a, library: warm-cluster, workload: {mix: {publish: 1}, pace: {closed: {workers: 1, think: 5ms}}}}
network: {latency: 10ms}
timeline:
  - {at: 1s, do: {reset: {from: a@bus, to: b@bus, both_ways: true}}}
phases: {faults_until: 2s, load_until: 3s}
