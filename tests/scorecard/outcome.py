"""The verdict on a run, computed from the events that its driver printed."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from itertools import pairwise

from matrix import HEALTHY

# The event which shows that a workload is being served.
PROGRESS = {"sequential": "ok", "overlapping": "ok", "worker": "received", "subscriber": "received"}
# The time that a client may take after the servers, as in the check `stuck-client`.
RECOVERY_MS = 10_000
# A longer gap is an interruption. The workloads pause for at most 1 s.
INTERRUPTION_MS = 2_000
# These faults end by themselves. A real one need not, so a client must recover before that.
FAULT_MS = {"frozen-primary": 12_000, "partition": 12_000}


class InvalidRunError(Exception):
    """The run shows nothing about the library."""


@dataclass(frozen=True)
class Event:
    time: int
    kind: str
    number: int
    detail: str


@dataclass
class Outcome:
    # The longest gap in each workload's progress, in seconds.
    outages: dict[str, float] = field(default_factory=dict)
    # The workloads that have each kind of failure.
    failures: dict[str, list[str]] = field(default_factory=dict)
    errors: int = 0

    def describe(self) -> str:
        if not self.failures:
            return f"{max(self.outages.values()):.1f} s"
        return "; ".join(
            f"{failure}: {'all' if len(workloads) == len(PROGRESS) else ', '.join(workloads)}"
            for failure, workloads in self.failures.items()
        )


def parse(output: list[str]) -> tuple[dict[str, int], dict[str, list[Event]]]:
    """Returns the times of the marks, and each workload's events."""
    marks = {}
    events: dict[str, list[Event]] = {workload: [] for workload in PROGRESS}
    for line in output:
        if mark := re.search(r"MARK (\d+) (\w+)", line):
            marks[mark[2]] = int(mark[1])
        elif event := re.search(r"EVENT (\d+) (\w+) (\w+) (-?\d+) ?(.*)", line):
            time, workload, kind, number, detail = event.groups()
            events.setdefault(workload, []).append(Event(int(time), kind, int(number), detail))

    if "end" not in marks:
        raise InvalidRunError(f"the run ended early: {output[-3:]}")
    return marks, events


def judge(failover: str, output: list[str], lost_by_servers: int = 0) -> Outcome:
    marks, events_by_workload = parse(output)
    deadline = marks["recovered"] + RECOVERY_MS
    if failover in FAULT_MS:
        deadline = min(deadline, marks["fault"] + FAULT_MS[failover])

    outcome = Outcome()
    for workload, progress in PROGRESS.items():
        events = events_by_workload[workload]
        served = sorted(event.time for event in events if event.kind == progress)
        if not served or served[0] > marks["fault"]:
            raise InvalidRunError(f"`{workload}` did not work before the fault: {output[:8]}")

        gaps = list(pairwise([*served, marks["end"]]))
        outcome.outages[workload] = max(end - start for start, end in gaps) / 1000
        outcome.errors += sum(event.kind == "error" for event in events)

        failure: str | None
        if failover == HEALTHY:
            failure = find_harm(workload, events, marks["recovered"], marks["end"])
        elif any(end - start > INTERRUPTION_MS and end >= deadline for start, end in gaps):
            failure = "stuck"
        else:
            failure = find_mistake(workload, events, deadline, lost_by_servers)

        if failure:
            outcome.failures.setdefault(failure, []).append(workload)
    return outcome


def find_mistake(workload: str, events: list[Event], deadline: int, excused: int) -> str | None:
    """Returns the failure of a workload that has recovered in time."""
    if PROGRESS[workload] == "ok":
        # Each INCR has a key of its own.
        if any(event.kind == "ok" and event.detail != "1" for event in events):
            return "duplicate"

        # Calls are numbered in order, so a hole is a call that never returned.
        early = [event.number for event in events if event.time < deadline]
        if set(range(min(early), max(early))) - {event.number for event in events}:
            return "hung call"

    if workload == "worker" and count_undelivered(events, deadline) > excused:
        return "lost job"
    if any(event.kind == "error" and event.time >= deadline for event in events):
        return "late errors"
    return None


def find_harm(workload: str, events: list[Event], idle: int, end: int) -> str | None:
    """Returns the failure of a workload in the healthy run, which rests at the time `idle`."""
    if any(event.kind == "error" for event in events):
        return "errors"
    if not any(event.kind == PROGRESS[workload] and event.time > idle for event in events):
        return "stuck"

    settled = end - INTERRUPTION_MS
    received = [event.number for event in events if event.kind == "received"]
    if len(set(received)) < len(received):
        return "duplicate"
    if workload == "subscriber" and count_undelivered(events, settled):
        return "lost message"
    return find_mistake(workload, events, settled, excused=0)


def count_undelivered(events: list[Event], before: int) -> int:
    sent = {event.number for event in events if event.kind == "ok" and event.time < before}
    return len(sent - {event.number for event in events if event.kind == "received"})
