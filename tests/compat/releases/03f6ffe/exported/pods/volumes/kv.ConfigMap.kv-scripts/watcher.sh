. /scripts/find.sh
cat > /tmp/sentinel.conf <<END
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip $me
sentinel monitor mymaster $boss 6379 2
sentinel down-after-milliseconds mymaster 5000
END
exec redis-server /tmp/sentinel.conf --sentinel
