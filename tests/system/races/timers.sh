#!/usr/bin/env bash
# Tests that sleep where they should wait for a server's timer. The argument is the name of one.
set -u

start() {
    mkdir "$1"
    valkey-server --dir "$1" --save '' --port "$@" > /dev/null &
    await PONG "$1" PING
}

start_sentinel() {
    printf '%s\n' "port $1" "sentinel monitor shop 127.0.0.1 7001 $2" > "$1.conf"
    valkey-server "$1.conf" --sentinel > /dev/null &
    await PONG "$1" PING
}

ask() {
    valkey-cli -p "$@" 2> /dev/null
}

await() {
    until [[ $(ask "${@:2}") == *$1* ]]; do sleep 0.2; done
}

expect() {
    [[ $(ask "${@:2}") == *$1* ]] || { echo "FAIL: $3 did not return $1"; exit 1; }
}

quorum() {
    start 7001
    start_sentinel 7002 2
    start_sentinel 7003 2

    sleep 1.89
    expect OK 7002 SENTINEL CKQUORUM shop
}

first_sync() {
    start 7001 --repl-diskless-sync-delay 1
    ask 7001 SET stock 5 > /dev/null
    start 7002 --replicaof 127.0.0.1 7001

    sleep 0.86
    expect 5 7002 GET stock
}

silent_replica() {
    start 7001 --repl-diskless-sync-delay 0 --repl-timeout 2
    start 7002 --replicaof 127.0.0.1 7001
    await state=online 7001 INFO replication
    kill -STOP $!

    sleep 2.66
    expect connected_slaves:0 7001 INFO replication
}

unknown_primary() {
    start 7001 --cluster-enabled yes
    start 7002 --cluster-enabled yes
    local id
    id=$(ask 7001 CLUSTER MYID)
    ask 7001 CLUSTER MEET 127.0.0.1 7002 > /dev/null

    sleep 0.18
    expect OK 7002 CLUSTER REPLICATE "$id"
}

cd "$(mktemp -d)" || exit
"$1"
