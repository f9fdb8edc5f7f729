# Up to two partitions or one-way cuts, which can overlap.
name: raft-partitions
cluster: {shards: 3}
config: {cluster-node-timeout: 2s, appendonly: true, appendfsync: always}
server_config: {cluster-protocol: raft}
clients:
  - name: app
    count: 3
    workload: {mix: {get: 2, set: 1, incr: 1}, keys: 30, pace: {closed: {workers: 1, think: 40ms}}}
checks: {linearizability: {enabled: true}, no-primary: {allowed_for: 20s}}
faults:
  budget: 2
  may:
    - {between: [1s, 6s], lasts: [1s, 7s], do: {partition: {groups: [[shard-0-0], [shard-0-1, shard-1-0, shard-1-1, shard-2-0, shard-2-1]]}}}
    - {between: [1s, 6s], lasts: [1s, 7s], do: {partition: {groups: [[shard-1-0], [shard-0-0, shard-0-1, shard-1-1, shard-2-0, shard-2-1]]}}}
    - {between: [1s, 6s], lasts: [1s, 7s], do: {partition: {groups: [[shard-0-0, shard-1-0], [shard-0-1, shard-1-1, shard-2-0, shard-2-1]]}}}
    - {between: [1s, 6s], lasts: [1s, 7s], do: {partition: {groups: [[shard-0-0, shard-0-1], [shard-1-0, shard-1-1, shard-2-0, shard-2-1]]}}}
    - {between: [1s, 6s], lasts: [1s, 7s], do: {partition: {groups: [[shard-0-0, shard-1-1, shard-2-1], [shard-0-1, shard-1-0, shard-2-0]]}}}
    - {between: [1s, 6s], lasts: [1s, 7s], do: {cut: {from: shard-0-0, to: shard-0-1, both_ways: true}}}
    - {between: [1s, 6s], lasts: [1s, 7s], do: {cut: {from: shard-0-0, to: shard-1-0, both_ways: true}}}
phases: {faults_until: 14s, load_until: 24s}
