name: held-seed-1
description: "At 2ms, run FAILOVER on old. When old enters failover-in-progress, stall the connections from old to new for 20ms. It shows bounce by hand-over, redirected by A B A."
source: "Written by rebound shrink from held, seed 1, under 9.1."
version: "9.1"
nodes:
  - {name: old}
  - {name: new, replica_of: old}
config: {save: 3600 1 300 100 60 10000}
clients:
  - {name: app, arrive: 2ms, library: valkey-go-redirect, workload: {commands: 3}}
timeline:
  - {at: 2ms, do: {command: {node: old, run: [FAILOVER]}}}
  - when: {node: old, failover_state: failover-in-progress}
    do: {clog: {from: old, lasts: 20ms, to: new}}
phases: {load_until: 20ms}
choices: {}
expect:
  - {findings: [bounce], verdict: flagged, versions: ["9.1"]}
rule: {hand-over: hold 10ms then redirect}
