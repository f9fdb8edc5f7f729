#!/usr/bin/env python3
"""Compares each preset with the scorecard's measurements of its library.

Exits with 1 if a model is stuck where its library recovers, if a library's plain name recovers where
its defaults are stuck, if reports/presets.md lacks another difference, or if `rebound libraries`
marks the wrong presets as compared.
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from deployments import Json
from events import Log
from matrix import HEALTHY, ROOT, list_cells, read_libraries
from page import table
from preset_runs import (
    ENDLESS,
    HORIZON_SECONDS,
    INTERRUPTION_SECONDS,
    PAUSE_MS,
    simulate,
)
from runner import Runner

PAGE = ROOT / "reports/presets.md"
MEASUREMENTS = ROOT / "reports/presets.json"
GENERATED = re.compile(r"(?<=<!-- generated: comparison -->\n).*?(?=<!-- end -->)", re.DOTALL)

# Only a program's request can trigger these. They show whether a library repeats a write.
LOST_REPLIES = ("lost-reply", "closed-connection")
# The presets that are not named after the scorecard's entry and mode.
OTHER_NAMES = {"valkey-glide-cluster": "glide-cluster"}
# The figures of valkey-go are those of 1.0.80, whose cluster client has a model of its own too.
EARLIER_RELEASES = {"valkey-go-cluster": "valkey-go-1.0.80-cluster"}
# The one case in which a plain name recovers although its library is stuck. The page explains it.
KNOWN_FALSE_RECOVERY = ("redisson-cluster", "client-partition")
# The endings of the presets that have other settings than their library's defaults.
WITH_OPTIONS = ("-recipe", "-redirect")
# The two runs have different elections, whose length varies by about this much.
TOLERANCE_SECONDS = 1.5


@dataclass(frozen=True)
class Comparison:
    """An outage in seconds or, after a lost reply, the number of executions of a write."""

    preset: str
    failover: str
    measured: float
    predicted: float

    @property
    def agrees(self) -> bool:
        tolerance = 0 if self.failover in LOST_REPLIES else TOLERANCE_SECONDS
        return self.measured - tolerance <= self.predicted <= self.measured + tolerance

    @property
    def is_optimistic(self) -> bool:
        return not self.agrees and self.predicted < self.measured

    @property
    def is_falsely_stuck(self) -> bool:
        return self.predicted == ENDLESS and self.measured != ENDLESS

    @property
    def hides_stuck_defaults(self) -> bool:
        if self.preset.endswith(WITH_OPTIONS):
            return False
        return self.measured == ENDLESS and self.predicted != ENDLESS

    def __str__(self) -> str:
        return f"{self.failover} ({self.describe(self.predicted)} / {self.describe(self.measured)})"

    def describe(self, figure: float) -> str:
        if self.failover in LOST_REPLIES:
            return "twice" if figure > 1 else "once"
        return "stuck" if figure == ENDLESS else f"{figure:.1f} s"


def read_policies(rebound: Path) -> dict[str, Json]:
    listed = json.loads(subprocess.check_output([rebound, "libraries", "--json"]))
    return {policy["name"]: policy for policy in listed["policies"]}


def preset_name(library: str, mode: str, settings: str) -> str:
    # Without a name that moves, a recipe turns redirects on.
    if mode == "standalone":
        return f"{library}-redirect" if settings == "recipe" else library

    name = library if mode == "dns" else f"{library}-{mode}"
    name = OTHER_NAMES.get(name, name)
    return f"{name}-recipe" if settings == "recipe" else name


def measure(failover: str, log: Log) -> float | None:
    """Returns the figure of a driver's workload `sequential`, or None for an endless outage."""
    if failover in LOST_REPLIES:
        # The fault strikes whichever workload sends the next INCR.
        calls = log.events["sequential"] + log.events["overlapping"]
        return max(int(call.detail) for call in calls if call.kind == "ok")

    horizon = min(log.marks["end"], log.marks["recovered"] + HORIZON_SECONDS * 1000)
    served = [time for time in log.served("sequential") if time <= horizon]
    if horizon - served[-1] > INTERRUPTION_SECONDS * 1000:
        return None
    longest = max(end - start for start, end in pairwise(served))
    return round(float(longest - PAUSE_MS) / 1000, 1)


def collect(runner: Runner, policies: dict[str, Json]) -> Json:
    """Returns each mode's measurements, from the scorecard's cache."""
    modes: Json = {}
    for cell in list_cells(read_libraries(), 1):
        preset = preset_name(cell.library.name, cell.mode, cell.settings)
        if cell.case in HEALTHY or preset not in policies or not runner.file(cell).exists():
            continue

        log = Log(runner.file(cell).read_text().splitlines())
        figures = modes.setdefault(cell.mode, {}).setdefault(cell.case, {})
        figures[preset] = measure(cell.case, log)
        if preset in EARLIER_RELEASES:
            figures[EARLIER_RELEASES[preset]] = figures[preset]

    if not modes:
        sys.exit(f"--cache: {runner.cache} has no current results; run the scorecard first")
    return modes


def executions(policy: Json) -> float:
    """Returns how often a preset's write is executed if its first reply is lost."""
    values = {parameter["name"]: parameter["value"] for parameter in policy["parameters"]}
    resends = values["timeout_resends"] != 0 and values["retry_commands"] == "all"
    return 2 if resends else 1


def compare(rebound: Path, modes: Json, policies: dict[str, Json]) -> dict[str, list[Comparison]]:
    by_preset = defaultdict(list)
    for mode, failovers in modes.items():
        for failover, figures in failovers.items():
            if failover in LOST_REPLIES:
                predictions = {name: executions(policies[name]) for name in figures}
            else:
                predictions = simulate(rebound, mode, failover, list(figures))

            for name, figure in figures.items():
                measured = ENDLESS if figure is None else figure
                by_preset[name].append(Comparison(name, failover, measured, predictions[name]))
    return dict(sorted(by_preset.items()))


def render(by_preset: dict[str, list[Comparison]]) -> str:
    rows = []
    agreeing = []
    by_settings: dict[str, list[Comparison]] = defaultdict(list)
    for name, cases in by_preset.items():
        by_settings["Recipe" if name.endswith(WITH_OPTIONS) else "Defaults"] += cases
        better = [str(case) for case in cases if case.is_optimistic]
        worse = [str(case) for case in cases if not case.agrees and not case.is_optimistic]
        if better or worse:
            rows.append([f"`{name}`", agreement(cases), ", ".join(better), ", ".join(worse)])
        else:
            agreeing.append(f"`{name}`")
    rows.append([", ".join(agreeing), "All", "", ""])

    totals = []
    for settings, cases in by_settings.items():
        optimistic = [case for case in cases if case.is_optimistic]
        missed = sum(case.measured == ENDLESS for case in optimistic)
        totals.append([settings, agreement(cases), str(len(optimistic)), str(missed)])

    summary = table(
        ["Settings", "Agree", "The model does better", "Of those, the library is stuck"], totals
    )
    details = table(["Model", "Agree", "Does better (model / library)", "Does worse"], rows)
    return f"\n{summary}\n\n{details}\n\n"


def agreement(cases: list[Comparison]) -> str:
    return f"{sum(case.agrees for case in cases)} of {len(cases)}"


def find_problems(
    page: str, by_preset: dict[str, list[Comparison]], policies: dict[str, Json]
) -> list[str]:
    # A preset has been compared if a table of the page has a row for it.
    rows: dict[str, str] = defaultdict(str)
    for names, rest in re.findall(r"^\| (`.*?) \|(.*)", page, re.MULTILINE):
        for name in re.findall(r"`(.*?)`", names):
            rows[name] += rest

    problems = [
        f"{name}: sim/core/client/src/presets/compared.rs should {'list' if name in rows else 'omit'} it"
        for name, policy in policies.items()
        if policy["compared"] != (name in rows)
    ]
    for name, cases in by_preset.items():
        for case in cases:
            # A run would blame the library for this, so no entry in the report excuses it.
            if case.is_falsely_stuck:
                problems.append(f"{name} is stuck where its library recovers: {case}")
            elif case.hides_stuck_defaults and (name, case.failover) != KNOWN_FALSE_RECOVERY:
                problems.append(f"{name} recovers where its library is stuck: {case}")
            elif not case.agrees and f" {case.failover} (" not in rows[name]:
                problems.append(
                    f"{name} differs in {case}: correct it, or record that with --write"
                )
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path, help="the program")
    parser.add_argument(
        "--cache", type=Path, help="take new measurements from the scorecard's results"
    )
    parser.add_argument(
        "--write", action="store_true", help="update reports/presets.md and presets.json"
    )
    options = parser.parse_args()

    rebound = options.rebound.resolve()
    policies = read_policies(rebound)
    modes = json.loads(MEASUREMENTS.read_text())
    if options.cache:
        # A partial run of the scorecard replaces only the figures that it has measured.
        cached = collect(Runner(rebound, Path("valkey-server"), options.cache), policies)
        for mode, failovers in cached.items():
            for failover, figures in failovers.items():
                modes.setdefault(mode, {}).setdefault(failover, {}).update(figures)

    by_preset = compare(rebound, modes, policies)
    tables = render(by_preset)
    print(tables)
    if options.write:
        MEASUREMENTS.write_text(json.dumps(modes, indent=1) + "\n")
        PAGE.write_text(GENERATED.sub(tables, PAGE.read_text()))

    problems = find_problems(PAGE.read_text(), by_preset, policies)
    if not by_preset:
        problems.append(f"{MEASUREMENTS} has no measurement to compare")
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
