"""Simulated runs, and the cache of their output."""

import json
import re
import shlex
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from conductor import Plan
from deployments import PASSWORDS, PROGRAM, Json, build_scenario, primary_of
from drivers import Driver, driver_of, hash_text, lock
from events import Log
from harm import judge_backlog, judge_healthy, judge_herd
from matrix import FAILOVERS, SCORECARD, TARGET, Cell
from outcome import (
    OVERTIME_SECONDS,
    InvalidRunError,
    Outcome,
    is_long_enough,
    judge_failover,
)

CACHE = TARGET / "results"
# Increase this when a change of the conductor or the relay outdates the cached runs.
REVISION = 1
# The time after which `rebound test` calls a client stuck. Every run covers it.
USUAL_BOUND_SECONDS = 10


@dataclass(frozen=True)
class Runner:
    rebound: Path
    server: Path
    cache: Path = CACHE

    def file(self, cell: Cell, driver: Driver | None = None) -> Path:
        library = cell.library
        inputs = [
            REVISION,
            (driver or driver_of(cell)).digest(),
            build_scenario(cell.mode, cell.case),
            cell.seed,
            cell.workloads,
            library.options,
            library.write if cell.case in ("lost-reply", "closed-connection") else None,
        ]
        return self.cache / f"{cell}-{hash_text(json.dumps(inputs, sort_keys=True))}.log"

    def read(self, cell: Cell, driver: Driver | None = None) -> Outcome | None:
        """Judges the cached run, unless there is none or it ended before the current bound."""
        file = self.file(cell, driver)
        if not file.exists():
            return None

        lines = file.read_text().splitlines()
        if not is_long_enough(Log(lines), cell.library.bound(cell.mode)):
            return None
        return judge(cell, lines)

    def measure(self, cell: Cell, driver: Driver | None = None) -> Outcome:
        """Runs the cell unless it is cached. `driver` replaces the cell's own."""
        driver = driver or driver_of(cell)
        file = self.file(cell, driver)
        with lock(file.stem):
            if cached := self.read(cell, driver):
                return cached

            lines = self.simulate(cell, driver)
            file.parent.mkdir(parents=True, exist_ok=True)
            unchecked = file.with_suffix(".invalid")
            unchecked.write_text("\n".join(lines) + "\n")
            try:
                outcome = judge(cell, lines)
            except InvalidRunError as error:
                remarks = [line for line in lines if not re.match(r"DIAL|EVENT \S+ \S+ ok", line)]
                message = [f"{error}; see {unchecked}", *remarks[-8:]]
                raise InvalidRunError("\n  ".join(message)) from error

            unchecked.replace(file)
            return outcome

    def simulate(self, cell: Cell, driver: Driver) -> list[str]:
        """Returns the program's output, and a line for each of its connection attempts."""
        library = cell.library
        patience = max(library.bound(cell.mode), USUAL_BOUND_SECONDS) + OVERTIME_SECONDS
        plan = Plan(cell.case, patience, cell.workloads, library.write, library.keeps_jobs)

        options = [f"--server={self.server}", f"--seed={cell.seed}", "--kind=log,connection"]
        options += library.options
        if cell.case == "tls":
            options += ["--tls=all", *(f"--env={name}={text}" for name, text in PASSWORDS.items())]

        command = [*driver.build(self.rebound), cell.driver_case]
        story = replay(self.rebound, build_scenario(cell.mode, cell.case), plan, command, options)
        return program_lines(story)


def program_lines(story: list[Json]) -> list[str]:
    lines = []
    dials = []
    clock_offset = 0
    for event in story:
        if event["who"].partition("/")[0] != PROGRAM:
            continue

        time = event["at_ns"] // 10**6
        if event["kind"] == "log":
            lines.append(event["words"].removeprefix("prints: "))
        elif event["words"].startswith("dials "):
            dials.append((time, event["other"]))

        # A mark is printed at once, so it relates the story's times to the program's clock.
        if mark := re.search(r"MARK (\d+)", event["words"]):
            clock_offset = int(mark[1]) - time
    return lines + [f"DIAL {time + clock_offset} {server}" for time, server in dials]


def replay(
    rebound: Path, scenario: Json, plan: Plan, driver: list[str], options: Sequence[str]
) -> list[Json]:
    """Executes the conductor once, and returns the story of the run."""
    conductor = [sys.executable, "-S", "conductor.py", json.dumps(plan._asdict()), *driver]
    program = f"--program={PROGRAM}={shlex.join(conductor)}"

    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as errors:
        file = Path(folder, "scenario.json")
        file.write_text(json.dumps(scenario))
        command = [str(rebound), "replay", str(file), "--all", "--json", program, *options]

        story = []
        with subprocess.Popen(command, cwd=SCORECARD, stdout=subprocess.PIPE, stderr=errors) as run:
            for line in run.stdout or ():
                story.append(json.loads(line))
                if re.search(rb"MARK \d+ end", line):
                    # Rebound would now execute everything again, to verify its determinism.
                    run.terminate()
                    return story

        if run.returncode not in (0, 1, 3):
            errors.seek(0)
            raise InvalidRunError(f"rebound exited with {run.returncode}: {errors.read()}")
    return story


def judge(cell: Cell, lines: list[str]) -> Outcome:
    log = Log(lines)
    if "end" not in log.marks:
        raise InvalidRunError("the run ended early")

    bound = cell.library.bound(cell.mode)
    if cell.case in FAILOVERS[cell.mode]:
        return judge_failover(cell.case, log, cell.workloads, bound, cell.library.keeps_jobs)

    dials = defaultdict(list)
    for line in lines:
        if dial := re.fullmatch(r"DIAL (\d+) (\S+)", line):
            dials[dial[2]].append(int(dial[1]))
    if primary_of(cell.mode) not in dials:
        raise InvalidRunError("the story has no connection to the primary")

    if cell.case == "herd":
        return judge_herd(log, bound, dials, primary_of(cell.mode))

    count = sum(len(times) for times in dials.values())
    if "fault" in log.marks:
        # One connection carried the conductor's trigger.
        count -= 1
    if cell.case == "backlog":
        return judge_backlog(log, count)
    return judge_healthy(cell.case, log, cell.workloads, count)
