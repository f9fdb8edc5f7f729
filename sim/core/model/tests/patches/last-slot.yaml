# A primary with a key loses its only slot, and may not become a replica.
name: last-slot
cluster: {}
config: {cluster-node-timeout: 2s, cluster-allow-replica-migration: false}
nodes: [{name: a, slots: ["13907"]}, {name: b, slots: ["0-13906", "13908-16383"]}]
timeline:
  - {at: 1s, do: {command: {node: a, run: [SET 0 1]}}}
  - {at: 2s, do: {command: {node: b, run: [CLUSTER SETSLOT 13907 NODE b, CLUSTER BUMPEPOCH]}}}
  - {at: 5s, do: {command: {node: a, run: [DBSIZE]}}}
phases: {faults_until: 5500ms, load_until: 6s}
