#!/usr/bin/env python3
"""Confirms a client recipe on plain servers, without Rebound: SIGSTOP freezes the primary.

The driver's events are judged as in the scorecard. Exits with 1 if the client does not survive.
"""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from plain_servers import HOST, PlainProcess, start_cluster, start_with_sentinels

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/scorecard"))

from drivers import driver_of
from events import Log
from matrix import SCORECARD, SETTINGS, Cell, read_libraries
from outcome import OVERTIME_SECONDS, judge_failover


def mark(name: str) -> str:
    return f"MARK {time.time_ns() // 10**6} {name}"


def addresses(processes: list[PlainProcess]) -> str:
    return ",".join(f"{HOST}:{process.port}" for process in processes)


def await_workloads(log: Path, cell: Cell) -> None:
    """Returns 2 s after each workload has been served."""
    deadline = time.monotonic() + 120
    while not all(Log(log.read_text().splitlines()).served(name) for name in cell.workloads):
        if time.monotonic() > deadline:
            sys.exit(f"the driver did not start all workloads:\n{log.read_text()[-2000:]}")
        time.sleep(0.5)
    time.sleep(2)


def freeze(primary: PlainProcess, replica: PlainProcess, bound: int) -> list[str]:
    """Stops the primary for good, and returns the marks of the run."""
    marks = [mark("fault")]
    assert primary.process
    primary.process.send_signal(signal.SIGSTOP)

    deadline = time.monotonic() + 60
    while "role:master" not in replica.ask("INFO replication"):
        if time.monotonic() > deadline:
            sys.exit("the servers did not fail over")
        time.sleep(0.1)

    marks.append(mark("recovered"))
    time.sleep(bound + OVERTIME_SECONDS)
    return [*marks, mark("end")]


def run(server: Path, cell: Cell, cleanup: ExitStack) -> list[str]:
    """Returns the marks and the driver's output."""
    command = [*driver_of(cell).build(), cell.driver_case]
    folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))

    def create(kind: str, count: int) -> list[PlainProcess]:
        return [PlainProcess(server, folder / f"{kind}-{index}", cleanup) for index in range(count)]

    if cell.mode == "cluster":
        nodes = create("node", 6)
        sentinels = []
        replica = nodes[3]
        start_cluster({"node": ["cluster-enabled yes"]}, nodes)
    else:
        nodes = create("node", 2)
        sentinels = create("sentinel", 3)
        replica = nodes[1]
        start_with_sentinels({"sentinel": ["sentinel failover-timeout shop 4000"]}, nodes + sentinels)

    environment = os.environ | {
        "REBOUND_MODE": cell.mode,
        "REBOUND_NODES": addresses(nodes),
        "REBOUND_SENTINELS": addresses(sentinels),
        "REBOUND_SERVICE": "shop",
    }
    log = folder / "driver.log"
    with log.open("w") as output:
        driver = subprocess.Popen(command, cwd=SCORECARD, env=environment, stdout=output, stderr=output)
    cleanup.callback(driver.kill)

    await_workloads(log, cell)
    marks = freeze(nodes[0], replica, cell.library.bound(cell.mode))
    return marks + log.read_text().splitlines()


def main() -> int:
    libraries = {library.name: library for library in read_libraries()}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", type=Path, help="valkey-server")
    parser.add_argument("library", choices=libraries)
    parser.add_argument("mode", choices=["sentinel", "cluster"])
    parser.add_argument("settings", choices=SETTINGS)
    options = parser.parse_args()

    library = libraries[options.library]
    if options.mode not in library.modes:
        parser.error(f"{library.name} has only the modes {', '.join(library.modes)}")

    cell = Cell(library, options.mode, "frozen-primary", options.settings)
    with ExitStack() as cleanup:
        log = Log(run(options.server.resolve(), cell, cleanup))

    bound = library.bound(cell.mode)
    outcome = judge_failover(cell.case, log, cell.workloads, bound, library.keeps_jobs)
    print(f"{library.label}, {options.mode}, {options.settings}: {outcome.describe()}")
    return 1 if outcome.failures else 0


if __name__ == "__main__":
    sys.exit(main())
