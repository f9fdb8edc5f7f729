# Servers whose data directory is in memory.
x-sentinel: &sentinel
  image: valkey/valkey:9.1
  restart: always
  command: >-
    sh -c 'printf "sentinel resolve-hostnames yes\nsentinel monitor mymaster a 6379 2\nsentinel down-after-milliseconds mymaster 5000\n"
    > /tmp/sentinel.conf && exec valkey-sentinel /tmp/sentinel.conf'
services:
  a:
    image: valkey/valkey:9.1
    restart: always
    command: valkey-server
    tmpfs: [/data]
  b:
    image: valkey/valkey:9.1
    restart: always
    command: valkey-server --replicaof a 6379
    tmpfs: [/data]
  c:
    image: valkey/valkey:9.1
    restart: always
    command: valkey-server --replicaof a 6379
    tmpfs: [/data]
  s1: *sentinel
  s2: *sentinel
  s3: *sentinel
