#!/usr/bin/env python3
"""Shows that a team can gate on the default `rebound test` with each library.

Usage: gates.py REBOUND SERVER [--only PATTERN]

Each driver runs with TLS and a password in each of its modes, once with the library's defaults and
once with its recipe. Every test must end with a report. With the recipe, no row may be undecided,
and its own baseline must give exit code 0. The report must mark each option of a program whose
source has the recipe.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass, replace
from pathlib import Path

from deployments import PASSWORDS, Json
from drivers import driver_of
from matrix import SCORECARD, Cell, read_libraries

UNDECIDED = ("inconclusive", "not-tested")


@dataclass(frozen=True)
class Gate:
    """One command line. Its checkpoint lets it run again without executing the program."""

    command: list[str]
    program: list[str]
    checkpoint: Path

    def run(self, *options: str) -> subprocess.CompletedProcess[str]:
        command = [*self.command, *options, "--", *self.program]
        return subprocess.run(command, cwd=SCORECARD, capture_output=True, text=True, check=False)


def gate_of(cell: Cell, rebound: Path, server: Path, folder: Path) -> Gate:
    checkpoint = folder / "checkpoint"
    command = [
        str(rebound), "test", "--max-time=0", "--jobs=2", "--duration=5s", "--tls=all",
        f"--server={server}", f"--mode={cell.mode}", f"--keep={folder}/scenarios",
        f"--resume={checkpoint}", f"--set=requirepass={PASSWORDS['REBOUND_PASSWORD']}",
        *cell.library.options,
    ]
    return Gate(command, [*driver_of(cell).build(rebound), cell.driver_case], checkpoint)


def judge_rows(rows: list[Json]) -> list[str]:
    problems = []
    for row in rows:
        if row["result"] in UNDECIDED:
            reasons = [doubt["why"] for doubt in row["doubts"]] or list(row["not_judged"])
            problems.append(f"{row['failover']} is {row['result']}: {' '.join(reasons)}")
    return problems


def check(cell: Cell, gate: Gate) -> list[str]:
    """Prints the failed rows, and returns the problems."""
    first = gate.run("--json")
    if variable := re.search(r"pass --plain-env '(.*?)'", first.stderr):
        gate = replace(gate, command=[*gate.command, f"--plain-env={variable[1]}"])
        gate.checkpoint.unlink(missing_ok=True)
        first = gate.run("--json")
    if first.returncode not in (0, 1, 3) or not first.stdout:
        return [f"exit code {first.returncode} without a report: {first.stderr}"]

    program = json.loads(first.stdout)["programs"][0]
    rows = program["failovers"]
    failed = [row["failover"] for row in rows if row["result"] == "failed"]
    print(f"{cell}: exit code {first.returncode}; failed: {', '.join(failed) or 'none'}", flush=True)
    if cell.settings == "defaults":
        return []

    problems = judge_rows(rows)
    if cell.library.language in ("python", "node"):
        options = [option for recipe in program.get("recipes", []) for option in recipe["options"]]
        if not all(option["seems_set"] for option in options):
            problems.append("the report does not mark an option that the program has")

    baseline = gate.checkpoint.with_name("baseline.json")
    baseline.write_text(first.stdout)
    compared = gate.run(f"--since={baseline}")
    if compared.returncode != 0:
        problems.append(f"its own baseline gives exit code {compared.returncode}")
    return problems


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--only", default="")
    options = parser.parse_args()

    cells = [
        Cell(library, mode, "steady", settings)
        for settings in ("recipe", "defaults")
        for library in read_libraries()
        for mode in library.modes
    ]
    selected = [cell for cell in cells if re.search(options.only, str(cell))]
    if not selected:
        sys.exit(f"--only: no name matches, such as {cells[0]}")

    has_problem = False
    for cell in selected:
        with tempfile.TemporaryDirectory() as folder:
            gate = gate_of(cell, options.rebound.resolve(), options.server.resolve(), Path(folder))
            for problem in check(cell, gate):
                print(f"WRONG {cell}: {problem}", flush=True)
                has_problem = True
    sys.exit(int(has_problem))


if __name__ == "__main__":
    main()
