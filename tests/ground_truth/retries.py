#!/usr/bin/env python3
"""Runs the plain `rebound test` on programs with a mistake in retrying a write, and on their corrections.

The truth is each program's assertion on its own data. A mistake counts as found only if that
assertion has failed a row, and a correction must give exit code 0.
"""

import argparse
import json
import random
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compare import parse_cases

MISTAKES = [
    "new-id", "increments", "pushes-again", "reads-again", "assumes-success",
    "assumes-failure", "marks-first", "marks-last", "repeats-both", "undoes",
]
MODES = ["dns", "dns", "sentinel", "cluster"]
OTHER_WORK = ["read", "cart", "audit", "visit"]
MIN_FOUND = 0.95


def command_of(number: int, variant: str) -> list[str]:
    """Returns the arguments of `rebound test` for one case."""
    choices = random.Random(number)
    mode = choices.choice(MODES)
    period = choices.choice(["0.2", "0.5", "1"])
    library = choices.choice(["resends", "fails"])
    work = ["order", *choices.sample(OTHER_WORK, choices.randrange(4))]
    choices.shuffle(work)

    program = ["retries_client.py", MISTAKES[number % len(MISTAKES)], variant, period, library, *work]
    return [f"--mode={mode}", "--", "python3", "-S", *program]


def is_judged_rightly(rebound: Path, servers: str, number: int, variant: str) -> bool:
    command = ["test", "--json", "--jobs=1", servers, *command_of(number, variant)]
    with tempfile.TemporaryDirectory() as folder:
        for name in ("retries_client.py", "wire.py"):
            shutil.copy(Path(__file__).with_name(name), folder)
        ended = subprocess.run([rebound, *command], cwd=folder, capture_output=True, text=True, check=False)

    rows = json.loads(ended.stdout)["programs"][0]["failovers"] if ended.stdout else []
    if variant == "right":
        is_right = ended.returncode == 0
    else:
        checks = [failure["check"] for row in rows for failure in row["failures"]]
        is_right = ended.returncode == 1 and "program-failed" in checks

    if not is_right:
        open_rows = [f"{row['failover']}: {row['result']}" for row in rows if row["verdict"] != "clean"]
        print(f"case {number}: exit code {ended.returncode} {open_rows}: rebound {shlex.join(command)}", flush=True)
    return is_right


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--cases", type=parse_cases, default="0..100")
    parser.add_argument("--server", type=Path)
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    rebound = options.rebound.resolve()
    servers = f"--server={options.server.resolve()}" if options.server else "--version=9.1"

    def count_right(variant: str) -> int:
        with ThreadPoolExecutor(options.jobs) as pool:
            return sum(pool.map(lambda number: is_judged_rightly(rebound, servers, number, variant), options.cases))

    total = len(options.cases)
    found = count_right("wrong")
    print(f"{found} of {total} mistakes were found", flush=True)
    passed = count_right("right")
    print(f"{passed} of {total} corrections passed")
    sys.exit(0 if found >= MIN_FOUND * total and passed == total else 1)


if __name__ == "__main__":
    main()
