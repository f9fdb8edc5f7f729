"""Simulated runs, and the cache of their output."""

from __future__ import annotations

import json
import shlex
import subprocess
from dataclasses import dataclass
from pathlib import Path

from matrix import CLIENTS, HEALTHY, Cell
from outcome import InvalidRunError, Outcome, judge


@dataclass(frozen=True)
class Runner:
    rebound: Path
    server: Path
    cache: Path

    def file(self, cell: Cell) -> Path:
        return self.cache / f"{cell}-{cell.digest()}.json"

    def read(self, cell: Cell) -> Outcome | None:
        """Judges the cached run, if there is one."""
        file = self.file(cell)
        return judge_report(cell, file.read_text()) if file.exists() else None

    def run(self, cell: Cell) -> Outcome:
        """Runs the cell, and caches Rebound's report unless the run is invalid."""
        file = self.file(cell)
        command = [
            str(self.rebound), "test", "--on-request", "--json", f"--mode={cell.mode}",
            f"--server={self.server}", f"--seed={cell.seed}", f"--keep={self.cache}/scenarios",
            *cell.library.options, "--", "bash", "scorecard/with-failover", cell.failover,
            *shlex.split(cell.library.command), cell.settings,
        ]
        if cell.failover == HEALTHY:
            command.append(HEALTHY)

        ended = subprocess.run(command, cwd=CLIENTS, capture_output=True, text=True, check=False)
        if ended.returncode not in (0, 1, 3):
            raise InvalidRunError(f"{shlex.join(command)}: {ended.stderr}")
        outcome = judge_report(cell, ended.stdout)

        file.parent.mkdir(parents=True, exist_ok=True)
        unfinished = file.with_suffix(".part")
        unfinished.write_text(ended.stdout)
        unfinished.replace(file)
        return outcome


def judge_report(cell: Cell, text: str) -> Outcome:
    report = json.loads(text)
    if cell.failover == HEALTHY:
        return judge(HEALTHY, report["output"])

    rows = report["failovers"]
    if not rows or not rows[0]["figures"] or rows[0]["result"] == "not-tested":
        last_lines = "\n".join(report["output"][-20:])
        raise InvalidRunError(f"the failover was not tested: {report['explanation']}{last_lines}")
    return judge(cell.failover, report["output"], rows[0]["figures"]["lost_writes"] or 0)
