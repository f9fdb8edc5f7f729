"""Bounds on the outages of a replayed run.

An outage belongs to one client, to its reads or its writes, and to one shard. The events do not
show the shard of a command that reached no node, nor whether a blocking pop waits for an element or
for a server. The lower bound reads each such doubt as a short outage, and the upper bound as a long
one.
"""

from bisect import bisect_left
from dataclasses import dataclass, field

from lost_data import moves_slots
from rebound_cli import SECOND
from replayed import READS, Command, Replay
from statements import Evidence, certain, doubtful

KEYED_READS = ("GET", "MGET")
MARGIN = 0.1
STILL_ASKING = 2 * SECOND
LONGEST_IDLENESS = SECOND // 4


@dataclass
class Bounds:
    """The longest of some outages, in nanoseconds."""

    at_least: int = 0
    at_most: int = 0
    # The command with which the outage of `at_least` began.
    first: Command | None = None

    def evidence(self, threshold: int) -> Evidence | None:
        if self.at_least > threshold * (1 + MARGIN):
            return certain(f"{self.at_least / SECOND:.2f}s without service from {self.first}")
        if self.at_least >= threshold * (1 - MARGIN):
            return doubtful("an outage is within 10% of the threshold")
        if self.at_most >= threshold * (1 - MARGIN):
            return doubtful("a pop waits, or the start or the shard of an outage is unknown")
        return None


@dataclass
class Outages:
    end: int
    # All outages, and those that last until the end of the run.
    longest: Bounds = field(default_factory=Bounds)
    endless: Bounds = field(default_factory=Bounds)

    def add_certain(self, command: Command, since: int, until: int | None, last_asked: int) -> None:
        # A client that has stopped asking shows no outage from then on.
        if until is None and last_asked < self.end - STILL_ASKING:
            until = last_asked
        length = (last_asked if until is None else until) - since
        for bounds in self._bounds(until):
            if length > bounds.at_least:
                bounds.at_least = length
                bounds.first = command

    def add_possible(self, since: int, until: int | None) -> None:
        length = (self.end if until is None else until) - since
        for bounds in self._bounds(until):
            bounds.at_most = max(bounds.at_most, length)

    def _bounds(self, until: int | None) -> list[Bounds]:
        return [self.longest, self.endless] if until is None else [self.longest]


def outages(replay: Replay, end: int) -> Outages:
    streams: dict[tuple[str, bool], list[Command]] = {}
    for command in replay.commands.values():
        streams.setdefault((command.client, command.name in READS), []).append(command)

    shards = {replay.shard(node) for node in replay.shard_links}
    are_slots_fixed = not moves_slots(replay)

    def shard_of(command: Command) -> str | None:
        if len(shards) == 1:
            return next(iter(shards))
        has_slot = command.name not in ("PING", "PUBLISH")
        if command.node is not None and has_slot and are_slots_fixed:
            return replay.shard(command.node)
        return None

    found = Outages(end)
    for (client, is_read), commands in streams.items():
        others = streams.get((client, not is_read), [])
        placed = [(command, shard_of(command)) for command in commands]
        add_certain_outages(found, [c for c, shard in placed if shard is None], commands, others)
        for shard in shards:
            surely = [command for command, own in placed if own == shard]
            maybe = [command for command, own in placed if own in (shard, None)]
            add_certain_outages(found, surely, maybe, others)
            add_possible_outages(found, maybe, surely)
    return found


def certain_service(commands: list[Command]) -> list[int]:
    """A replica can serve a `PUBLISH`, a script or a command without a key, which shows little."""
    return sorted(
        command.ended_at or 0
        for command in commands
        if command.is_served and (command.name in KEYED_READS or not command.is_from_replica)
    )


def possible_service(commands: list[Command]) -> list[int]:
    """A pop that waits at a primary may count as served."""
    served = [command.ended_at or 0 for command in commands if command.is_served]
    waiting = [at for command in commands if command.name == "BLPOP" for at in command.accepted_at]
    return sorted(served + waiting)


def add_certain_outages(
    found: Outages, starters: list[Command], enders: list[Command], others: list[Command]
) -> None:
    """`others` are the client's commands of the other kind, whose service may end a pause."""
    # A prompt command ends its own outage at once, so it needs no separate rule.
    served = possible_service(enders)
    ends = [found.end if command.ended_at is None else command.ended_at for command in enders]
    last_asked = max(ends, default=0)
    other_service = possible_service(others)
    issued_by_end = {end: command.issued_at for end, command in zip(ends, enders, strict=True)}

    for command in starters:
        # A pop that was redirected once may since have waited, undisturbed, for an element.
        starts = [] if command.name == "BLPOP" else [command.issued_at]
        if command.has_failed and command.ended_at is not None:
            starts.append(command.ended_at)
        for since in starts:
            index = bisect_left(served, since)
            until = served[index] if index < len(served) else None
            next_other = bisect_left(other_service, since)
            if until is not None and until in issued_by_end and next_other < len(other_service):
                idle_since = other_service[next_other]
                if issued_by_end[until] > idle_since + LONGEST_IDLENESS:
                    until = idle_since
            found.add_certain(command, since, until, last_asked)


def add_possible_outages(found: Outages, starters: list[Command], enders: list[Command]) -> None:
    served = certain_service(enders)
    for command in starters:
        # The wait of one command may count in full, even if later commands overtake it.
        last = found.end if command.ended_at is None else command.ended_at
        found.add_possible(command.issued_at, last)
        if command.is_served:
            continue

        index = bisect_left(served, last)
        since = max(command.issued_at, served[index - 1] if index else 0)
        found.add_possible(since, served[index] if index < len(served) else None)
