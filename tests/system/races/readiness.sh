#!/usr/bin/env bash
# Tests that poll for the wrong sign of readiness. The argument is the name of one.
set -u

ask() {
    valkey-cli -p "$@" 2> /dev/null
}

await() {
    until [[ $(ask "${@:2}") == *$1* ]]; do sleep 0.1; done
}

expect() {
    [[ $(ask "${@:2}") == "$1" ]] || { echo "FAIL: ${*:3} did not return $1"; exit 1; }
}

start() {
    mkdir "$1"
    valkey-server --dir "$1" --save '' --logfile log --port "$@" &
    await PONG "$1" PING
}

third_node() {
    for port in 22060 22061 22062; do start $port --cluster-enabled yes; done
    expect OK 22060 CLUSTER ADDSLOTSRANGE 0 5460
    expect OK 22061 CLUSTER ADDSLOTSRANGE 5461 10922
    expect OK 22062 CLUSTER ADDSLOTSRANGE 10923 16383
    for port in 22061 22062; do expect OK 22060 CLUSTER MEET 127.0.0.1 $port; done

    # Only the first node is asked, and the key belongs to the third.
    await cluster_state:ok 22060 CLUSTER INFO
    sleep 0.5
    expect OK 22060 -c SET foo bar
}

no_good_replica() {
    start 22050 --repl-diskless-sync-delay 0
    start 22051 --replicaof 127.0.0.1 22050
    await state=online 22050 INFO replication
    printf '%s\n' 'port 22052' 'logfile log' 'sentinel monitor m 127.0.0.1 22050 1' > sentinel.conf
    valkey-server sentinel.conf --sentinel &
    await PONG 22052 PING

    # Sentinel lists the replica before it has connected to it.
    await 22051 22052 SENTINEL REPLICAS m
    expect OK 22052 SENTINEL FAILOVER m
    await master 22051 ROLE
}

cd "$(mktemp -d)" || exit
"$1"
