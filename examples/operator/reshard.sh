#!/bin/sh
# Moves 200 slots from the first node of a cluster to the second, and then checks the cluster.
set -eu

first=$(echo "$REBOUND_NODES" | cut -d, -f1)
second=$(echo "$REBOUND_NODES" | cut -d, -f2)

node_id() {
    valkey-cli -h "${1%:*}" -p "${1#*:}" cluster myid
}

valkey-cli --cluster reshard "$first" --cluster-slots 200 --cluster-yes \
    --cluster-from "$(node_id "$first")" --cluster-to "$(node_id "$second")"
sleep 2
valkey-cli --cluster check "$first"
