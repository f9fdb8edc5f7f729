#!/usr/bin/env bash
# Checks that a seed reproduces a program of each supported runtime through a failover.
#
#     tests/system/runtimes/run.sh REBOUND SERVER [PAIRS]        by default 50 pairs of runs for each runtime
#
# Two sweeps of the same seeds run at once, from different folders, with different environments and
# with more jobs than two cores have room for. One is under a seccomp filter like Docker's. Their
# digests, which cover every trace hash, must be equal. It installs examples/clients, unless
# REBOUND_EXAMPLES names an installed copy. Exits with 1 if a runtime fails, and otherwise with 77 if
# one is absent.
set -euo pipefail

rebound=$(realpath "${1:?usage: tests/system/runtimes/run.sh REBOUND SERVER [PAIRS]}")
server=$(realpath "${2:?usage: tests/system/runtimes/run.sh REBOUND SERVER [PAIRS]}")
pairs=${3:-50}
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
examples=${REBOUND_EXAMPLES:-$PWD/examples/clients}
PATH=$PATH:${server%/*}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
first=$scratch/first second="$scratch/a deeper/and longer name"
failed=0 absent=0

if [ -z "${REBOUND_EXAMPLES:-}" ]; then
    .ci/need /usr/include/hiredis/hiredis.h libhiredis-dev || exit 77
    # The installer exits with 3 if it cannot get a library.
    examples/clients/install || exit $(($? == 3 ? 77 : $?))
fi
cp -r tests/system/runtimes "$first"
if .ci/need javac default-jdk-headless; then
    javac "$first/Client.java"
fi
mkdir "${second%/*}"
cp -r "$first" "$second"
cc tests/system/runtimes/confine.c -o "$scratch/confine"

# Prints the digest of a sweep in which the program was served and did not fail.
digest() { # FOLDER JOBS COMMAND…
    local launch=("$rebound")
    [ "$1" = "$first" ] || launch=("$scratch/confine" docker "$rebound")
    cd "$1"
    # Findings of other checks do not matter here, and an error leaves no JSON.
    { "${launch[@]}" sweep failover.json --server "$server" --seeds "0..$pairs" --jobs "$2" \
        --format json -- "${@:3}" || true; } | python3 -c '
import json, sys
sweep = json.load(sys.stdin)
assert sweep["commands"]["served"] > 0 and "program-failed" not in json.dumps(sweep), sweep
print(sweep["digest"])'
}

check() { # RUNTIME COMMAND…
    local code=0
    if ! command -v "$2" > /dev/null; then
        echo "!! $1: $2 is absent"
        absent=1
        return
    fi
    digest "$first" 1 "${@:2}" > "$scratch/one" &
    (TZ=Asia/Tokyo UNRELATED=$RANDOM TMPDIR=$scratch digest "$second" 2 "${@:2}") \
        > "$scratch/other" || code=$?
    if wait $! && [ "$code" -eq 0 ] && cmp "$scratch/one" "$scratch/other"; then
        echo "$1: $pairs pairs of runs are equal"
    else
        echo "$1: FAILED"
        failed=1
    fi
}

check "Python with threads" "$examples/target/python/bin/python" threads.py
check "Python with asyncio" "$examples/target/python/bin/python" "$examples/python/redis_py_asyncio.py"
check Node node "$examples/node/ioredis.mjs"
check Go "$examples/target/go-redis"
check Java java Client
check "Rust with tokio" "$examples/target/debug/fred"
# A Sentinel disconnects the clients of the node that it promotes.
check valkey-cli sh -c 'until valkey-cli -p 6380 -r 25 -i 0.1 INCR counter; do :; done'
check Bash bash client.sh

[ "$failed" -eq 0 ] || exit 1
[ "$absent" -eq 0 ] || exit 77
