#!/usr/bin/env python3
"""Requires that `drill` gives each sound deployment the same exit code with 1, 6 and 60 seeds."""

import argparse
import json
import random
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1]))

from decided import has_decided_each

SEEDS = (1, 6, 60)
DRILL = "drill --clients 1 --jobs 1 --no-advice --no-variations --placement separate-hosts --json"


def sound_files(number: int) -> tuple[list[str], str]:
    """Returns the texts of a deployment's files, and its client library."""
    choices = random.Random(number)
    library = choices.choice(["go-redis", "jedis", "redis-py"])
    if number % 3 == 2:
        timeout = choices.choice([3000, 5000])
        return [f"appendonly yes\ncluster-enabled yes\ncluster-node-timeout {timeout}\n"], library

    server = f"appendonly yes\nmin-replicas-to-write 1\nmin-replicas-max-lag {choices.randint(3, 5)}\n"
    sentinel = (
        "sentinel monitor shop 10.0.0.1 6379 2\n"
        f"sentinel down-after-milliseconds shop {choices.choice([3000, 5000, 10000])}\n"
        f"sentinel failover-timeout shop {choices.choice([10000, 30000, 60000, 180000])}\n"
    )
    return [server, sentinel], library


def exit_codes(number: int, rebound: Path) -> list[int]:
    texts, library = sound_files(number)
    with tempfile.TemporaryDirectory() as folder:
        names = [f"{index}.conf" for index in range(len(texts))]
        for name, text in zip(names, texts, strict=True):
            Path(folder, name).write_text(text)

        codes = []
        for seeds in SEEDS:
            command = [str(rebound), *DRILL.split(), f"--client={library}", f"--seeds={seeds}", *names]
            ended = subprocess.run(command, cwd=folder, env={"PATH": folder}, capture_output=True, check=False)
            rows = json.loads(ended.stdout)["drills"]
            open_rows = [row["drill"] for row in rows if row["result"] in ("failed", "inconclusive")]
            print(f"case {number}, {seeds} seeds: exit code {ended.returncode}", *open_rows, flush=True)
            codes.append(ended.returncode)
    return codes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--cases", type=int, default=20)
    parser.add_argument("--jobs", type=int, default=2)
    options = parser.parse_args()

    numbers = range(options.first, options.first + options.cases)
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda number: exit_codes(number, options.rebound.resolve()), numbers))

    stable = [codes[0] for codes in results if len(set(codes)) == 1]
    print(f"{len(stable)} of {len(results)} deployments have one exit code.")
    has_passed = has_decided_each(["0"], map(str, stable))
    sys.exit(0 if has_passed and len(stable) == len(results) else 1)


if __name__ == "__main__":
    main()
