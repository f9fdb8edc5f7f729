#!/usr/bin/env bash
# A sweep by GNU parallel: each job runs one shard, here or on other machines.
#
#     docs/examples/many-machines/parallel.sh
#     SSHLOGIN=host1,host2 docs/examples/many-machines/parallel.sh
#
# Other machines need rebound on their PATH, and rsync. They get a copy of the scenario's file, which
# must be below the current folder, and work in ~/rebound-shards. List this machine by its name,
# not as ":", for which parallel copies nothing.
#
# Run it again after an interruption: what has failed or is missing is run, and nothing else.
set -eu
SCENARIO=${SCENARIO:-scenarios/handover-slow.json}
SEEDS=${SEEDS:-0..1000000}
SHARDS=${SHARDS:-100}

mkdir -p parts
remote=()
if [ -n "${SSHLOGIN:-}" ]; then
    remote=(--sshlogin "$SSHLOGIN" --workdir rebound-shards
        --basefile "$SCENARIO" --return 'parts/{}.json')
fi
shard="mkdir -p parts && rebound sweep $(printf %q "$SCENARIO") --seeds $SEEDS --shard {}/$SHARDS"
shard+=" --jobs 1 --resume parts/{}.json --exit-zero-on-findings --quiet"

for _ in 1 2 3; do
    # The first time nothing has failed yet, and all are run.
    if parallel --will-cite --joblog parts/log --resume-failed ${remote[@]+"${remote[@]}"} \
        "$shard" ::: $(seq "$SHARDS"); then
        break
    fi
done
rebound merge parts "$@"
