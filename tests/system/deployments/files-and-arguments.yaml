# The nodes have writable files, but their roles and a setting are arguments.
x-sentinel: &sentinel
  image: redis:7.2
  restart: always
  command: >-
    sh -c 'printf "sentinel resolve-hostnames yes\nsentinel monitor mymaster a 6379 2\nsentinel down-after-milliseconds mymaster 5000\n"
    > /tmp/sentinel.conf && exec redis-sentinel /tmp/sentinel.conf'
services:
  a:
    image: redis:7.2
    restart: always
    command: redis-server /conf/node.conf --appendonly yes --repl-diskless-sync-delay 5
    volumes: [a:/data, ./a:/conf]
  b:
    image: redis:7.2
    restart: always
    command: redis-server /conf/node.conf --appendonly yes --repl-diskless-sync-delay 5 --replicaof a 6379
    volumes: [b:/data, ./b:/conf]
  c:
    image: redis:7.2
    restart: always
    command: redis-server /conf/node.conf --appendonly yes --repl-diskless-sync-delay 5 --replicaof a 6379
    volumes: [c:/data, ./c:/conf]
  s1: *sentinel
  s2: *sentinel
  s3: *sentinel
volumes: {a: {}, b: {}, c: {}}
