#!/usr/bin/env python3
"""Runs every drill of `rebound init` once on every server, and checks its result.

The servers take the modes in turn, with and without an AOF. A drill passes if its fault takes
effect, the expected node is the primary at the end, its replica is in sync, and the clients have
recovered. rolling-upgrade leads to the next newer server of the same product, so the newest one
takes part only as a target. Exits with 1 if a drill fails.
"""

import argparse
import itertools
import json
import os
import random
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

MODES = ["standalone", "sentinel", "cluster"]
# The modes of the drills that do not fit all of them.
DRILL_MODES = {
    # Nothing would promote the lagging replica of a standalone primary.
    "lagging-replica": ["sentinel", "cluster"],
    "lost-majority": ["sentinel", "cluster"],
    # Only a managed service with a primary endpoint has these failovers.
    "planned-readonly": ["standalone"],
    "planned-online": ["standalone"],
}
# The faults that last until Sentinel or a cluster has replaced the primary.
LONG_FAULTS = {"crash", "silent-host", "split-brain", "zone-loss", "lagging-replica"}
# The findings that asynchronous replication allows in a drill. Their checks are off, because a
# finding costs further runs.
EXPECTED_FINDINGS = {
    "duplicate-write",
    "error-surfaced",
    "lost-write",
    "no-primary",
    "stale-read",
    "two-primaries",
}


@dataclass(frozen=True, order=True)
class Server:
    """A server binary. Servers sort by product and release."""

    product: str
    release: tuple[int, ...]
    path: Path

    def __str__(self) -> str:
        """Returns the version as `rebound init` reads it."""
        return f"{self.product}-{'.'.join(map(str, self.release))}"


@dataclass(frozen=True)
class Case:
    """One run of a drill."""

    # The first server, and for an upgrade the one that replaces it.
    servers: tuple[Server, ...]
    drill: str
    mode: str
    appendonly: str

    def replaces_primary(self) -> bool:
        """Returns whether the first replica must be the primary at the end."""
        if self.drill == "lost-majority":
            # When the majority returns, a cluster's replica considers its data too old.
            return self.mode == "sentinel"
        if self.drill in LONG_FAULTS:
            return self.mode != "standalone"
        return self.drill in ("planned-failover", "planned-readonly")

    def stopped_node(self, primary: str, replica: str) -> str | None:
        """Returns the node that the drill leaves stopped, given the nodes' first roles."""
        if self.drill in ("lagging-replica", "lost-majority"):
            return primary

        # Without a coordinated failover, Sentinel fails back after the successor has shut down.
        server = self.servers[0]
        is_coordinated = server.product == "valkey" and server.release >= (9, 0)
        if self.drill == "failback" and self.mode == "sentinel" and not is_coordinated:
            return replica
        return None

    def breaks_replication(self) -> bool:
        """Returns whether a replica must resync."""
        if self.drill == "split-brain":
            # A standalone primary keeps its clients, and its replication link survives.
            return self.mode != "standalone"
        # The service hides an online replacement, so that drill changes no role.
        return self.drill not in ("client-partition", "planned-online")


def identify(path: str) -> Server:
    """Asks a binary for its version."""
    text = subprocess.check_output([path, "--version"], text=True)
    [release] = re.findall(r" v=([\d.]+)", text)
    product = "redis" if text.startswith("Redis") else "valkey"
    return Server(product, tuple(map(int, release.split("."))), Path(path).absolute())


def list_drills(rebound: Path) -> list[str]:
    """Returns the drills that the help names, so that a new one cannot be forgotten."""
    text = " ".join(subprocess.check_output([rebound, "init", "--help"], text=True).split())
    [values] = re.findall(r"--drill <DRILL>.*?\[possible values: (.*?)\]", text)
    return str(values).split(", ")


def add_final_steps(drill: dict[str, Any], case: Case) -> None:
    """Ends a drill with steps that apply only if the first shard has the expected roles."""
    node = next(node for node in drill["nodes"] if "replica_of" in node)
    primary, replica = node["replica_of"], node["name"]
    stopped = case.stopped_node(primary, replica)
    if case.replaces_primary():
        primary, replica = replica, primary

    healed = drill["phases"]["faults_until"]
    end = int(drill["phases"]["load_until"].removesuffix("s"))
    drill["phases"] |= {"faults_until": f"{end + 2}s", "load_until": f"{end + 3}s"}

    if stopped:
        drill["timeline"].append({"at": healed, "do": {"restart": {"node": stopped}}})
    drill["timeline"] += [
        # The slot of this key belongs to the first shard.
        {"at": f"{end}s", "do": {"send": {"node": primary, "run": ["SET {b}final 1"]}}},
        {"then": True, "wait_for": {"node": replica, "is": "in-sync"}},
    ]


def find_problems(sweep: dict[str, Any], case: Case) -> list[str]:
    """Returns the ways in which the result of a drill is wrong."""
    problems = [f"a step was not applied: {step}" for step in sweep["steps"] if not step["applied"]]
    if not sweep["verdicts"]["clean"]:
        problems.append(f"the run is not clean: {sweep['findings']}")
    if case.breaks_replication() and not sweep.get("resyncs"):
        problems.append("no replica had to resync")
    if sweep["commands"]["unfinished"] or not sweep["commands"]["served"]:
        problems.append(f"the clients did not recover: {sweep['commands']}")
    return problems


def run_case(rebound: Path, case: Case) -> bool:
    """Prints the result of a case, and returns whether it passes."""
    first, *targets = case.servers
    init = ["init", "valkey.conf", "--out=drill.json", "--no-variations", f"--drill={case.drill}"]
    init += [f"--mode={case.mode}", "--replicas=1", "--clients=1"]
    init += [f"--from={first}", *(f"--to={target}" for target in targets)]
    if case.drill in ("planned-readonly", "planned-online"):
        init.append("--platform=elasticache")

    # A sweep, unlike a run, does not repeat the seed to explain it.
    sweep = ["sweep", "drill.json", "--seeds=1", "--json", "--set=pace.closed.think=500ms"]
    sweep += [f"--server={own.path}" for own in case.servers]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "valkey.conf").write_text(f"appendonly {case.appendonly}\n")
        execute = partial(subprocess.run, cwd=folder, capture_output=True, text=True, check=False)
        ended, report = execute([rebound, *init]), None
        if ended.returncode == 0:
            file = Path(folder, "drill.json")
            drill = json.loads(file.read_text())
            drill["checks"] = {check: {"enabled": False} for check in EXPECTED_FINDINGS}
            add_final_steps(drill, case)
            file.write_text(json.dumps(drill))
            ended = execute([rebound, *sweep])
            report = json.loads(ended.stdout) if ended.returncode in (0, 1, 3) else None
    problems = find_problems(report, case) if report else [ended.stderr]
    name = f"{first!s:15}{case.drill:18}{case.mode:12}appendonly {case.appendonly:5}"
    print(name + ("FAILED" if problems else "passed"), *problems, sep="\n    ", flush=True)
    return not problems


def main() -> int:
    """Runs the selected cases, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("servers", type=identify, nargs="+")
    parser.add_argument("--drill", action="append", help="default: all")
    parser.add_argument("--mode", action="append", choices=MODES, help="default: all")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="cases at a time")
    parser.add_argument("--sample", type=int, metavar="N", help="run a fixed random choice of N cases")
    arguments = parser.parse_args()
    rebound, servers = arguments.rebound.absolute(), sorted(arguments.servers)
    alone: list[tuple[Server, ...]] = [(server,) for server in servers]
    upgrades = [(old, new) for old, new in itertools.pairwise(servers) if old.product == new.product]
    variants = [(mode, appendonly) for appendonly in ("no", "yes") for mode in arguments.mode or MODES]
    cases = []
    for row, drill in enumerate(list_drills(rebound)):
        modes = DRILL_MODES.get(drill, MODES)
        fitting = [(mode, appendonly) for mode, appendonly in variants if mode in modes]
        if fitting and (not arguments.drill or drill in arguments.drill):
            for column, binaries in enumerate(upgrades if drill == "rolling-upgrade" else alone):
                cases.append(Case(binaries, drill, *fitting[(row + column) % len(fitting)]))
    if arguments.sample is not None and arguments.sample < len(cases):
        print(f"A sample of {arguments.sample} of the {len(cases)} drills:")
        cases = random.Random(0).sample(cases, arguments.sample)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(partial(run_case, rebound), cases))
    print(f"{sum(results)} of {len(results)} drills pass")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
