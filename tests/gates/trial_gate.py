"""The course that deployments.py and programs.py share: record, change, count, and ask the gate."""

import argparse
import re
import subprocess
import tempfile
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

FACTOR = 5
BASELINE = "baseline.json"
# The options of the recipe in docs/results.md#run-in-ci.
RECORD = ("--format", "json")
COMPARE = ("--since", BASELINE)


@dataclass(frozen=True)
class Change:
    """A version of the files, with further options for the command."""

    name: str
    files: dict[str, str]
    options: tuple[str, ...] = ()
    # The request whose reply the independent count must lose, if the change is to one write.
    request: str | None = None


@dataclass(frozen=True)
class Count:
    """The harm that was counted without the gate. Each figure has a lower and an upper bound."""

    low: dict[str, float]
    high: dict[str, float] = field(default_factory=dict)

    def growth_since(self, before: "Count") -> str | None:
        """Describes a figure that has certainly multiplied, or that was zero."""
        for name, figure in self.low.items():
            old = before.high.get(name, before.low[name])
            if figure > 0 and figure >= FACTOR * old:
                return f"{name} {old:g} -> {figure:g}"
        return None


class Subject(Protocol):
    """A deployment or a program, with its changes."""

    @property
    def name(self) -> str: ...

    def original(self) -> Change: ...

    def harmful(self) -> list[Change]: ...

    def harmless(self) -> list[Change]: ...

    def command(self, change: Change, options: Sequence[str]) -> list[str]:
        """Returns the arguments of the gate, with `options` among them."""

    def count(self, rebound: Path, folder: Path, change: Change) -> Count: ...


def run(rebound: Path, folder: Path, arguments: Sequence[str]) -> subprocess.CompletedProcess[str]:
    command = [str(rebound), *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def write_files(folder: Path, change: Change) -> None:
    for name, text in change.files.items():
        (folder / name).write_text(text)


def judge(subject: Subject, rebound: Path, folder: Path, is_verbose: bool) -> Counter[str]:
    tally: Counter[str] = Counter()

    def ask_gate(change: Change, expected: int, outcome: str, evidence: str) -> None:
        gate = run(rebound, folder, subject.command(change, COMPARE))
        is_right = gate.returncode == expected
        tally[outcome if is_right else f"not {outcome}"] += 1
        label = f"{subject.name}, {change.name}: exit code {gate.returncode}; {evidence}"
        if not is_right:
            print(f"WRONG {label}\n{gate.stdout}{gate.stderr}", flush=True)
        elif is_verbose:
            print(f"right {label}", flush=True)

    original = subject.original()
    write_files(folder, original)
    recorded = run(rebound, folder, subject.command(original, RECORD))
    if recorded.returncode not in (0, 1):
        raise SystemExit(f"{subject.name} has no baseline:\n{recorded.stderr}")
    (folder / BASELINE).write_text(recorded.stdout)

    counts_before: dict[str | None, Count] = {}
    for change in subject.harmful():
        if change.request not in counts_before:
            write_files(folder, original)
            unchanged = Change(original.name, original.files, request=change.request)
            counts_before[change.request] = subject.count(rebound, folder, unchanged)

        write_files(folder, change)
        count = subject.count(rebound, folder, change)
        if growth := count.growth_since(counts_before[change.request]):
            ask_gate(change, 1, "caught", growth)
        else:
            tally["unconfirmed"] += 1
            print(f"unconfirmed {subject.name}, {change.name}: {count.low}", flush=True)

    for change in subject.harmless():
        write_files(folder, change)
        ask_gate(change, 0, "passed", "harmless")
    return tally


def main(usage: str | None, subjects: Sequence[Subject], least_changes: int) -> int:
    """Returns 1 if the gate was wrong, or if too few changes of either kind were judged."""
    parser = argparse.ArgumentParser(usage=usage)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_args()

    tally: Counter[str] = Counter()
    for subject in subjects:
        if re.search(options.only, subject.name):
            with tempfile.TemporaryDirectory() as folder:
                tally += judge(subject, options.rebound.resolve(), Path(folder), options.verbose)

    harmful = tally["caught"] + tally["not caught"]
    harmless = tally["passed"] + tally["not passed"]
    print(f"The gate failed for {tally['caught']} of {harmful} harmful changes.")
    print(f"It passed {tally['passed']} of {harmless} harmless changes.")
    print(f"The independent count did not confirm {tally['unconfirmed']} further changes.")

    needed = 1 if options.only else least_changes
    if min(harmful, harmless) < needed:
        print(f"Each kind needs at least {needed} changes.")
        return 1
    return int(tally["not caught"] + tally["not passed"] > 0)
