# A cluster for `FAILOVER moved-name`: the nodes of each shard announce one host name.
name: shard-names
version: "9.1"
cluster: {}
nodes:
  - {name: a, hostname: shard-1}
  - {name: b, hostname: shard-2}
  - {name: c, hostname: shard-3}
  - {name: a2, replica_of: a, hostname: shard-1}
  - {name: b2, replica_of: b, hostname: shard-2}
  - {name: c2, replica_of: c, hostname: shard-3}
names:
  - {name: shard-1, leads_to: a}
  - {name: shard-2, leads_to: b}
  - {name: shard-3, leads_to: c}
clients:
  - {name: app, start: shard-1}
