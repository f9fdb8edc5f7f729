name: drill
description: "The primary valkey-0 crashes, and restarts after 50 s."
source: Written by rebound init --drill crash
version: "9.1"
nodes:
  - {name: valkey-0}
  - {name: valkey-1, replica_of: valkey-0}
  - {name: valkey-2, replica_of: valkey-0}
config: {save: 3600 1 300 100 60 10000}
clients:
  - name: app
    count: 2
    library: valkey-go-sentinel
    workload: {pace: {closed: {think: 10ms, workers: 1}}}
  - name: app-writer
    count: 1
    library:
      command_timeout: 500ms
      dial_timeout: 500ms
      preset: sentinel-aware
      sentinel: {on_switch: 0s}
    workload: {mix: {set: 1}, pace: {closed: {think: 50ms, workers: 1}}}
  - name: app-reader
    count: 1
    library:
      command_timeout: 500ms
      dial_timeout: 500ms
      preset: sentinel-aware
      sentinel: {on_switch: 0s}
    workload: {mix: {get: 1}, pace: {closed: {think: 50ms, workers: 1}}}
sentinel: {count: 3, quorum: 2, service: mymaster, version: "9.1"}
timeline:
  - {at: 10s, do: {crash: {node: valkey-0, restart_after: 50s}}}
phases: {faults_until: 60s, load_until: 92s, settle_within: 40s}
