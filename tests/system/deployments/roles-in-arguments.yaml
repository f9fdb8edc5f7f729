# The roles are arguments, and the nodes have no file.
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
    command: redis-server --appendonly yes
    volumes: [a:/data]
  b:
    image: redis:7.2
    restart: always
    command: redis-server --appendonly yes --replicaof a 6379
    volumes: [b:/data]
  c:
    image: redis:7.2
    restart: always
    command: redis-server --appendonly yes --replicaof a 6379
    volumes: [c:/data]
  s1: *sentinel
  s2: *sentinel
  s3: *sentinel
volumes: {a: {}, b: {}, c: {}}
