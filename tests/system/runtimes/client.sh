#!/usr/bin/env bash
# Asks a Sentinel for the primary before each write, with pipes, subshells and a timer.
sentinel=${REBOUND_SENTINELS%%,*}
for _ in {1..10}; do
    read -r host port < <(valkey-cli -u "redis://$sentinel" \
        SENTINEL GET-MASTER-ADDR-BY-NAME "$REBOUND_SERVICE" | xargs)
    timeout 1 valkey-cli -h "$host" -p "$port" SET "key:$RANDOM" "$(date +%s%N)" &
    sleep 0.3
done
wait
