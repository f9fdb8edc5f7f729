# Slots move key by key, while their source or target fails over or a primary crashes.
name: raft-reshardings
cluster: {shards: 3}
config: {cluster-node-timeout: 2s, appendonly: true, appendfsync: always}
server_config: {cluster-protocol: raft}
clients:
  - name: app
    count: 3
    workload: {mix: {get: 2, set: 1, incr: 1}, keys: 30, pace: {closed: {workers: 1, think: 40ms}}}
checks: {linearizability: {enabled: true}, no-primary: {allowed_for: 20s}}
timeline:
  - {at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["115", "247", "511", "1165", "1281", "1413", "1584", "1716", "4178", "4310", "4574", "5292", "5408"], delay: 20ms}}}
faults:
  budget: 2
  may:
    - {between: [1100ms, 3s], do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
    - {between: [1100ms, 3s], do: {command: {node: shard-1-1, run: [CLUSTER FAILOVER]}}}
    - {between: [1100ms, 3s], lasts: [100ms, 5s], do: {crash: {node: shard-0-0}}}
    - {between: [1100ms, 3s], lasts: [100ms, 5s], do: {crash: {node: shard-1-0}}}
    - {between: [1100ms, 3s], lasts: [100ms, 5s], do: {crash: {node: shard-2-0}}}
phases: {faults_until: 8s, load_until: 18s}
