#!/usr/bin/env bash
# Runs the table of fixed bugs in examples/clients/README.md on a real server. The row's cause must
# flag each seed with the library's first release, and each seed must be clean with the second.
#
#     tests/system/client_bugs.sh REBOUND SERVER
#
# Exits with 1 if a row fails, and with 77 if a release cannot be installed.
set -euo pipefail

usage="usage: tests/system/client_bugs.sh REBOUND SERVER"
rebound=$(realpath "${1:?$usage}")
server=$(realpath -s "${2:?$usage}")
cd "$(dirname "${BASH_SOURCE[0]}")/../../examples/clients"
# A version manager's wrapper would run in the simulation too.
python=$(python3 -c 'import sys; print(sys.executable)')
rows=0 failed=0

install_release() { # PROGRAM RELEASE FOLDER
    case $1 in
    *.py) "$python" -m pip install --quiet --disable-pip-version-check --upgrade --target "$3" "$2" ;;
    # BullMQ leaves the choice of a driver to the application.
    */bullmq-*) npm install --silent --ignore-scripts --prefix "$3" "$2" ioredis@5.11.1 ;;
    *) npm install --silent --ignore-scripts --prefix "$3" "$2" ;;
    esac
}

expect() { # PROGRAM SCENARIO RELEASE EXIT_CODE [CAUSE]
    local seed code report runtime=node folder=$PWD/target/releases/$3
    [[ $1 != *.py ]] || runtime=$python
    install_release "$1" "$3" "$folder" || { echo "!! $3 could not be installed"; exit 77; }
    for seed in 0 1 2; do
        code=0
        report=$(NODE_PATH=$folder/node_modules PYTHONPATH=$folder "$rebound" run "scenarios/$2.json" \
            --server "$server" --seed "$seed" --format json -- "$runtime" "$1") || code=$?
        if [[ $code == "$4" && $report == *"${5:+\"$5\"}"* ]]; then
            echo "$3, seed $seed: ${5:-clean}"
        else
            echo "$3, seed $seed: expected ${5:-a clean run}, but got exit code $code: $report"
            failed=1
        fi
    done
}

while IFS='|' read -r -u 3 _ _ _ program scenario before after cause _; do
    rows=$((rows + 1))
    expect "$program" "$scenario" "$before" 1 "$cause"
    expect "$program" "$scenario" "$after" 0
done 3< <(grep '^|.*| .bugs/' README.md | tr -d '` ')
[ "$rows" -gt 0 ] || { echo "examples/clients/README.md has no table of fixed bugs"; exit 1; }
exit "$failed"
