# A node hears of a demotion after it has heard of the failback.
name: late-demotion
cluster: {}
config: {cluster-node-timeout: 6s}
nodes: [{name: a}, {name: b}, {name: c}, {name: a2, replica_of: a}]
timeline:
  - {at: 1s, do: {command: {node: a2, run: [CLUSTER FAILOVER]}}}
  - {at: 1300ms, do: {clog: {from: a, to: c@bus, lasts: 5s}}}
  - {at: 1300ms, do: {partition: {groups: [[a2], [c]], lasts: 5500ms}}}
  - {at: 3s, do: {command: {node: a, run: [CLUSTER FAILOVER]}}}
phases: {faults_until: 7s, load_until: 8s}
