name: missed-setslot
description: A third node misses the news that a slot has moved.
version: "9.1"
cluster: {}
nodes: [{name: a}, {name: b}, {name: c}]
clients: [{name: app, count: 20, start: a, arrive: {from: 1100ms, to: 1400ms}, library: valkey-cli-cluster, workload: {keys: 1, mix: {get: 1}, commands: 1}}]
timeline:
  - {at: 900ms, do: {clog: {from: bus, to: a@bus, lasts: 2s}}}
  - {at: 1s, do: {command: {node: b, run: [CLUSTER SETSLOT 13907 NODE b]}}}
  - {at: 1s, do: {command: {node: c, run: [CLUSTER SETSLOT 13907 NODE b]}}}
phases: {faults_until: 5s, load_until: 8s}
