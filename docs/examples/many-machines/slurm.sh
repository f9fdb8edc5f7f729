#!/usr/bin/env bash
# A sweep as a job array of Slurm: each task runs one shard.
#
#     mkdir -p parts && sbatch --wait docs/examples/many-machines/slurm.sh
#     rebound merge parts
#
# Tasks that are lost as a whole are submitted again, alone: sbatch --array=17,503 …
#SBATCH --job-name=rebound
#SBATCH --array=0-99
#SBATCH --cpus-per-task=1
#SBATCH --output=parts/%a.log

set -u
SCENARIO=${SCENARIO:-scenarios/handover-slow.json}
SEEDS=${SEEDS:-0..1000000}
SHARDS=${SHARDS:-100}

# A shard that was killed or stopped goes on from its file. Another code says the same again.
for _ in 1 2 3; do
    rebound sweep "$SCENARIO" --seeds "$SEEDS" --shard "auto/$SHARDS" --jobs 1 \
        --resume "parts/$SLURM_ARRAY_TASK_ID.json" --exit-zero-on-findings --quiet
    code=$?
    [ "$code" -eq 3 ] || [ "$code" -gt 128 ] || break
done
exit "$code"
