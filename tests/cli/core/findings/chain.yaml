# A write to `c` is redirected to `b`, and from there to `a`. It never returns to a node.
name: chain
version: "9.1"
nodes:
  - {name: a}
  - {name: b, replica_of: a}
  - {name: c, replica_of: b}
clients:
  - {name: app, count: 2, library: valkey-go-redirect, start: c, workload: {mix: {set: 1}}}
phases: {load_until: 1s}
