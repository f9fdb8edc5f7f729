# A planned failover with 50 clients on a lossy network.
name: failover
# This release can bounce clients, and 8.0.1 has the fix. `rebound versions` lists the others.
version: 8.0.0-rc1
nodes:
  - name: old
  - name: new
    replica_of: old
network: {latency: 1ms, loss: 2%}
# `rebound libraries` lists the client libraries.
clients:
  - {name: web, count: 50, library: valkey-go}
timeline:
  - at: 2s
    do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}
