# Up to three nodes crash and restart.
name: raft-crashes
cluster: {shards: 3}
config: {cluster-node-timeout: 2s, appendonly: true, appendfsync: always}
server_config: {cluster-protocol: raft}
clients:
  - name: app
    count: 3
    workload: {mix: {get: 2, set: 1, incr: 1}, keys: 30, pace: {closed: {workers: 1, think: 40ms}}}
checks: {linearizability: {enabled: true}, no-primary: {allowed_for: 20s}}
faults:
  budget: 3
  may:
    - {between: [1s, 6s], lasts: [100ms, 7s], do: {crash: {node: shard-0-0}}}
    - {between: [1s, 6s], lasts: [100ms, 7s], do: {crash: {node: shard-0-1}}}
    - {between: [1s, 6s], lasts: [100ms, 7s], do: {crash: {node: shard-1-0}}}
    - {between: [1s, 6s], lasts: [100ms, 7s], do: {crash: {node: shard-1-1}}}
    - {between: [1s, 6s], lasts: [100ms, 7s], do: {crash: {node: shard-2-0}}}
    - {between: [1s, 6s], lasts: [100ms, 7s], do: {crash: {node: shard-2-1}}}
phases: {faults_until: 14s, load_until: 24s}
