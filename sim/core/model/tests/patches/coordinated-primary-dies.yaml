# The old primary dies just after a coordinated failover has promoted its replica.
name: coordinated-primary-dies
nodes: [{name: a}, {name: b, replica_of: a}]
sentinel: {}
timeline:
  - {at: 2s, do: {sentinel: {failover: coordinated}}}
  - {when: {node: b, becomes: primary}, do: {crash: {node: a}}}
phases: {faults_until: 4s, load_until: 6s}
