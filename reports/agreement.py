#!/usr/bin/env python3
"""Compares the outcomes of the built-in scenarios on real servers and on the model of their patch.

    reports/agreement.py REBOUND SERVER [SCENARIO…]

An outcome is a run's verdict with the check of its main finding. The two sides agree if the first
real outcome is one that the model has, and the model's most frequent outcome is one that the server
has. It prints the scenarios that differ, and the counts.
"""

import json
import re
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

SCENARIOS = Path(__file__).resolve().parent.parent / "scenarios"
# Further seeds run only until the missing outcome appears.
MODEL_SEEDS = 40
REAL_SEEDS = 6
# The seeds that decide the model's most frequent outcome.
TYPICAL_SEEDS = 5


@cache
def outcome(rebound: str, scenario: str, subject: tuple[str, ...], seed: int) -> str | None:
    """Returns `None` if the scenario cannot run there."""
    command = [rebound, "run", scenario, *subject, "--seed", str(seed), "--json", "--no-advice"]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    if run.returncode == 2:
        return None

    report = json.loads(run.stdout)
    main_checks = [finding["check"] for finding in report["findings"][:1]]
    return " ".join([report["verdict"], *main_checks])


def compare(rebound: str, server: str, version: str, scenario: str) -> str:
    """Returns `agrees`, `skipped`, or the outcomes that differ."""
    # Real Sentinels run the servers' binary, whatever the scenario names.
    model: tuple[str, ...] = ("--version", version)
    if "sentinel" in read_scenario(scenario):
        model += ("--set", f"sentinel:version={version}")

    def modelled(seed: int) -> str | None:
        return outcome(rebound, scenario, model, seed)

    def real(seed: int) -> str | None:
        return outcome(rebound, scenario, ("--server", server), seed)

    if modelled(0) is None or real(0) is None:
        return "skipped"

    typical, _ = Counter(map(modelled, range(TYPICAL_SEEDS))).most_common(1)[0]
    if real(0) in map(modelled, range(MODEL_SEEDS)) and typical in map(real, range(REAL_SEEDS)):
        return "agrees"

    of_model = Counter(map(modelled, range(MODEL_SEEDS)))
    of_server = Counter(map(real, range(REAL_SEEDS)))
    return f"model {dict(of_model)}, server {dict(of_server)}"


def read_scenario(name: str) -> dict[str, object]:
    scenario: dict[str, object] = json.loads((SCENARIOS / f"{name}.json").read_text())
    return scenario


def has_one_version(name: str) -> bool:
    """Returns whether no node has a version of its own, at the start or after a restart."""
    scenario = read_scenario(name)
    parts = [scenario.get(field) for field in ("nodes", "timeline", "faults")]
    return '"version"' not in json.dumps(parts)


def main() -> None:
    rebound, server, *named = sys.argv[1:]
    version = re.findall(r"v=(\S+)", subprocess.check_output([server, "--version"], text=True))[0]
    library = sorted(file.stem for file in SCENARIOS.glob("*.json") if file.stem != "regressions")
    scenarios = named or list(filter(has_one_version, library))

    counts = Counter[str]()
    with ThreadPoolExecutor(2) as pool:
        results = pool.map(lambda name: compare(rebound, server, version, name), scenarios)
        for scenario, result in zip(scenarios, results, strict=True):
            kind = result if result in ("agrees", "skipped") else "differs"
            counts[kind] += 1
            if kind == "differs":
                print(f"{scenario}: {result}", flush=True)

    print(f"{version}: {counts['agrees']} agree, {counts['differs']} differ, {counts['skipped']} skipped")
    if counts["skipped"] == len(scenarios):
        sys.exit("no scenario was compared")


if __name__ == "__main__":
    main()
