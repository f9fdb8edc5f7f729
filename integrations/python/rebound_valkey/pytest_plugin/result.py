"""The JSON result of `rebound test --on-request`."""

from __future__ import annotations

import json
import re
from typing import Any, NamedTuple

from .messages import MessageKind


class Problem(NamedTuple):
    """A reason why Rebound does not pass a run."""

    why: str
    # False if the run proves nothing, which no `xfail` expects.
    is_failure: bool
    # The ID of the test, unless the problem concerns the whole run.
    test: str | None


class SimulationResult:
    def __init__(self, document: dict[str, Any], stderr: str, wall_seconds: float) -> None:
        self._document = document
        self._stderr = stderr
        self.wall_seconds = wall_seconds
        # The headline would begin with the plugin's internal options.
        command = document["program"]["command"]
        self.explanation: str = re.sub(f"^{re.escape(command)}", "pytest", document["explanation"])
        self.needs_real_servers: bool = document["needs_real_servers"]
        self.has_failovers = bool(document["failovers"])
        self.output: list[str] = document["output"]
        # The exit code of pytest, if it has finished.
        self.status: int | None = next(iter(self.messages(MessageKind.EXIT)), None)

    def messages(self, kind: MessageKind) -> list[Any]:
        return [
            json.loads(text.removeprefix(kind.value))
            for text in self._document["attachments"]
            if text.startswith(kind.value)
        ]

    def quoted_output(self) -> list[str]:
        """The bar keeps a CI system from taking a line for a command."""
        return [f"| {line}" for line in self.output]

    def problems(self, *, needs_failover: bool) -> list[Problem]:
        remarks = [
            (remark, row["test"])
            for row in self._document["failovers"]
            for remark in row["remarks"]
        ]
        for remark in self._document["remarks"]:
            subject = remark.get("subject")
            # The reports explain a failure of pytest itself, but not one of its wrapper.
            if subject == "failed-command" and self.status:
                continue
            if subject == "no-failover" and not needs_failover:
                continue
            remarks.append((remark, subject["failed-test"] if isinstance(subject, dict) else None))

        return [
            Problem(remark["why"], remark["result"] == "failed", test)
            for remark, test in remarks
            if remark["result"] not in ("ok", "harm")
        ]

    def harms(self) -> list[tuple[str | None, str]]:
        """Returns the ID of the test and a warning, for each failover that has passed with harm."""
        warnings = self._document.get("warnings", [])
        return [(warning["test"], warning["message"]) for warning in warnings]

    def headlines(self) -> list[str]:
        """Returns a line for each failover."""
        run = f"seed {self._document['seed']}, trace {self._document['trace_hash'][:8]}"
        return [
            f"{row['test']}: {row['failover']}: {row['result']}{_figures(row['figures'])}, {run}"
            for row in self._document["failovers"]
        ]

    def notes(self) -> list[str]:
        """Returns the limits of the run, which concern a passed test too."""
        document = self._document
        warnings = document["program"].get("warnings", [])
        notes = [warning for warning in warnings if "RDRAND" not in warning]
        if notes:
            notes.append("pytest takes options in rebound_args, and services in rebound_wrapper.")

        if self.has_failovers:
            notes += [remark["why"] for remark in document["remarks"] if remark["result"] == "ok"]
            if document["blind_spot_note"]:
                notes.append(document["blind_spot_note"])
        if platform := document.get("platform"):
            notes.append(platform["notice"])

        model = "" if document["real_servers"] else "the model of "
        return [*notes, *self._stderr.splitlines(), f"On {model}{document['behaviour']}"]


def _figures(figures: dict[str, Any] | None) -> str:
    if figures is None:
        return ""

    is_whole = "ns" in figures["write_outage"] and "ns" in figures["read_outage"]
    lost = "?" if figures["lost_writes"] is None else figures["lost_writes"]
    return f", outage {'' if is_whole else '>'}{figures['outage_ns'] / 1e9:.1f}s, {lost} lost"
