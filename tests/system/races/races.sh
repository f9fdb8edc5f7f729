#!/usr/bin/env bash
# Tests with one missing wait each. The argument is the name of one.
set -u

start() {
    valkey-server --save '' --repl-diskless-sync-delay 0 --port "$@" > /dev/null &
}

ask() {
    valkey-cli -p "$@" 2> /dev/null
}

await() {
    until [ "$(ask "${@:2}")" = "$1" ]; do sleep 0.1; done
}

expect() {
    [ "$(ask "${@:2}")" = "$1" ] || { echo "FAIL: $3 did not return $1"; exit 1; }
}

stale_read() {
    start 7001
    start 7002 --replicaof 127.0.0.1 7001
    await OK 7001 SET warm 1
    await 1 7002 GET warm

    # A new connection would take so long that the replica always has the write.
    local reply
    exec 3<> /dev/tcp/127.0.0.1/7001 4<> /dev/tcp/127.0.0.1/7002
    echo PING >&4 && read -r reply <&4
    echo SET k v >&3 && read -r reply <&3
    echo GET k >&4 && read -r reply <&4
    [[ $reply != '$-1'* ]] || { echo "FAIL: the replica lacks the write"; exit 1; }
}

slow_start() {
    start 7001
    sleep 0.15
    expect PONG 7001 PING
}

expiry() {
    start 7001
    await PONG 7001 PING

    ask 7001 SET k v PX 30 > /dev/null
    expect v 7001 GET k
}

snapshot() {
    start 7001
    await PONG 7001 PING

    ask 7001 BGSAVE > /dev/null
    sleep 0.02
    [ -s dump.rdb ] || { echo "FAIL: there is no snapshot"; exit 1; }
}

"$1"
