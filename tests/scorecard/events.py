"""The events that a driver prints, and the marks that the conductor adds. Times are in ms."""

import re
from collections import defaultdict
from collections.abc import Iterable
from itertools import pairwise
from typing import NamedTuple

# A longer gap is an interruption. The workloads pause for at most 1 s.
INTERRUPTION_MS = 2_000
# A run ends once every workload has been served for this long.
STEADY_MS = 5_000

BACKLOG_CALLS = 300
HERD_CLIENTS = 20
HERD_OUTAGE_SECONDS = 10
STALL_SECONDS = 3

CONSUMERS = ("worker", "subscriber")
COUNTERS = ("sequential", "overlapping", "batch")


class Event(NamedTuple):
    time: int
    kind: str
    number: int
    detail: str


class Log:
    def __init__(self, lines: Iterable[str] = ()) -> None:
        self.marks: dict[str, int] = {}
        self.events: dict[str, list[Event]] = defaultdict(list)
        self.extend(lines)

    def extend(self, lines: Iterable[str]) -> None:
        for line in lines:
            if mark := re.search(r"MARK (\d+) (\w+)", line):
                self.marks[mark[2]] = int(mark[1])
            elif event := re.search(r"EVENT (\d+) (\w+) (\w+) (-?\d+) ?(.*)", line):
                time, workload, kind, number, detail = event.groups()
                self.events[workload].append(Event(int(time), kind, int(number), detail.strip()))

    def select(self, workload: str, kind: str, since: int = 0) -> list[Event]:
        events = self.events[workload]
        return [event for event in events if event.kind == kind and event.time >= since]

    def served(self, workload: str) -> list[int]:
        """Returns the times at which the workload made progress."""
        kind = "received" if workload in CONSUMERS else "ok"
        return sorted(event.time for event in self.select(workload, kind))

    def served_clients(self, since: int) -> int:
        return len({event.number for event in self.select("herd", "ok", since)})

    def is_interrupted(self, workload: str, since: int, until: int) -> bool:
        gaps = pairwise([0, *self.served(workload), until])
        return any(end - start > INTERRUPTION_MS and end > since for start, end in gaps)

    def has_hung_call(self, workload: str, before: int) -> bool:
        """Calls are numbered in order, so a hole is a call that has not returned."""
        events = self.events[workload]
        early = [event.number for event in events if event.time < before]
        expected = range(min(early, default=0), max(early, default=0))
        return not {event.number for event in events}.issuperset(expected)

    def undelivered(self, workload: str, before: int) -> list[Event]:
        """Returns the acknowledgements of the jobs or messages that have not arrived."""
        received = {event.number for event in self.select(workload, "received")}
        sent = [event for event in self.select(workload, "ok") if event.time < before]
        return [event for event in sent if event.number not in received]

    def is_steady(self, workload: str, now: int) -> bool:
        since = now - STEADY_MS
        if self.select(workload, "error", since) or self.is_interrupted(workload, since, now):
            return False
        if workload == "herd":
            return self.served_clients(now - INTERRUPTION_MS) == HERD_CLIENTS
        return workload not in COUNTERS or not self.has_hung_call(workload, now)
