# Any of the nodes lose power, during or after a manual failover.
name: raft-power-loss
cluster: {shards: 3}
config: {cluster-node-timeout: 2s, appendonly: true, appendfsync: always}
server_config: {cluster-protocol: raft}
clients:
  - name: app
    count: 3
    workload: {mix: {get: 2, set: 1, incr: 1}, keys: 30, pace: {closed: {workers: 1, think: 40ms}}}
checks: {linearizability: {enabled: true}, no-primary: {allowed_for: 20s}}
timeline:
  - {at: 1s, do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
faults:
  budget: 6
  may:
    - {chance: 60%, between: [1s, 3s], lasts: [500ms, 7s], do: {host_down: {node: shard-0-0}}}
    - {chance: 60%, between: [1s, 3s], lasts: [500ms, 7s], do: {host_down: {node: shard-0-1}}}
    - {chance: 60%, between: [1s, 3s], lasts: [500ms, 7s], do: {host_down: {node: shard-1-0}}}
    - {chance: 60%, between: [1s, 3s], lasts: [500ms, 7s], do: {host_down: {node: shard-1-1}}}
    - {chance: 60%, between: [1s, 3s], lasts: [500ms, 7s], do: {host_down: {node: shard-2-0}}}
    - {chance: 60%, between: [1s, 3s], lasts: [500ms, 7s], do: {host_down: {node: shard-2-1}}}
phases: {faults_until: 14s, load_until: 24s}
