"""The evidence of one run, and its collection from the events of modelled clients.

Times are in seconds since the start of the run.
"""

import math
import re
from collections import Counter, defaultdict
from dataclasses import dataclass

MAX_SILENCE = 1.0
# The longest pause that counts once the client's other kind of request is served.
MAX_IDLENESS = 0.25
# Seconds for the round trips of a connection's setup and of a request.
TOLERANCE = 0.01
UNITS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1, "m": 60}
STREAM = re.compile(r"receives (?:.*replication stream.*|\S+ bytes) from \S+ sent (\S+) earlier")
ROLE = re.compile(r"(?:starts as|is|\w+ itself: it is) a (?:primary|replica of `?([^ ,`]+))")


class RunError(Exception):
    """Rebound or the program did not produce a result."""


@dataclass(frozen=True)
class Bounds:
    """The least and the greatest value of a figure that fit the evidence."""

    low: float
    high: float

    def __contains__(self, value: float) -> bool:
        return self.low <= value <= self.high

    def __str__(self) -> str:
        return f"{self.low:g}" if self.low == self.high else f"{self.low:g} to {self.high:g}"


ZERO = Bounds(0, 0)


@dataclass
class Request:
    kind: str
    shard: object
    start: float
    end: float | None = None
    served: bool = False


@dataclass
class Gap:
    """The time from a request until the client is next served in that kind and shard.

    The outage's length is between `low` and `high`, because a client cannot tell when service was
    lost between two requests. `end` is infinite if the client was never served again.
    """

    client: str
    kind: str
    start: float
    end: float
    low: float
    high: float
    is_endless: bool = False


@dataclass
class Evidence:
    """`lost_writes` is `None` if the program could not read a shard back."""

    gaps: list[Gap]
    lost_writes: int | None
    # The faults, and the changes of a node's state.
    changes: list[dict]
    duplicates: Bounds
    resends: int = 0
    # The resends whose reply was not the one that a single execution gives.
    misled: int = 0
    lost_messages: Bounds = ZERO
    probe_lost_writes: int = 0
    # The time for which the program's writes were still being lost after a promotion.
    time_at_old_primary: float = 0


# The key is the client and the number of its command.
Requests = dict[tuple[str, int], Request]


def parse_seconds(text: str) -> float:
    return sum(float(count) * UNITS[unit] for count, unit in re.findall(r"([\d.]+)([a-z]+)", text))


def find_gaps(
    requests: Requests, load_ends: float, run_ends: float, max_silence: float
) -> list[Gap]:
    streams, gaps, served_between = defaultdict(list), [], []
    for (client, _), request in requests.items():
        streams[client, request.kind, request.shard].append(request)
    for (client, kind, shard), stream in streams.items():
        others = streams.get((client, "read" if kind == "write" else "write", shard), [])
        other_ends = [other.end for other in others if other.served and other.end]
        failed, last_served = [], stream[0].start
        for request in [*stream, Request(kind, None, load_ends, math.inf, served=True)]:
            if not request.served:
                failed.append(request)
                continue
            start, is_last = (failed[0] if failed else request).start, request.end == math.inf
            last_failure = (failed[-1].end or load_ends) if failed else start
            is_silent = request.start - last_failure > max_silence
            low = high = (max(load_ends, last_failure) if is_last else request.end) - start
            if is_silent:
                low = last_failure - start
                high -= request.start - last_failure - max_silence
            elif is_last:
                low = min(load_ends, last_failure) - start
                high = run_ends - start
            idle = [end for end in other_ends if last_failure < end < request.start - MAX_IDLENESS]
            if failed and idle:
                low = min(low, min(idle) - start)
            if failed or low > 0.002:
                high += min(start - last_served, max_silence)
            if failed or not is_last:
                is_endless = is_last and not is_silent
                gaps.append(Gap(client, kind, start, request.end, low, high, is_endless))
                served_between.append((last_served, request.end))
            failed, last_served = [], request.end
    # A client is not silent while other requests of its own wait or fail.
    long_gaps = [gap for gap in gaps if gap.low > 0.002]
    for gap, (earliest, latest) in zip(gaps, served_between, strict=True):
        since, until = gap.start, gap.start + gap.low
        for other in long_gaps if gap.low > 0 and gap.high > 0.002 else []:
            is_near = (
                other.start <= until + max_silence
                and since <= other.start + other.low + max_silence
            )
            if other.client == gap.client and is_near:
                since, until = min(since, other.start), max(until, other.start + other.low)
                gap.high = max(gap.high, min(until, latest) - max(since - max_silence, earliest))
    return gaps


def parse_requests(events: list[dict], scenario: dict) -> Requests:
    """In a cluster, a request has no shard unless a node executed it."""
    is_cluster, requests = "cluster" in scenario, {}
    shards = {node["name"]: node.get("replica_of", node["name"]) for node in scenario["nodes"]}
    for event in (event for event in events if event["command"] is not None):
        words, now, name = event["words"], event["at_ns"] / 1e9, (event["who"], event["command"])
        if words.startswith("issues "):
            kind = {"SET": "write", "GET": "read"}[words.split()[1]]
            requests[name] = Request(kind, None if is_cluster else 0, now)
        elif outcome := re.match(r"\w+ #\d+ (is served|fails)", words):
            requests[name].end, requests[name].served = now, outcome[1] == "is served"
        elif is_cluster and "passes all gates" in words:
            requests[event["other"], event["command"]].shard = shards[event["who"]]
    return requests


def find_lost_writes(events: list[dict], scenario: dict, requests: Requests) -> set[tuple]:
    """Follows each acknowledged write through replication, full resyncs and restarts."""
    writes = {
        name for name, request in requests.items() if request.kind == "write" and request.served
    }
    # For each node, the time at which each write arrived.
    memory = {node["name"]: {} for node in scenario["nodes"]}
    disk, upstream, primaries, resyncing = {}, {}, set(), set()
    for event in (event for event in events if event["who"] in memory):
        node, other, words, now = event["who"], event["other"], event["words"], event["at_ns"] / 1e9
        if (other, event["command"]) in writes and "passes all gates" in words:
            memory[node].setdefault((other, event["command"]), now)
        elif other and other == upstream.get(node) and (stream := STREAM.match(words)):
            # The delay is rounded to four digits or more.
            sent = now - parse_seconds(stream[1]) * 0.999
            for write in memory[other].keys() - memory[node].keys():
                if memory[other][write] <= sent:
                    memory[node][write] = now
        elif words.startswith("starts a full resync"):
            resyncing.add(other)
        elif role := ROLE.match(words):
            if words.startswith("starts") and not scenario["config"].get("appendonly"):
                memory[node] = dict(disk.get(node, {}))
            primaries = primaries - {node} if role[1] else primaries | {node}
            upstream[node] = role[1] if "link up" in words else None
            if upstream[node] and node in resyncing:
                resyncing.remove(node)
                memory[node] = dict.fromkeys(memory[upstream[node]], now)
                disk[node] = dict(memory[node])
        elif event["kind"] == "fault" and re.search("exits|crashes|goes down", words):
            primaries.discard(node)
            if "exits cleanly" in words:
                disk[node] = dict(memory[node])
    return writes.difference(*(memory[node] for node in primaries or memory))


def select_changes(events: list[dict]) -> list[dict]:
    return [event for event in events if event["kind"] in ("fault", "node")]


def collect_drill_evidence(events: list[dict], scenario: dict, requests: Requests) -> Evidence:
    lost = find_lost_writes(events, scenario, requests)
    lost_by_probes = sum("-writer/" in client for client, _ in lost)

    # A second `SET` has an effect only if another came in between, and events do not show keys.
    executions = Counter(
        (event["other"], event["command"])
        for event in events
        if event["command"] is not None and "passes all gates" in event["words"]
    )
    repetitions = sum(
        count - 1 for name, count in executions.items() if requests[name].kind == "write"
    )

    load_ends = parse_seconds(scenario["phases"]["load_until"])
    # Modelled clients are done when their last command has ended.
    run_ends = max(load_ends, *(request.end or math.inf for request in requests.values()))
    return Evidence(
        gaps=find_gaps(requests, load_ends, run_ends, MAX_SILENCE),
        lost_writes=len(lost) - lost_by_probes,
        changes=select_changes(events),
        duplicates=Bounds(0, repetitions),
        probe_lost_writes=lost_by_probes,
    )
