#!/usr/bin/env python3
"""Shows that `rebound cause` names the delay that a test's known race needs.

Usage: delay_causes.py REBOUND SERVER [--seeds N] [--only PATTERN]

Each test of `races/` passes on Linux, and lacks one wait. Its first N failed seeds are explained.
The answer is wrong if it names a delay that cannot cause that race. The run that `shrink` saves
must fail, and must pass once its delay is removed.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

RACES = Path(__file__).resolve().parent / "races"
MOST_RUNS = 60
SWEPT_SEEDS = "0..300"
LEAST_NAMED = 0.8


class FlakyTest(Protocol):
    @property
    def command(self) -> list[str]: ...


@dataclass(frozen=True)
class Race:
    interpreter: str
    file: str
    name: str
    # For each process that can be at fault: what it has yet to do, or the request that races.
    causes: dict[str, str]

    @property
    def command(self) -> list[str]:
        return [self.interpreter, self.file, self.name]

    def is_caused_by(self, delay: dict[str, Any]) -> bool:
        return any(
            re.fullmatch(process, delay["process"]) and re.search(words, delay["race"] or "")
            for process, words in self.causes.items()
        )


SCRIPT = "bash|sleep|valkey-cli"
ALL_RACES = [
    Race("bash", "races.sh", "stale_read", {".*:7002": "GET k", ".*:7001": "sent .*SET k"}),
    Race("bash", "races.sh", "slow_start", {"valkey-server.*": "listened|^$"}),
    Race("bash", "races.sh", "expiry", {f"{SCRIPT}|.*:7001": "GET k|^$|nil"}),
    Race("bash", "races.sh", "snapshot", {".*:7001/child": ""}),
    Race("python3", "races.py", "subscriber", {"python.*|.*:7001": "SUBSCRIBE news"}),
    Race("python3", "races.py", "timeout", {".*:7001": "INCR visits"}),
    Race("python3", "races.py", "chain", {".*:7003": "GET k", ".*:7002": "sent .*SET k"}),
    Race("tclsh", "races.tcl", "promotion", {".*:7002": "REPLICAOF", ".*:7001": "sent .*SET k"}),
    Race("tclsh", "races.tcl", "failover", {".*:700[12]": "SET k"}),
    Race("tclsh", "races.tcl", "blocked", {"valkey-cli|tclsh.*": "BLPOP jobs"}),
]


def run(rebound: Path, race: FlakyTest, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [str(rebound), *arguments, "--", *race.command]
    return subprocess.run(command, cwd=RACES, capture_output=True, text=True, check=False)


def failed_seeds(rebound: Path, race: FlakyTest, wanted: int) -> list[str]:
    first, last = map(int, SWEPT_SEEDS.split(".."))
    seeds: list[str] = []
    for seed in map(str, range(first, last)):
        if len(seeds) < wanted and run(rebound, race, "run", "--seed", seed).returncode == 1:
            seeds.append(seed)
    return seeds


def is_confirmed(rebound: Path, race: Race, seed: str) -> bool:
    """Returns whether the test fails with only the named delays, and passes without them."""
    with tempfile.TemporaryDirectory() as folder:
        only, without = Path(folder, "only.json"), Path(folder, "without.json")
        run(rebound, race, "shrink", "--seed", seed, "--out", str(only))

        scenario = json.loads(only.read_text())
        choices = scenario["choices"]
        scenario["choices"] = {name: choices[name] for name in choices if "delay" not in name}
        without.write_text(json.dumps(scenario))

        codes = [run(rebound, race, "run", str(file)).returncode for file in (only, without)]
        return codes == [1, 0] and not any("seeded" in name for name in choices)


def judge(rebound: Path, race: Race, seed: str) -> str:
    answer = json.loads(run(rebound, race, "cause", "--seed", seed, "--json").stdout)["delays"]

    if answer["runs"] > MOST_RUNS:
        result = "WRONG"
    elif answer["conclusion"] != "isolated":
        result = "unnamed"
    elif all(map(race.is_caused_by, answer["needed"])) and is_confirmed(rebound, race, seed):
        result = "named"
    else:
        result = "WRONG"

    print(f"{race.name}, seed {seed}: {result}, {answer['conclusion']} in {answer['runs']} runs")
    for delay in answer["needed"]:
        print(f"    {delay['words']}. {delay['race'] or ''}", flush=True)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    os.environ["PATH"] = f"{options.server.resolve().parent}:{os.environ['PATH']}"
    rebound = options.rebound.resolve()

    results: Counter[str] = Counter()
    for race in ALL_RACES:
        if re.search(options.only, race.name):
            seeds = failed_seeds(rebound, race, options.seeds)
            if not seeds:
                print(f"{race.name}: no seed of {SWEPT_SEEDS} fails")
                results["unnamed"] += 1
            results.update(judge(rebound, race, seed) for seed in seeds)

    print(f"{results['named']} of {results.total()} named, {results['WRONG']} wrong")
    sys.exit(int(results["WRONG"] > 0 or results["named"] < max(1, LEAST_NAMED * results.total())))


if __name__ == "__main__":
    main()
