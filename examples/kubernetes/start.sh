#!/bin/sh
# Asks the Sentinels for the primary, writes a configuration and executes the server.
#
#     rebound run examples/kubernetes/restart.json --server valkey-server \
#         --start-script examples/kubernetes/start.sh
set -eu

# Prints the primary as HOST:PORT, or fails if no Sentinel answers.
ask_sentinels() {
    for sentinel in $(echo "$REBOUND_SENTINELS" | tr , ' '); do
        reply=$(timeout 1 valkey-cli -e -h "${sentinel%:*}" -p "${sentinel#*:}" \
            SENTINEL GET-MASTER-ADDR-BY-NAME "$REBOUND_SERVICE") || continue
        echo "$reply" | paste -sd :
        return
    done
    return 1
}

# The fallback lets the first pod start. It also makes that pod a second primary if it restarts
# while it is cut off from the Sentinels.
primary=$(ask_sentinels) || primary=$REBOUND_INITIAL_PRIMARY
echo "the primary is $primary"

echo "replica-announce-ip $REBOUND_HOST" > /tmp/valkey.conf
if [ "$primary" != "$REBOUND_HOST:$REBOUND_PORT" ]; then
    echo "replicaof ${primary%:*} ${primary#*:}" >> /tmp/valkey.conf
fi
exec valkey-server /tmp/valkey.conf
