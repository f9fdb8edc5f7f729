#!/usr/bin/env python3
"""Compares the drills of `rebound init` with plain servers that start from the same files.

Each case of drills.json adds lines to the files of a small deployment. Plain servers run the
crash drill in real time on the loopback interface. Rebound must agree on whether and when a
replica is promoted, and on whether all replicas are in sync at the end: with --server, and on the
model unless that is inconclusive. Exits with 1 if a case differs. The server must be 7.0 or later.
"""

import argparse
import json
import re
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from plain_servers import (
    Case,
    PlainProcess,
    parse_seconds,
    run_rebound,
    start_cluster,
    start_with_sentinels,
)

CASES = Path(__file__).resolve().with_name("drills.json")
# The phases of pings, gossip and election delays differ between any two runs.
TOLERANCE_SECONDS = 2.5
NEW_PRIMARY = re.compile(r"from ([\d.]+)s, when (\S+) died, until ([\d.]+)s, when (\S+) became one")


@dataclass
class Outcome:
    """The result of a drill."""

    # The seconds from the crash until a replica was promoted, if one was.
    failover: float | None
    in_sync: bool

    def agrees_with(self, other: "Outcome") -> bool:
        """Returns whether the outcomes differ only by timing jitter."""
        if self.failover is None or other.failover is None:
            return self == other
        is_near = abs(self.failover - other.failover) <= TOLERANCE_SECONDS
        return is_near and self.in_sync == other.in_sync

    def __str__(self) -> str:
        """Formats a cell of the table."""
        failover = "no failover" if self.failover is None else f"{self.failover:.1f} s"
        return failover if self.in_sync else f"{failover}, orphan"


def run_plain(nodes: list[PlainProcess], scenario: Path) -> Outcome:
    """Crashes and restarts the first node at the intervals of the scenario."""
    fields = json.loads(scenario.read_text())
    [step] = fields["timeline"]
    downtime = parse_seconds(step["do"]["crash"]["restart_after"])
    end = parse_seconds(fields["phases"]["load_until"]) - parse_seconds(step["at"])
    replicas = [node for node in nodes if "role:slave" in node.ask("INFO replication")]
    nodes[0].kill()
    crashed_at, failover = time.monotonic(), None
    while (elapsed := time.monotonic() - crashed_at) < downtime:
        if failover is None and any("role:master" in it.ask("INFO replication") for it in replicas):
            failover = elapsed
        time.sleep(0.1)
    nodes[0].start()
    time.sleep(end - downtime)
    links = [node.ask("INFO replication") for node in nodes]
    return Outcome(failover, not any("master_link_status:down" in link for link in links))


def run_simulated(rebound: Path, scenario: Path, *options: str | Path) -> Outcome | None:
    """Returns the outcome that Rebound reports, or None if it is inconclusive."""
    report = json.loads(run_rebound(rebound, "run", scenario, "--format=json", *options))
    if report["verdict"] == "inconclusive":
        return None
    gaps = (NEW_PRIMARY.search(finding["why"]) for finding in report["findings"])
    failovers = (float(gap[3]) - float(gap[1]) for gap in gaps if gap and gap[2] != gap[4])
    return Outcome(next(failovers, None), "orphaned-replica" not in report["findings_total"])


def compare(rebound: Path, server: Path, name: str, case: Case) -> bool:
    """Prints the outcomes of one case, and returns whether they agree."""
    is_cluster = "cluster-enabled yes" in case.get("node", [])
    kinds = {"node": 6} if is_cluster else {"node": 3, "sentinel": 3}
    names = [f"{kind}-{index}" for kind, count in kinds.items() for index in range(count)]
    with tempfile.TemporaryDirectory() as folder:
        scenario = Path(folder, "drill.json")
        with ExitStack() as cleanup:
            processes = [PlainProcess(server, Path(folder, own), cleanup) for own in names]
            files = (start_cluster if is_cluster else start_with_sentinels)(case, processes)
            options = ["--drill=crash", "--clients=1", "--set=pace.closed.think=200ms"]
            run_rebound(rebound, "init", *files, *options, "--out", scenario)
            plain = run_plain(processes[: kinds["node"]], scenario)
        # Even a short time without a primary then has a finding, which gives its length.
        fields = json.loads(scenario.read_text())
        fields.setdefault("checks", {})["no-primary"] = {"allowed_for": "100ms"}
        scenario.write_text(json.dumps(fields))
        real = run_simulated(rebound, scenario, "--server", server)
        model = run_simulated(rebound, scenario)
    agrees = real is not None and plain.agrees_with(real) and plain.agrees_with(model or plain)
    cells = "".join(f"{it or 'inconclusive'!s:22}" for it in (plain, real, model))
    print(f"{name:32}{cells}{'agrees' if agrees else 'DIFFERS'}", flush=True)
    return agrees


def main() -> int:
    """Runs the selected cases, and returns the exit code."""
    cases: dict[str, Case] = json.loads(CASES.read_text())
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--case", action="append", choices=cases, help="default: all")
    parser.add_argument("--jobs", type=int, default=5, help="cases at a time")
    arguments = parser.parse_args()
    rebound, server = arguments.rebound.absolute(), arguments.server.absolute()
    print(f"{'case':32}{'plain servers':22}{'--server':22}model", flush=True)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        names = arguments.case or cases
        results = list(pool.map(lambda name: compare(rebound, server, name, cases[name]), names))
    print(f"{sum(results)} of {len(results)} cases agree")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
