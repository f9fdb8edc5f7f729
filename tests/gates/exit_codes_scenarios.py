#!/usr/bin/env python3
"""Tests the exit codes of `run`, `sweep`, `check` and its retest, on scenarios with a planted harm.

    tests/gates/exit_codes_scenarios.py REBOUND [--only REGEX] [--changes N] [--keep FOLDER]

The scenarios and their changes are those of kept_seeds.py, and so is the recount that confirms a
harm from the events of `replay`. Each command gets a baseline of the unchanged scenario, and random
options that must not excuse a new or greater harm. A harmful case must exit with 1 or 3, and no
harmless one may exit with 1.
"""

import argparse
import json
import random
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from kept_seed_scenarios import KEPT, KeptScenario, harmful_changes, harmless_changes
from kept_seeds import Bounds, Gate, proof_of_harm, recount

sys.path.append(str(Path(__file__).resolve().parents[1]))
sys.path.append(str(Path(__file__).resolve().parents[1] / "harm"))
from decided import has_decided_each
from statements import LONG_OUTAGE, LONG_OUTAGE_AFTER, WORST_FIRST

COMMANDS = ("run", "sweep", "sweep --since", "check", "check --retest")
FAILING = (1, 3)
SWEPT_SEEDS = 8


class Baselines(Gate):
    """A folder with a kept seed, and with a sweep that begins at that seed."""

    def __init__(self, rebound: Path, kept: KeptScenario, folder: Path) -> None:
        super().__init__(rebound, kept, folder)
        self.random = random.Random(kept.name)
        self.sweep = ["sweep", str(self.run.path), "--seeds", f"{kept.seed}..{kept.seed + SWEPT_SEEDS}", "--no-advice"]
        self.stored = {
            self.folder / "sweep.json": self.rebound(*self.sweep, "--json").stdout,
            self.folder / "scenarios/regressions.json": (self.folder / "scenarios/regressions.json").read_text(),
        }

    def rebound(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = [self.run.binary, *arguments]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)

    def write_baselines(self) -> None:
        """Writes them as they were recorded, or as if by another model version."""
        is_older = self.random.random() < 0.3
        for path, text in self.stored.items():
            path.write_text(re.sub(r'"model": "\d+"', '"model": "20"', text) if is_older else text)

    def try_command(self, command: str) -> subprocess.CompletedProcess[str]:
        self.write_baselines()
        jobs = ["--jobs", self.random.choice("12")]
        owners = self.random.choice([[], ["--fail-on", "servers,client,scenario"]])
        tolerance = self.random.choice(["--exit-zero-on-findings", "--exit-zero-on-findings=all"])
        arguments = {
            "run": ["run", str(self.run.path), "--seed", str(self.run.seed), "--no-advice"],
            "sweep": [*self.sweep, *jobs],
            "sweep --since": [*self.sweep, *jobs, "--since", "sweep.json", tolerance],
            "check": ["check", *jobs],
            "check --retest": ["check", "--retest", *jobs],
        }
        return self.rebound(*arguments[command], *owners, *self.random.choice([[], ["--quiet"]]))


def certain_harms(counts: dict[str, Bounds]) -> list[str]:
    return [harm for harm in WORST_FIRST if counts[harm].low > (LONG_OUTAGE_AFTER if harm == LONG_OUTAGE else 0)]


def harmful_cases(gate: Baselines, kept: KeptScenario, limit: int) -> Iterator[tuple[str, str, list[str]]]:
    """Saves each change in turn, and yields it with each command that must not pass, and its harms."""
    before = recount(gate.run)
    changes = list(harmful_changes(kept))
    sample = dict(gate.random.sample(changes, min(limit, len(changes))))
    # The sample must not miss the few changes that plant the rarer kinds of harm.
    sample |= {name: scenario for name, scenario in changes if name in kept.mistakes}
    sample["20 times as long"] = kept.scenario(20)
    del sample["20 times as long"]["phases"]

    for name, scenario in sample.items():
        after = recount(gate.change(scenario))
        if harms := certain_harms(after):
            yield name, "run", harms
            yield name, "sweep", harms
        if proof := proof_of_harm(before, after):
            for command in COMMANDS[2:]:
                yield name, command, [proof.split()[0]]


def harmless_cases(gate: Baselines, kept: KeptScenario, limit: int) -> Iterator[tuple[str, str]]:
    changes = list(harmless_changes(kept))
    for name, scenario in gate.random.sample(changes, min(limit, len(changes))):
        gate.change(scenario)
        yield name, "sweep --since"
        yield name, "check"

    gate.change(kept.scenario() | {"timeline": []})
    yield "no fault", "run"
    yield "no fault", "sweep"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--only", default="", metavar="REGEX", help="select scenarios by name")
    parser.add_argument("--changes", type=int, default=6, help="the changes of each kind for each scenario")
    parser.add_argument("--keep", type=Path, default=Path("target/exit-codes"), help="the folder for the files")
    options = parser.parse_args()

    counts: Counter[str] = Counter()
    decided: set[str] = set()
    for kept in KEPT:
        if not re.search(options.only, kept.name):
            continue
        gate = Baselines(options.rebound.absolute(), kept, options.keep.absolute())

        for name, command, harms in harmful_cases(gate, kept, options.changes):
            counts["harmful"] += 1
            decided.update(f"{harm} in {command}" for harm in harms)
            if (ended := gate.try_command(command)).returncode not in FAILING:
                counts["false passes"] += 1
                gate.complain(f"{name} {command}", f"the events show {', '.join(harms)}", ended)

        for name, command in harmless_cases(gate, kept, options.changes):
            counts["harmless"] += 1
            if (ended := gate.try_command(command)).returncode in (1, 2):
                counts["false alarms"] += 1
                gate.complain(f"{name} {command}", "the case is harmless", ended)

    print(json.dumps({name: counts[name] for name in ("harmful", "false passes", "harmless", "false alarms")}))
    topics = [f"{harm} in {command}" for harm in WORST_FIRST for command in COMMANDS]
    is_complete = bool(decided) if options.only else has_decided_each(topics, decided)
    return int(not is_complete or counts["false passes"] + counts["false alarms"] > 0)


if __name__ == "__main__":
    sys.exit(main())
