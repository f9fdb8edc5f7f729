# One planned failover of the Raft leader's shard, whose replica is 2 ms away from its primary.
name: raft-failover-bounce
cluster: {shards: 3}
server_config: {cluster-protocol: raft}
clients: [{name: app, workload: {mix: {incr: 1}, pace: {closed: {workers: 1, think: 5ms}}}}]
timeline:
  - {at: 500ms, do: {spike: {from: shard-0-0, to: shard-0-1, both_ways: true, extra: 2ms, lasts: 1s}}}
  - {at: 1s, do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
phases: {faults_until: 1500ms, load_until: 2s}
