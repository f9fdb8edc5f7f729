# Planned failovers, also back again, while nodes stall and links are slow.
name: raft-manual-failovers
cluster: {shards: 3}
config: {cluster-node-timeout: 2s, appendonly: true, appendfsync: always}
server_config: {cluster-protocol: raft}
clients:
  - name: app
    count: 3
    workload: {mix: {get: 2, set: 1, incr: 1}, keys: 30, pace: {closed: {workers: 1, think: 40ms}}}
checks: {linearizability: {enabled: true}, no-primary: {allowed_for: 20s}}
faults:
  budget: 6
  may:
    - {between: [1s, 2s], do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
    - {between: [1s, 2s], do: {command: {node: shard-1-1, run: [CLUSTER FAILOVER]}}}
    - {between: [2s, 8s], do: {command: {node: shard-0-0, run: [CLUSTER FAILOVER]}}}
    - {between: [6s, 9s], do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
    - {between: [500ms, 3s], lasts: [100ms, 1200ms], do: {pause: {node: shard-0-0}}}
    - {between: [500ms, 3s], lasts: [100ms, 1200ms], do: {pause: {node: shard-0-1}}}
    - {between: [500ms, 3s], lasts: [100ms, 1200ms], do: {pause: {node: shard-2-0}}}
    - {between: [500ms, 3s], lasts: [500ms, 6s], do: {clog: {from: shard-0-1, to: shard-0-0, both_ways: true}}}
    - {between: [500ms, 3s], lasts: [500ms, 6s], do: {clog: {from: shard-1-1, to: shard-0-0, both_ways: true}}}
phases: {faults_until: 14s, load_until: 24s}
