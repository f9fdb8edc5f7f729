#!/usr/bin/env bash
# Runs the table of known bugs in reports/hazards.md: the row's check must flag each seed
# on the first release, and each seed must be clean on the second. An audit of the scenario must
# call the first release worse.
#
#     tests/system/known_bugs.sh REBOUND SERVER…        the servers of `.ci/servers FOLDER --old`
#
# Exits with 1 if a row fails, and otherwise with 77 if a release is missing.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
rebound=$(realpath "${1:?usage: tests/system/known_bugs.sh REBOUND SERVER…}")
shift
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# The servers by the names in the table, such as "Redis 7.0.4".
declare -A servers
for server; do
    product=Valkey
    [[ $(basename "$server") != redis* ]] || product=Redis
    version=$("$server" --version | sed -n 's/.* v=\([0-9.]*\).*/\1/p')
    servers["$product $version"]=$(realpath -s "$server")
done

rows=0 failed=0 missing=0

expect() { # SCENARIO RELEASE EXIT_CODE [CHECK]
    local seed code report
    if [ -z "${servers[$2]:-}" ]; then
        echo "$1: there is no $2"
        missing=1
        return
    fi
    for seed in 0 1; do
        code=0
        report=$("$rebound" run "scenarios/$1.json" --seed "$seed" --server "${servers[$2]}" \
            --format json) || code=$?
        if [ "$code" = "$3" ] && { [ -z "${4:-}" ] || grep -q "\"check\": \"$4\"" <<< "$report"; }; then
            echo "$1 on $2, seed $seed: ${4:-clean}"
        else
            echo "$1 on $2, seed $seed: FAILED with exit code $code, expected ${4:-a clean run}"
            failed=1
        fi
    done
}

audit() { # SCENARIO RELEASE BASELINE
    local code=0 root=$PWD
    [ -n "${servers[$2]:-}" ] && [ -n "${servers[$3]:-}" ] || return 0
    (cd "$scratch" && "$rebound" audit "$root/scenarios/$1.json" --seeds 1 --fail-fast \
        --server "${servers[$2]}" --baseline "${servers[$3]}" > audit.txt) || code=$?
    if [ "$code" = 1 ]; then
        echo "$1: an audit finds $2 worse than $3"
    else
        cat "$scratch/audit.txt"
        echo "$1: the audit of $2 against $3 FAILED with exit code $code, expected 1"
        failed=1
    fi
}

while IFS='|' read -r -u 3 _ _ scenario before after check _; do
    expect "$scenario" "$before" 1 "$check"
    expect "$scenario" "$after" 0
    audit "$scenario" "$before" "$after"
    rows=$((rows + 1))
done 3< <(grep '^|.*| `bug-' reports/hazards.md | tr -d '`' | sed 's/ *| */|/g')

scenarios=(scenarios/bug-*.json)
if [ "$rows" != "${#scenarios[@]}" ]; then
    echo "The table has $rows rows for ${#scenarios[@]} scenarios."
    exit 1
fi
[ "$failed" = 0 ] || exit 1
[ "$missing" = 0 ] || exit 77
