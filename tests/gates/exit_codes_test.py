#!/usr/bin/env python3
"""Tests that the exit code 0 of `rebound test` means that nothing is wrong.

    tests/gates/exit_codes_test.py REBOUND [--only REGEX] [--rounds N] [--verbose]

Each of the six harms is planted in a program of planted.py, whose own count must confirm it. The
program is then tested with random limits, selections and accepted failures that concern other harms,
and with baselines of a lesser harm. No such test may exit with 0. No test of a healthy program, or of
a harmless change since its baseline, may exit with 1.
"""

import argparse
import json
import random
import re
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from trial_gate import BASELINE, COMPARE, RECORD, Change, Count, run, write_files

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

HERE = Path(__file__).resolve().parent
SOURCES = {
    "planted.py": (HERE / "planted.py").read_text(),
    "wire.py": (HERE.parent / "ground_truth" / "wire.py").read_text(),
}
PROGRAM = ("--", sys.executable, "-S", "-B", "planted.py")

# The program's own count of each harm.
COUNT_OF_HARM = {
    "lost-data": "lost",
    "no-recovery": "down",
    "wrong-data": "twice",
    "failed-commands": "failed",
    "long-outage": "gap",
    "bounces": "bounces",
}
# Limits that every program meets, with the harms that they concern.
LIMITS = {
    "--max-outage=10m": ("long-outage", "no-recovery"),
    "--max-lost-writes=100000": ("lost-data",),
    "--max-errors=100000": ("failed-commands",),
}
ABSENT_FAILURES = ("stale-read", "changed-database", "connection-storm")
HARMLESS_EDITS = ("logs-id=1", "ids=letters", "pause=0.45", "pause=0.55", "line=700")


@dataclass(frozen=True)
class Subject:
    """A program in one failover. It is healthy if it has no `harm`."""

    name: str
    failover: str
    habits: str
    harm: str | None = None
    # The habits that the harm adds. The baseline lacks them.
    plant: str = ""
    # True if the policy passes it without a baseline, or if it fails without one and is unchanged.
    needs_baseline: bool = False
    # The request whose reply the independent count must lose.
    request: str | None = None

    def command(self, options: list[str], failovers: str | None = None) -> list[str]:
        mode = "cluster" if "reader" in self.habits else "dns"
        test = ["test", "--version=9.1", f"--mode={mode}", f"--failover={failovers or self.failover}"]
        return [*test, "--duration=5s", "--max-time=0", "--jobs=1", *options, *PROGRAM]


HARMFUL = [
    Subject("dropped-job", "restart", "role=popper", "lost-data", "drops=1"),
    Subject("patient-check", "lost-reply", "role=worker patience=40", "lost-data", "strands=1", request="LMOVE"),
    Subject("endless-check", "lost-reply", "role=worker patience=400", "lost-data", "strands=1", request="LMOVE"),
    Subject("late-check", "lost-reply", "role=worker patience=9 lingers=20", "lost-data", "strands=1", request="LMOVE"),
    Subject("larger-loss", "lost-reply", "role=worker strands=1", "lost-data", "discards=1", True, "LMOVE"),
    Subject("unconfirmed-writes", "lagging-replica", "role=writer waits=1 timeout=3 pause=0.1", "lost-data", "waits=0", True),
    Subject("old-address", "crash", "role=writer", "no-recovery", "clings=1"),
    Subject("silent-stop", "crash", "role=writer", "no-recovery", "quits=1"),
    Subject("resend", "lost-reply", "role=writer", "wrong-data", "resends=1"),
    Subject("resend-after-close", "closed-connection", "role=writer ids=letters", "wrong-data", "resends=1"),
    Subject("lasting-errors", "crash", "role=writer", "failed-commands", "sulks=1"),
    Subject("first-error", "restart", "role=writer", "failed-commands", "fragile=1"),
    Subject("long-backoff", "crash", "role=writer", "long-outage", "backoff=14"),
    Subject("longer-backoff", "closed-connection", "role=writer", "long-outage", "backoff=6", True),
    Subject("late-asking", "slot-migration", "role=reader asking=before", "bounces", "asking=late"),
    Subject("no-asking", "slot-migration", "role=reader asking=before", "bounces", "asking=absent"),
]

HEALTHY = [
    Subject("sessions", "crash", "role=writer"),
    Subject("lost-reply", "lost-reply", "role=writer"),
    # A crash can lose the reply to its LPOP, and with it a job.
    Subject("kept-job", "restart", "role=popper"),
    Subject("redelivery", "lost-reply", "role=worker patience=120"),
    Subject("asking", "slot-migration", "role=reader asking=before"),
    Subject("known-resend", "lost-reply", "role=writer resends=1", needs_baseline=True),
    Subject("known-loss", "lost-reply", "role=worker strands=1", needs_baseline=True),
    Subject("known-outage", "crash", "role=writer backoff=14", needs_baseline=True),
]


class Lab:
    """The folder in which one subject is tested."""

    def __init__(self, rebound: Path, folder: Path, subject: Subject) -> None:
        self.rebound = rebound
        self.folder = folder
        self.subject = subject
        self.random = random.Random(subject.name)

        self.edit("")
        recorded = run(rebound, folder, subject.command(list(RECORD)))
        if not recorded.stdout:
            raise SystemExit(f"{subject.name} has no baseline:\n{recorded.stderr}")
        self.baseline = recorded.stdout

    def edit(self, habits: str) -> None:
        write_files(self.folder, Change(habits, SOURCES | {"habits.txt": f"{self.subject.habits} {habits}"}))

    def count(self, habits: str) -> Count:
        """Runs the program in the baseline's scenario, and reads only what the program prints."""
        self.edit(habits)
        scenario = json.loads(self.baseline)["programs"][0]["failovers"][0]["scenario"]
        if self.subject.request:
            scenario["timeline"][0]["when"]["request"] = self.subject.request
        scenario["phases"]["settle_within"] = "500s"
        (self.folder / "counted.json").write_text(json.dumps(scenario))

        ran = run(self.rebound, self.folder, ["run", "counted.json", "--no-advice", "--json", *PROGRAM])
        counts = re.search(r"COUNTS ([a-z=.\d ]+)", ran.stdout)
        if counts is None:
            raise SystemExit(f"{self.subject.name}: the program logged nothing\n{ran.stderr}")

        figures = dict(word.split("=") for word in counts[1].split())
        name = COUNT_OF_HARM[self.subject.harm or "lost-data"]
        return Count({name: float(figures[name])})

    def baseline_options(self) -> list[str]:
        """Writes the baseline, perhaps as another model version would, and selects it."""
        baseline = json.loads(self.baseline)
        if self.random.random() < 0.3:
            baseline["model"] = "1"
        (self.folder / BASELINE).write_text(json.dumps(baseline))
        return self.random.choice([list(COMPARE), ["--since", BASELINE, "--exit-zero-on-findings"]])

    def command(self) -> list[str]:
        """Returns a test whose further options have nothing to do with the subject's harm."""
        subject = self.subject
        unrelated = [limit for limit, harms in LIMITS.items() if subject.harm not in harms]
        options = [limit for limit in unrelated if self.random.random() < 0.4]
        if self.random.random() < 0.4:
            options.append(f"--accept={subject.failover}:{self.random.choice(ABSENT_FAILURES)}")

        if subject.needs_baseline or self.random.random() < 0.3:
            return subject.command(options + self.baseline_options())
        if "role=writer" in subject.habits and subject.failover != "restart" and self.random.random() < 0.3:
            return subject.command([*options, "--accept=restart"], f"{subject.failover},restart")
        return subject.command(options)


def try_subject(lab: Lab, rounds: int, is_verbose: bool) -> Counter[int]:
    """Returns the number of tests with each exit code."""
    subject = lab.subject
    if subject.harm and not lab.count(subject.plant).growth_since(lab.count("")):
        raise SystemExit(f"{subject.name}: the program's own count does not confirm {subject.harm}")

    codes: Counter[int] = Counter()
    for _ in range(rounds):
        habits = subject.plant if subject.harm else lab.random.choice(HARMLESS_EDITS)
        lab.edit(habits)
        command = lab.command()
        ended = run(lab.rebound, lab.folder, command)
        codes[ended.returncode] += 1

        label = f"{subject.name}, {habits}: exit code {ended.returncode}; {' '.join(command)}"
        if ended.returncode not in allowed_codes(subject):
            print(f"WRONG {label}\n{ended.stdout}{ended.stderr}", flush=True)
        elif is_verbose:
            print(f"right {label}", flush=True)
    return codes


def allowed_codes(subject: Subject) -> tuple[int, int]:
    return (1, 3) if subject.harm else (0, 3)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_args()

    subjects = [subject for subject in HARMFUL + HEALTHY if re.search(options.only, subject.name)]
    by_harm: dict[str, Counter[int]] = {}
    wrong = 0
    for subject in subjects:
        with tempfile.TemporaryDirectory() as folder:
            lab = Lab(options.rebound.resolve(), Path(folder), subject)
            codes = try_subject(lab, options.rounds, options.verbose)
        by_harm.setdefault(subject.harm or "healthy", Counter()).update(codes)
        wrong += sum(count for code, count in codes.items() if code not in allowed_codes(subject))

    for harm, codes in by_harm.items():
        print(f"{harm}:", ", ".join(f"{count} exit with {code}" for code, count in sorted(codes.items())))
    print(f"{wrong} of {len(subjects) * options.rounds} tests had a wrong exit code.")

    # The code 3 is never wrong, so a gate that always gave it would have no wrong case.
    topics = list(by_harm) if options.only else [*COUNT_OF_HARM, "healthy"]
    decided = [harm for harm, codes in by_harm.items() if codes[0 if harm == "healthy" else 1]]
    return int(not has_decided_each(topics, decided) or wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
