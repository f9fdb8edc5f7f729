# The Raft leader is cut off until just after its replica has taken over.
name: raft-rejoined-primary
cluster: {shards: 3}
config: {cluster-node-timeout: 2s}
server_config: {cluster-protocol: raft}
clients:
  - name: app
    count: 2
    workload: {mix: {incr: 1}, keys: 30, pace: {closed: {workers: 1, think: 40ms}}}
timeline:
  - at: 1500ms
    do: {partition: {groups: [[shard-0-0], [shard-0-1, shard-1-0, shard-1-1, shard-2-0, shard-2-1]], lasts: 2350ms}}
phases: {faults_until: 4s, load_until: 7s}
