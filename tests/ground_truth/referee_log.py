"""The evidence of one run of `referee_client.py`, from the program's own log."""

import ast
import math
import re
from collections import Counter, defaultdict

from referee_evidence import (
    TOLERANCE,
    Bounds,
    Evidence,
    Gap,
    Request,
    RunError,
    find_gaps,
    parse_seconds,
    select_changes,
)

# The operations whose effects the program reads back.
STORED_OPERATIONS = ("write", "incr", "set", "set-nx")
# A message of a subscription's last second may still be on its way.
DELIVERY_TIME = 1


class ProgramLog:
    """The entries of the log, with times on the clock of the run."""

    def __init__(self, events: list[dict]) -> None:
        self.entries = defaultdict(list)
        offset = None
        for event in events:
            if line := re.search(r"TRUTH (\(.*\))", event["words"]):
                name, *values = ast.literal_eval(line[1])
                self.entries[name].append(tuple(values))
                if name == "clock":
                    offset = event["at_ns"] / 1e9 - values[0]
        if offset is None:
            raise RunError(f"the program's log is incomplete; the run ends with {events[-3:]}")

        self.end = self.entries["end"][0][0] + offset
        self.deliveries = {number: at + offset for number, at in self.entries["delivery"]}
        self.requests = {}
        self.operations = {}
        for number, operation, shard, start, end, served in self.entries["request"]:
            kind = "read" if operation == "read" else "write"
            request = Request(kind, shard, start + offset, end and end + offset, served)
            self.requests[number] = request
            self.operations[number] = operation

    def select(self, *operations: str) -> dict[int, Request]:
        return {
            number: request
            for number, request in self.requests.items()
            if self.operations[number] in operations
        }

    def find_lost_writes(self) -> list[Request] | None:
        """Returns `None` if the program could not read a shard back."""
        writes = self.select(*STORED_OPERATIONS)
        if any((write.shard,) not in self.entries["shard"] for write in writes.values()):
            return None

        stored = {number for _, number in self.entries["stored"]}
        return [write for number, write in writes.items() if write.served and number not in stored]

    def bound_duplicates(self) -> Bounds:
        if self.find_lost_writes() is None:
            return Bounds(0, len(self.entries["resent"]))

        copies = Counter(self.entries["stored"])
        repeated = {number: count - 1 for (_, number), count in copies.items() if count > 1}
        # A misled `SET NX` leaves no trace in the data.
        misled = sum(number not in repeated for (number,) in self.entries["misled"])
        return Bounds(len(repeated) + misled, sum(repeated.values()) + misled)

    def bound_lost_messages(self) -> Bounds:
        """A `PUBLISH` that got no reply may have been executed or not."""
        missed = [
            message
            for number, message in self.select("publish").items()
            if number not in self.deliveries
        ]
        overdue = [message for message in missed if message.start < self.end - DELIVERY_TIME]
        return Bounds(sum(message.served for message in overdue), len(missed))

    def find_silences(self) -> list[Gap]:
        """Returns a gap for each time between two deliveries.

        The subscriber was certainly down from the first acknowledged publication of that time,
        until a late message arrived or the last lost one was published.
        """
        messages = self.select("publish")
        if not messages:
            return []

        gaps = []
        previous = messages[0].start
        for delivery in [*sorted(self.deliveries.values()), math.inf]:
            until = min(delivery, self.end)
            owed = {
                number: message.end
                for number, message in messages.items()
                if message.served and previous <= message.start and message.end + TOLERANCE < until
            }
            start = min(owed.values(), default=until)
            is_late = not owed.keys().isdisjoint(self.deliveries)
            low = (until if is_late else max(owed.values(), default=until)) - start

            is_last = delivery == math.inf
            if owed or not is_last:
                high = until - previous
                gaps.append(Gap("the subscriber", "read", start, delivery, low, high, is_last))
            previous = delivery
        return gaps


def measure_time_at_old_primary(events: list[dict], lost: list[Request]) -> float:
    promotions = [event["at_ns"] / 1e9 for event in events if "promotes itself" in event["words"]]
    if not promotions or not lost:
        return 0
    return max(0, lost[-1].start - promotions[-1])


def collect_program_evidence(events: list[dict], scenario: dict) -> Evidence:
    log = ProgramLog(events)
    lost = log.find_lost_writes()

    # A program that requests its failover also decides when it ends.
    load_ends = min(log.end, parse_seconds(scenario["phases"]["load_until"]))
    requests = {("the program", number): request for number, request in log.requests.items()}
    return Evidence(
        gaps=find_gaps(requests, load_ends, log.end, math.inf) + log.find_silences(),
        lost_writes=None if lost is None else len(lost),
        changes=select_changes(events),
        duplicates=log.bound_duplicates(),
        resends=len(log.entries["resent"]),
        misled=len(log.entries["misled"]),
        lost_messages=log.bound_lost_messages(),
        time_at_old_primary=measure_time_at_old_primary(events, lost or []),
    )
