#!/usr/bin/env python3
"""Tests `rebound test` as a gate: it must fail for each harmful change, and for no harmless one.

    tests/gates/programs.py REBOUND [--only REGEX] [--verbose]

It records a baseline of five programs as the manual says, and then compares each change with it.
The programs are worker.py with different settings. A change is harmful if the program's own log of
one `rebound run` has five times its longest gap, its missing values or its repeated ones, or has
such values where it had none.
"""

import json
import re
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from trial_gate import BASELINE, Change, Count, main, run

LEAST_CHANGES = 40
HERE = Path(__file__).resolve().parent
SOURCES = {
    "worker.py": (HERE / "worker.py").read_text(),
    "wire.py": (HERE.parent / "ground_truth" / "wire.py").read_text(),
}
PROGRAM = ("--", sys.executable, "-S", "-B", "worker.py")


@dataclass(frozen=True)
class Settings:
    """The values of the worker's `settings.py`."""

    keys: tuple[str, ...] = ("orders", "audit")
    pause: float = 0.5
    timeout: float | None = 0.5
    backoff: float = 0.1
    # The lists whose writes are resent after an error, and how often.
    retries: tuple[tuple[str, int], ...] = ()
    # The arguments of `WAIT` after each write.
    wait: tuple[int, int] | None = None

    def files(self) -> dict[str, str]:
        values = vars(self) | {"retries": dict(self.retries)}
        lines = [f"{name.upper()} = {value!r}\n" for name, value in values.items()]
        return SOURCES | {"settings.py": "".join(lines)}


Edit = dict[str, Any]


@dataclass(frozen=True)
class Program:
    name: str
    mode: str
    failover: str
    settings: Settings
    # Each has an edit, and the request whose reply it makes unsafe to lose.
    attempts: list[tuple[Edit, str | None]]

    def edited(self, edit: Edit, request: str | None = None) -> Change:
        settings = replace(self.settings, **edit)
        return Change(str(edit), settings.files(), request=request)

    def original(self) -> Change:
        return self.edited({})

    def harmful(self) -> list[Change]:
        return [self.edited(edit, request) for edit, request in self.attempts]

    def harmless(self) -> list[Change]:
        own = self.settings
        renamed = {
            "keys": tuple(f"new:{key}" for key in own.keys),
            "retries": tuple((f"new:{key}", times) for key, times in own.retries),
        }
        changes = [
            self.edited(renamed),
            self.edited({"keys": own.keys[::-1]}),
            self.edited({"pause": own.pause * 0.9}),
            self.edited({"pause": own.pause * 1.1}),
        ]

        settings = ("latency=220us", "latency=350us", "repl-backlog-size=4mb")
        all_options = [("--jobs", "2"), *(("--set", setting) for setting in settings)]
        return changes + [Change(" ".join(options), own.files(), options) for options in all_options]

    def command(self, change: Change, options: Sequence[str]) -> list[str]:
        jobs = () if "--jobs" in change.options else ("--jobs", "1")
        test = ["test", "--version", "9.1", "--mode", self.mode, "--failover", self.failover]
        return [*test, "--duration", "5s", "--max-time", "0", *jobs, *change.options, *options, *PROGRAM]

    def count(self, rebound: Path, folder: Path, change: Change) -> Count:
        """Runs the program in the baseline's scenario, and reads only what the program prints."""
        baseline = json.loads((folder / BASELINE).read_text())
        scenario = baseline["programs"][0]["failovers"][0]["scenario"]
        if change.request:
            scenario["timeline"][0]["when"]["request"] = change.request
        # The program must outlive its longest wait, in order to log its counts.
        scenario["phases"]["settle_within"] = "60s"
        (folder / "counted.json").write_text(json.dumps(scenario))

        ran = run(rebound, folder, ["run", "counted.json", "--no-advice", "--json", *PROGRAM])
        counts = re.search(r"COUNTS gap=([\d.]+) missing=(\d+) twice=(\d+)", ran.stdout)
        if counts is None:
            raise SystemExit(f"{self.name}, {change.name}: the program logged nothing\n{ran.stderr}")
        return Count(dict(zip(("gap", "missing", "twice"), map(float, counts.groups()), strict=True)))


def varied(name: str, values: Sequence[object]) -> list[tuple[Edit, str | None]]:
    return [({name: value}, None) for value in values]


# It already resends one write, which is the failure that its baseline knows.
LEDGER = Settings(keys=("audit", "invoices", "payments"), pause=1, retries=(("audit", 1),))

PROGRAMS = [
    Program(
        "backoff-after-a-crash",
        "dns",
        "crash",
        Settings(),
        varied("backoff", range(14, 22)),
    ),
    Program(
        "timeout-behind-sentinel",
        "sentinel",
        "silent-host",
        Settings(),
        varied("timeout", range(30, 46, 2)),
    ),
    Program(
        "backoff-after-a-reset",
        "standalone",
        "closed-connection",
        Settings(pause=0.25),
        varied("backoff", (3, 3.5, 4, 5, 6, 7, 8, 9)),
    ),
    Program(
        "resent-payments",
        "dns",
        "lost-reply",
        LEDGER,
        [
            ({"retries": (*LEDGER.retries, (key, times))}, f"RPUSH {key}")
            for key in ("invoices", "payments")
            for times in (1, 2, 3, 5)
        ],
    ),
    Program(
        "unreplicated-writes",
        "dns",
        "lagging-replica",
        Settings(pause=0.2, timeout=3, wait=(1, 2000)),
        varied("wait", (None, (0, 0), (0, 2000), (1, 1), (1, 5), (1, 10), (1, 20), (1, 50))),
    ),
]

if __name__ == "__main__":
    sys.exit(main(__doc__, PROGRAMS, LEAST_CHANGES))
