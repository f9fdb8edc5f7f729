"""Compares the paths that Rebound prints with the programs' own records. See README.md.

    compare.py REBOUND [--server PATH] [--failover NAMES] [--only LIBRARY,…] [--jobs N]

Exits with 1 if a path is wrong, or if a program whose calls all succeeded is failed for a redirect.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path
from typing import Any

from record import BROADCASTS, Attempt, Call, Record

HERE = Path(__file__).resolve().parent
INSTALLED = HERE.parent / "scorecard" / "target"
PYTHON = [str(INSTALLED / "python/bin/python"), "-B", str(HERE / "program.py")]
PROGRAMS = {
    "redis-py": [*PYTHON, "sync"],
    "redis-py-asyncio": [*PYTHON, "asyncio"],
    "ioredis": ["node", str(HERE / "program.cjs"), "ioredis"],
    "node-redis": ["node", str(HERE / "program.cjs"), "node-redis"],
    "go-redis": [str(INSTALLED / "paths/go-redis"), str(HERE / "workload.json")],
    "valkey-go": [str(INSTALLED / "paths/valkey-go"), str(HERE / "workload.json")],
}
WORKLOAD = json.loads((HERE / "workload.json").read_text())

# The last node that a line names before any remark is the one that received the command.
HOP = re.compile(r"(?:follows|does not follow) .*?redirect \d+ of .* from `([^`]+)`.* to `([^`]+)`")
UNCERTAIN = "a new, identical command"

# A redirected attempt, its resend, and the nodes of both.
RecordedHop = tuple[Attempt, Attempt, tuple[str, str]]


@dataclass
class PrintedCommand:
    """What the replay says about one command."""

    issued_ns: int
    name: str
    hops: list[tuple[str, str]] = field(default_factory=list)
    is_uncertain: bool = False
    end: str = ""


@dataclass
class Nodes:
    """The scenario's nodes, whose addresses are in their order."""

    names: dict[str, str]
    shards: dict[str, str]

    @staticmethod
    def of(scenario: dict[str, Any]) -> "Nodes":
        nodes = scenario["nodes"]
        return Nodes(
            names={f"192.0.2.{index}": node["name"] for index, node in enumerate(nodes, 1)},
            shards={node["name"]: node.get("replica_of", node["name"]) for node in nodes},
        )

    def receiver(self, attempt: Attempt) -> str:
        return self.names.get(attempt.connection.peer, attempt.connection.peer)


def read_replay(lines: list[str]) -> tuple[Record, list[PrintedCommand]]:
    record = Record()
    commands: dict[tuple[str, int], PrintedCommand] = {}
    for line in map(json.loads, lines):
        words, key = line["words"], (line["who"], line["command"])
        if words.startswith("prints: @ "):
            record.add(line["at_ns"], words.removeprefix("prints: @ "))
        elif line["kind"] != "command" or line["command"] is None:
            continue
        elif words.startswith("issues "):
            commands[key] = PrintedCommand(line["at_ns"], words.split()[1])
        elif hop := HOP.match(words):
            commands[key].hops.append((hop[1], hop[2]))
            commands[key].is_uncertain |= UNCERTAIN in words
        elif "after it was issued" in words:
            commands[key].end = words
        else:
            raise ValueError(f"unknown line of the replay: {words}")
    return record, list(commands.values())


def is_same_request(earlier: Attempt, later: Attempt) -> bool:
    """A library may abandon a transaction at its first error, and then send all of it."""
    return later.words[: len(earlier.words)] == earlier.words


def recorded_hops(call: Call, nodes: Nodes) -> Iterator[RecordedHop]:
    """Yields each redirect with each attempt that can be its resend.

    That is the next one with the same words, unless the call has several equal commands.
    """
    commands = WORKLOAD[call.number % len(WORKLOAD)]["commands"]
    for index, earlier in enumerate(call.attempts):
        if not earlier.is_redirected:
            continue
        resends = [later for later in call.attempts[index + 1 :] if is_same_request(earlier, later)]
        has_twins = commands.count(b" ".join(earlier.words).decode()) > 1
        for later in resends if has_twins else resends[:1]:
            yield earlier, later, (nodes.receiver(earlier), nodes.receiver(later))


def can_assign(hops: list[tuple[str, str]], recorded: list[RecordedHop]) -> bool:
    """Returns whether each hop can have its own redirect and resend, by bipartite matching."""
    redirects = Counter(source for source, _ in hops)
    sources = {earlier: ends[0] for earlier, _, ends in recorded}
    available = Counter(sources.values())
    owners: dict[Attempt, int] = {}

    def place(index: int, tried: set[Attempt]) -> bool:
        for _, later, ends in recorded:
            if ends == hops[index] and later not in tried:
                tried.add(later)
                if later not in owners or place(owners[later], tried):
                    owners[later] = index
                    return True
        return False

    return redirects <= available and all(place(index, set()) for index in range(len(hops)))


def check_redirects(call: Call, commands: list[PrintedCommand], nodes: Nodes) -> Iterator[str]:
    recorded = list(recorded_hops(call, nodes))
    hops = [hop for command in commands if not command.is_uncertain for hop in command.hops]
    if not can_assign(hops, recorded):
        yield f"the printed hops {hops} are not among {[ends for *_, ends in recorded]}"

    # A call that succeeded has resent every redirected command.
    redirects = sum(attempt.is_redirected for attempt in call.attempts)
    is_certain = not any(command.is_uncertain for command in commands)
    if call.has_succeeded and is_certain and len(hops) != redirects:
        yield f"it succeeded after {redirects} redirects, but {len(hops)} hops were printed"
    if call.has_succeeded and any("fails: the redirect" in command.end for command in commands):
        yield "it succeeded, but a redirect is said to have reached the application"


def check_broadcast(call: Call, commands: list[PrintedCommand], nodes: Nodes) -> Iterator[str]:
    """A refused part has failed, unless the call then sent it to the same shard again."""

    def shard(attempt: Attempt) -> str | None:
        return nodes.shards.get(nodes.receiver(attempt))

    parts = [attempt for attempt in call.attempts if BROADCASTS.intersection(attempt.words)]
    refused = sum(
        shard(part) not in map(shard, call.attempts[part.sent_before_error :])
        for part in parts
        if (part.error or "").startswith("READONLY")
    )
    printed = sum("fails" in command.end and "READONLY" in command.end for command in commands)
    if parts and printed != refused:
        yield f"{refused} parts of the broadcast ended with READONLY, but {printed} were printed"


def was_redirected_twice(call: Call) -> bool:
    redirected = [attempt for attempt in call.attempts if attempt.is_redirected]
    return any(is_same_request(earlier, later) for earlier, later in combinations(redirected, 2))


def check_row(row: dict[str, Any], replay: list[str], totals: Counter[str]) -> Iterator[str]:
    record, commands = read_replay(replay)
    nodes = Nodes.of(row["scenario"])
    starts = [call.since_ns for call in record.calls]
    by_call = defaultdict(list)
    for command in commands:
        by_call[bisect_right(starts, command.issued_ns) - 1].append(command)

    for index, call in enumerate(record.calls):
        for check in (check_redirects, check_broadcast):
            for problem in check(call, by_call[index], nodes):
                yield f"call {call.number} at {call.since_ns / 1e9:.6f}s: {problem}"

    has_succeeded = all(call.has_succeeded is not False for call in record.calls)
    for failure in row["failures"]:
        if failure["check"] == "bounce":
            if not any(map(was_redirected_twice, record.calls)):
                yield "no call was redirected twice, but the program failed bounce"
        elif has_succeeded and failure.get("cause") == "REDIRECT":
            yield f"all calls succeeded, but the program failed {failure['check']}"

    totals["runs"] += 1
    totals["runs without a failed call"] += has_succeeded
    totals["calls"] += len(record.calls)
    totals["paths"] += sum(bool(command.hops) for command in commands)
    totals["unknown paths"] += sum(command.is_uncertain for command in commands)
    totals["refused parts"] += sum("READONLY" in command.end for command in commands)


def run(command: list[str]) -> str:
    environment = {**os.environ, "NODE_PATH": str(INSTALLED / "node/node_modules")}
    ended = subprocess.run(command, capture_output=True, text=True, env=environment, check=False)
    if ended.returncode not in (0, 1, 3):
        raise RuntimeError(f"{' '.join(command)}: {ended.stderr}")
    return ended.stdout


def compare(library: str, options: argparse.Namespace) -> Counter[str]:
    server = ["--server", options.server] if options.server else []
    program = ["--format", "json", "--", *PROGRAMS[library]]
    totals: Counter[str] = Counter()

    with tempfile.TemporaryDirectory() as folder:
        test = ["test", "--mode", "cluster", "--max-time", "0", "--duration", "5s", "--jobs", "1"]
        test += [
            "--failover",
            options.failover,
            "--keep",
            folder,
            *(server or ["--version", "9.1"]),
        ]
        report = json.loads(run([options.rebound, *test, *program]))

        for row in report["programs"][0]["failovers"]:
            if "scenario" not in row:
                continue
            scenario = Path(folder, "replayed.json")
            scenario.write_text(json.dumps(row["scenario"]))
            replay = ["replay", str(scenario), "--seed", row["scenario"]["reproduces"]["seed"]]
            replay += ["--all", "--kind", "command", "--kind", "log", *server]

            lines = run([options.rebound, *replay, *program]).splitlines()
            for problem in check_row(row, lines, totals):
                print(f"WRONG {library}, {row['failover']}: {problem}", flush=True)
                totals["wrong"] += 1

    print(f"{library}: {describe(totals)}", flush=True)
    return totals


def describe(totals: Counter[str]) -> str:
    names = [
        "runs",
        "runs without a failed call",
        "calls",
        "paths",
        "unknown paths",
        "refused parts",
        "wrong",
    ]
    return ", ".join(f"{totals[name]} {name}" for name in names)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound")
    parser.add_argument("--server")
    parser.add_argument("--failover", default="all")
    parser.add_argument("--only", default=",".join(PROGRAMS))
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()

    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda library: compare(library, options), options.only.split(",")))
    print(f"total: {describe(sum(results, Counter()))}")

    # A program without any redirect has checked nothing.
    return int(any(totals["wrong"] or not totals["paths"] for totals in results))


if __name__ == "__main__":
    sys.exit(main())
