#!/bin/sh
# Moves the primary role to a replica before the server gets SIGTERM. Needs Valkey 9.0.
#
#     rebound run examples/kubernetes/restart.json --server valkey-server \
#         --start-script examples/kubernetes/start.sh --pre-stop-script examples/kubernetes/pre-stop.sh
set -eu

is_primary() {
    [ "$(valkey-cli -p "$REBOUND_PORT" ROLE | head -n 1)" = master ]
}

sentinel() {
    valkey-cli -e -p 26379 SENTINEL "$@"
}

is_primary || exit 0
sentinel FAILOVER "$REBOUND_SERVICE" COORDINATED
while [ "$(sentinel GET-MASTER-ADDR-BY-NAME "$REBOUND_SERVICE" | head -n 1)" = "$REBOUND_HOST" ]; do
    sleep 0.5
done
echo "another node is the primary now"
