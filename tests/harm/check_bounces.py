"""Tests that the model and a real server agree on whether clients bounce, and why.

    cargo run -p rebound-generate --example scenarios -- 0 3000 hosted > scenarios.jsonl
    python3 tests/harm/check_bounces.py REBOUND SERVER 9.1 scenarios.jsonl --scenarios 500

It takes the scenarios in which either side redirects a command, and compares the causes of their
bounces in one seed. The two sides time their events differently, so a difference is run again with
further seeds. It is put down to timing unless one side has the cause significantly more often. The
script prints each remaining difference, and then exits with 1.
"""

import argparse
import json
import sys
from collections import Counter
from dataclasses import replace
from enum import Enum
from math import comb
from pathlib import Path

from mistakes import with_mistakes
from rebound_cli import CommandFailed, Json, Run

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

# The total numbers of seeds after which a difference is weighed.
ROUNDS = (4, 12)
# Hundreds of scenarios are tested, so chance alone must seldom reach this level.
LEVEL = 0.002
# A loop is proven long before this, and each event of a real server is costly.
MAX_EVENTS = 60_000


class Agreement(Enum):
    NO_BOUNCE = "neither side bounces"
    SAME_CAUSES = "both sides bounce, for the same causes"
    TIMING = "the first seed differs, and further seeds show no significant difference"
    DIFFERENT = "one side has a cause significantly more often"


def causes(report: Json) -> set[str]:
    return set(report.get("causes", {}).get("bounce", {}))


def fisher_p(one: int, other: int, seeds: int) -> float:
    """Returns the probability that equal sides differ at least so much in one direction."""
    total = one + other
    counts = range(max(one, other), min(total, seeds) + 1)
    ways = sum(comb(seeds, count) * comb(seeds, total - count) for count in counts)
    return ways / comb(2 * seeds, total)


def weigh_difference(model: Run, real: Run) -> tuple[Agreement, str]:
    of_model: Counter[str] = Counter()
    of_real: Counter[str] = Counter()
    done = 0

    for seeds in ROUNDS:
        for seed in range(done, seeds):
            of_model.update(causes(model.with_seed(seed).report()))
            of_real.update(causes(real.with_seed(seed).report()))
        done = seeds

        names = sorted(of_model | of_real)
        counts = "; ".join(f"{name}: {of_model[name]} and {of_real[name]}" for name in names)
        evidence = f"in {seeds} seeds of the model and of the server, {counts}"
        if any(fisher_p(of_model[name], of_real[name], seeds) <= LEVEL for name in names):
            return Agreement.DIFFERENT, evidence
        if all(abs(of_model[name] - of_real[name]) <= 1 for name in names):
            break
    return Agreement.TIMING, evidence


def compare(model: Run, real: Run) -> tuple[Agreement, str] | None:
    """Returns nothing if the scenario has no redirect, or has something that one side lacks."""
    reports = [model.report(), real.report()]
    if all(report["hops"]["total"] == 0 for report in reports):
        return None
    if any("not-simulated" in report["findings_total"] for report in reports):
        return None

    of_model, of_real = map(causes, reports)
    if of_model != of_real:
        return weigh_difference(model, real)
    return Agreement.SAME_CAUSES if of_model else Agreement.NO_BOUNCE, ""


def can_redirect(model: Run) -> bool:
    """Saves the runs of real servers where no client could follow a redirect."""
    if "cluster" in model.scenario:
        return True
    return any(model.with_seed(seed).report()["hops"]["total"] > 0 for seed in range(2))


def prepare(scenario: Json, number: int) -> Json:
    scenario = with_mistakes(scenario, number)
    for node in scenario["nodes"]:
        node.pop("version", None)
    scenario.setdefault("checks", {})["bounce"] = {"enabled": True, "max_hops": 1}
    scenario.setdefault("budget", {})["max_events"] = MAX_EVENTS
    return scenario


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("binary", help="the rebound binary")
    parser.add_argument("server", help="the server binary")
    parser.add_argument("version", help="the server's version in the model")
    parser.add_argument("generated", type=Path, help="generated scenarios, one on each line")
    parser.add_argument("--scenarios", type=int, default=30, help="the number to compare")
    parser.add_argument(
        "--keep", type=Path, default=Path("target/bounces"), help="the folder for scenario files"
    )
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    arguments.keep.mkdir(parents=True, exist_ok=True)
    tally: Counter[Agreement] = Counter()
    refused = 0

    for line in arguments.generated.read_text().splitlines():
        if tally.total() == arguments.scenarios:
            break
        scenario = json.loads(line)
        number = int(scenario["name"].removeprefix("random-"))
        path = arguments.keep / f"{scenario['name']}.json"

        options = ("--no-advice", "--version", arguments.version)
        model = Run(arguments.binary, path, prepare(scenario, number), seed=0, options=options)
        real = replace(model, options=("--no-advice", "--server", arguments.server))
        model.save()
        try:
            result = compare(model, real) if can_redirect(model) else None
        except CommandFailed as error:
            print(f"Not run: {error}", flush=True)
            refused += 1
            continue

        if result is not None:
            agreement, evidence = result
            tally[agreement] += 1
            if evidence:
                print(f"{agreement.name} {path}: {evidence}", flush=True)

    for agreement in Agreement:
        print(f"{tally[agreement]:4} {agreement.value}")
    print(f"{refused:4} more could not run")
    if not has_decided_each([Agreement.SAME_CAUSES.value], [each.value for each in +tally]):
        return 1
    return int(tally[Agreement.DIFFERENT] > 0 or tally.total() < arguments.scenarios)


if __name__ == "__main__":
    sys.exit(main())
