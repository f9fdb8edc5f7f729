name: held
nodes: [{name: old}, {name: new, replica_of: old}]
rule: {hand-over: hold 10ms then redirect}
clients: [{name: app, count: 2, library: valkey-go-redirect, workload: {pace: {closed: {workers: 1, think: 20ms}}}}]
timeline:
  - {at: 200ms, do: {command: {node: old, run: [FAILOVER]}}}
  - {when: {node: old, failover_state: failover-in-progress}, do: {clog: {from: old, to: new, lasts: 100ms}}}
phases: {load_until: 1s}
