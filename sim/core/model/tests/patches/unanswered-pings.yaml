# The PINGs of a node are held, but its peer keeps sending on the other link.
name: unanswered-pings
cluster: {}
config: {cluster-node-timeout: 2s}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}]
clients:
  - {name: app, start: b, library: warm-cluster, workload: {mix: {publish: 1}, pace: {closed: {workers: 1, think: 100ms}}}}
timeline:
  - {at: 1s, do: {clog: {from: a, to: b@bus, lasts: 5s}}}
phases: {faults_until: 6s, load_until: 7s}
