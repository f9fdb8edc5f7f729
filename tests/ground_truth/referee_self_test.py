"""Tests the referee: it must accept each true row, and object to every falsification of that row.

    python3 -B tests/ground_truth/referee_self_test.py target/debug/rebound

Exits with 1 if a falsification goes unnoticed, or if it applies to none of the rows.
"""

import argparse
import sys
import tempfile
from collections import Counter
from pathlib import Path

from referee import EXIT_CODES, Referee, find_binary
from referee_cases import generate

# The evidence of each of these cases leaves one right result, and narrow bounds for the figures.
CASES = [1, 2, 7, 19, 500, 502, 504, 506, 509, 510, 515, 517, 518, 524]
COUNTS = ("lost_writes", "duplicates", "lost_messages")
# Half of a shorter outage can be within the referee's tolerance.
MIN_SCALED_OUTAGE_NS = 300_000_000

# The exit code, the result and the figures.
Row = tuple[int, str, dict]


def scale_outages(figures: dict, factor: float) -> dict:
    if figures["outage_ns"] < MIN_SCALED_OUTAGE_NS:
        return {}

    scaled = {"outage_ns": figures["outage_ns"] * factor}
    for name in ("write_outage", "read_outage"):
        if isinstance(figures[name], dict):
            scaled[name] = {form: length * factor for form, length in figures[name].items()}
    return scaled


def falsify(code: int, result: str, figures: dict) -> dict[str, Row]:
    """Returns the row after each falsification, which may have left it unchanged."""
    changes = {
        "half the outage": scale_outages(figures, 0.5),
        "twice the outage": scale_outages(figures, 2),
        "writes never recover": {"write_outage": "never-ends"},
    }
    for name in COUNTS:
        changes[f"no {name}"] = {name: 0} if name in figures else {}
        changes[f"99 more {name}"] = {name: (figures.get(name) or 0) + 99}
        changes[f"unknown {name}"] = {name: None}

    rows = {name: (code, result, figures | change) for name, change in changes.items()}
    for other_result, other_code in EXIT_CODES.items():
        rows[f"everything is {other_result}"] = other_code, other_result, figures
    rows["the exit code is always 0"] = 0, result, figures
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rebound", type=find_binary, help="the binary whose rows are falsified")
    rebound = parser.parse_args().rebound

    changed: Counter[str] = Counter()
    problems = []
    for number in CASES:
        with tempfile.TemporaryDirectory() as folder:
            referee = Referee(generate(number), rebound, None, Path(folder))
            code, result, figures, scenario = referee.run_trial()
            referee.check_row(code, result, figures, scenario)
        if referee.disagreements:
            problems.append(f"case {number}: the true row is rejected: {referee.disagreements}")
            continue

        for name, row in falsify(code, result, figures).items():
            is_changed = row != (code, result, figures)
            changed[name] += is_changed

            referee.disagreements.clear()
            referee.check_row(*row, scenario)
            if is_changed and not referee.disagreements:
                problems.append(f"case {number}: the referee accepts {name!r}")

    problems += [f"{name!r} changes no row" for name, count in changed.items() if not count]
    print(*problems, f"{changed.total()} falsified rows: {len(problems)} problems", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
