me=$HOSTNAME.kv-peers.default.svc.cluster.local
boss=
for i in 0 1 2; do
  [ -n "$boss" ] || boss=$(redis-cli -h kv-$i.kv-peers.default.svc.cluster.local -p 26379 sentinel get-master-addr-by-name mymaster 2>/dev/null | head -n 1)
done
[ -n "$boss" ] || boss=$me
