. /scripts/find.sh
if [ "$boss" = "$me" ]; then exec redis-server --replica-announce-ip $me; fi
exec redis-server --replica-announce-ip $me --replicaof $boss 6379
