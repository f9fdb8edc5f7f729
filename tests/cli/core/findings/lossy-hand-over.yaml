name: lossy-hand-over
version: 8.0.0-rc1
nodes: [{name: p}, {name: r1, replica_of: p}, {name: r2, replica_of: p}]
network: {latency: 2ms, loss: 3%}
clients:
  - {name: api, count: 12, library: valkey-java-redirect}
  - {name: jobs, count: 4, library: valkey-go-redirect}
timeline:
  - {at: 3s, do: {command: {node: p, run: [FAILOVER TO r1 6379 TIMEOUT 5000]}}}
phases: {faults_until: 5s, load_until: 8s}
