"""The figures that follow from the log of `client.py`, computed without Rebound's report."""

import math
from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple


class Bounds(NamedTuple):
    """The values that fit the log. They differ only where a client cannot know the answer."""

    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.low:g}" if self.low == self.high else f"{self.low:g} to {self.high:g}"


def exactly(value: float) -> Bounds:
    return Bounds(value, value)


@dataclass(frozen=True)
class Request:
    """A logged request. Times are in seconds, and each attempt is a node and a result."""

    kind: str
    value: str
    shard: int
    start: float
    end: float
    attempts: list[list[str]]

    @property
    def served(self) -> bool:
        return any(result == "served" for _, result in self.attempts)

    @property
    def possible_executions(self) -> list[str]:
        return [node for node, result in self.attempts if result in ("served", "unanswered")]

    def count_hops(self) -> int:
        return sum(result == "redirected" for _, result in self.attempts)

    def count_bounces(self) -> int:
        return max(self.count_hops() - 1, 0)


class ClientLog:
    """The merged logs of a run's programs."""

    def __init__(self, entries: list[tuple]) -> None:
        self.requests = [Request(*entry[1:]) for entry in entries if entry[0] == "request"]
        self.journal, self.queued, self.received = (
            Counter(entry[1] for entry in entries if entry[0] == name)
            for name in ("journal", "jobs", "received")
        )
        self.arrivals = [entry[1] for entry in entries if entry[0] == "arrival"]
        read_backs = [read for read in self.select("read") if read.value]
        self.has_final_data = all(read.served for read in read_backs)
        self.final_primaries = {read.attempts[-1][0] for read in read_backs if read.served}

    def select(self, *kinds: str) -> list[Request]:
        return [request for request in self.requests if request.kind in kinds]

    def count_duplicates(self, keeps_all_data: bool) -> Bounds:
        """The final data cannot show a repetition on a primary whose data were discarded."""
        certain = possible = 0
        for write in self.select("write"):
            if self.journal[write.value] > 1:
                certain += 1
            elif sum(node not in self.final_primaries for node in write.possible_executions) > 1:
                possible += 1
        certain += sum(self.received[publish.value] > 1 for publish in self.select("publish"))
        return Bounds(certain, certain if keeps_all_data else certain + possible)

    def count_lost_writes(self) -> int:
        return sum(write.served and not self.journal[write.value] for write in self.select("write"))

    def count_undone_pops(self) -> int:
        """Counts the acknowledged pops that the surviving replication history lacks."""
        return (self.received + self.queued - self.journal).total()

    def count_lost_pops(self) -> int:
        return (self.journal - self.received - self.queued).total()

    def count_lost_messages(self) -> Bounds:
        """A `PUBLISH` without a reply may or may not have been accepted."""
        certain = possible = 0
        for publish in self.select("publish"):
            certain += publish.served and not self.received[publish.value]
            possible += bool(publish.possible_executions) and not self.received[publish.value]
        return Bounds(certain, possible)

    def measure_silence(self) -> Bounds:
        """Returns the subscriber's longest silence in seconds.

        It covers the messages that were acknowledged between two deliveries, and at most that gap.
        """
        acknowledged = [publish.end for publish in self.select("publish") if publish.served]
        longest = exactly(0)
        for since, until in pairwise([*self.arrivals, math.inf]):
            times = [at for at in acknowledged if since + 0.01 < at < until]
            waited = max(times) - min(times) if times else 0
            has_heard_last = until == math.inf and self.select("publish")[-1].end < since + 0.01
            gap = 0 if has_heard_last else until - since
            longest = Bounds(max(longest.low, waited), max(longest.high, gap))
        return longest

    def measure_outages(self) -> dict[int, Bounds]:
        """Returns each shard's longest outage in seconds, with no upper bound if it never ended.

        Pops are left out, because a consumer cannot tell a silent node from an empty queue.
        """
        streams = defaultdict(list)
        for request in self.select("read", "write", "publish"):
            streams[request.shard, request.kind].append(request)
        longest: dict[int, Bounds] = defaultdict(lambda: exactly(0))
        for (shard, _), requests in streams.items():
            for request in requests:
                outage = measure_outage(request, requests)
                longest[shard] = Bounds(*map(max, longest[shard], outage))
        return longest


def measure_outage(first: Request, requests: list[Request]) -> Bounds:
    """Returns the time from the start of `first` until its shard serves it or a later request.

    If another thread is served while `first` still waits, the outage is over for the process but
    not for the waiting thread. The bounds are those two readings.
    """
    ends = [request.end for request in requests if request.served and request.start >= first.start]
    if not ends:
        return Bounds(round(max(request.end for request in requests) - first.start, 4), math.inf)
    own_end = min((end for end in ends if end >= first.end), default=first.end)
    return Bounds(round(min(ends) - first.start, 4), round(own_end - first.start, 4))
