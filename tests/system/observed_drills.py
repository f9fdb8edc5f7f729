#!/usr/bin/env python3
"""Compares the predictions of `rebound drill --cli` with real faults in plain deployments.

A writer measures the outage and the lost writes in each of several trials. The predicted outage must
be within 20% or one second of the measured range, and some trial must agree on whether writes are
lost. MONITOR checks that collecting only reads. valkey-cli must be in PATH or beside the server.
"""

import argparse
import json
import math
import os
import re
import signal
import socket
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from plain_servers import (
    HOST,
    Case,
    PlainProcess,
    parse_seconds,
    run_rebound,
    start_cluster,
    start_with_sentinels,
)


class Deployment(NamedTuple):
    """The processes, their settings, and the drill to apply."""

    drill: str
    nodes: int
    sentinels: int
    lines: Case


class Harm(NamedTuple):
    """An answer. An outage that lasts until the drill's own restart is infinite."""

    outage: float
    loses_writes: bool


AOF, CLUSTER, CRASH = "appendonly yes", "cluster-enabled yes", "crash"
SLOW = ["sentinel down-after-milliseconds shop 8000"]
PASSWORDS = {"node": ["requirepass a", "masterauth a"], "sentinel": ["sentinel auth-pass shop a"]}
DEPLOYMENTS = {
    "sentinel": Deployment(CRASH, 3, 3, PASSWORDS),
    "slow-quorum": Deployment(CRASH, 2, 3, {"sentinel-1": SLOW, "sentinel-2": SLOW}),
    "one-sentinel": Deployment(CRASH, 2, 1, {"node": [AOF]}),
    "priority-0": Deployment(CRASH, 2, 3, {"node-1": ["replica-priority 0"]}),
    "min-replicas": Deployment(CRASH, 2, 3, {"node": ["min-replicas-to-write 1"]}),
    "empty-restart": Deployment("quick-restart", 3, 3, {"node": ['save ""'], "sentinel": SLOW}),
    "aof-restart": Deployment("quick-restart", 2, 0, {"node": [AOF]}),
    "silent-host": Deployment("silent-host", 3, 5, {"sentinel": SLOW}),
    "standalone": Deployment(CRASH, 2, 0, {}),
    "cluster": Deployment(CRASH, 6, 0, {"node": [CLUSTER]}),
    "slow-cluster": Deployment("silent-host", 6, 0, {"node": [CLUSTER, "cluster-node-timeout 8000"]}),
    "no-failover": Deployment(
        CRASH, 6, 0, {"node": [CLUSTER, AOF], "node-3": ["cluster-replica-no-failover yes"]}
    ),
}
# The first node of a cluster has the slot of this key.
WRITE = b"AUTH probe probe\r\nINCR b\r\n"
# These are the documented commands, those of valkey-cli itself, and those of Sentinels.
READ_ONLY = re.compile(
    r'\] "(info|auth|ping|cluster" "nodes|client" "(list|setname)|config" "get'
    r'|(subscribe|publish)" "__sentinel__:hello)"',
    re.IGNORECASE,
)


def exchange(port: int, request: bytes) -> list[bytes]:
    """Returns the lines of the replies on a new connection, or none after a failure."""
    with suppress(OSError), socket.create_connection((HOST, port), timeout=0.2) as connection:
        connection.sendall(request)
        return connection.recv(4096).split()
    return []


def write_until(end: float, processes: list[PlainProcess], log: list[tuple[float, int]]) -> None:
    """Increments a counter at the node that a Sentinel names, or else at any that accepts."""
    ports = [process.port for process in processes]
    while time.monotonic() < end:
        if processes[-1].kind == "sentinel":
            address = exchange(processes[-1].port, b"SENTINEL get-master-addr-by-name shop\r\n")
            ports = [int(port) for port in address[-1:]]
        for port in ports:
            reply = b"".join(exchange(port, WRITE)[1:2])
            if reply.startswith(b":"):
                log.append((time.monotonic(), int(reply[1:])))
                ports = [port, *(other for other in ports if other != port)]
                break
        time.sleep(0.05)


def measure(processes: list[PlainProcess], drill: str, downtime: float) -> Harm:
    """Applies the fault to the first node. A stopped process stands for a silent host."""
    log: list[tuple[float, int]] = []
    end, primary = time.monotonic() + downtime + 9, processes[0]
    writer = threading.Thread(target=write_until, args=(end, processes, log))
    writer.start()
    time.sleep(3)
    if primary.process:
        primary.process.send_signal(signal.SIGSTOP if drill == "silent-host" else signal.SIGKILL)
    time.sleep(downtime)
    primary.kill()
    primary.start()
    writer.join()
    times, counts = zip(*log, strict=True)
    outage = max(later - earlier for earlier, later in pairwise([*times, end]))
    needs_restart = drill != "quick-restart" and outage >= downtime
    is_lost = any(later <= earlier for earlier, later in pairwise(counts))
    return Harm(math.inf if needs_restart else outage, is_lost)


def predict(rebound: Path, case: Deployment, ports: list[int], nodes: list[PlainProcess]) -> tuple[Harm, float]:
    """Returns the answer from the state that the `ports` lead to, and the fault's length."""
    with ExitStack() as cleanup:
        monitors = [cleanup.enter_context(socket.create_connection((HOST, n.port))) for n in nodes]
        for monitor in monitors:
            monitor.sendall(b"AUTH probe probe\r\nMONITOR\r\n")
        login = " -a a" if "requirepass" in nodes[0].original.read_text() else ""
        clis = [f"--cli=valkey-cli -h {HOST} -p {port}{login}" for port in ports]
        options = [f"--drill={case.drill}", "--max-lost-writes=0", "--no-variations", "--format=json"]
        # The outage depends on the clients, so they must resemble the one prompt writer.
        client = "sentinel-aware" if case.sentinels else "warm"
        options += [f"--client={client}", "--clients=1", "--no-advice"]
        options += [f"--set={timeout}=200ms" for timeout in ("command_timeout", "dial_timeout")]
        report = json.loads(run_rebound(rebound, "drill", *clis, *options))
        for monitor in monitors:
            commands = monitor.recv(1 << 20).decode().splitlines()[2:]
            if not commands or not all(map(READ_ONLY.search, commands)):
                raise RuntimeError(commands)
    figures = report["drills"][0]["figures"]
    if not figures or not figures["is_conclusive"]:
        raise RuntimeError(report["drills"][0]["reason"])
    [fault] = report["scenario"]["timeline"][0]["do"].values()
    # A few real trials show the usual outage, whereas the figures have that of the worst seed.
    outage = report["drills"][0]["sample"]["runs"][0]["harm"]["write_outage"]
    seconds = outage["ns"] / 1e9 if isinstance(outage, dict) else math.inf
    downtime = parse_seconds(fault.get("lasts") or fault["restart_after"])
    return Harm(seconds, figures["measured"]["lost_writes"] > 0), downtime


def run_trial(rebound: Path, server: Path, case: Deployment, trial: int) -> tuple[Harm, Harm]:
    """Returns the predicted and the measured harm. Each trial enters at another process."""
    kinds = {"node": case.nodes, "sentinel": case.sentinels}
    names = [f"{kind}-{index}" for kind, count in kinds.items() for index in range(count)]
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        processes = [PlainProcess(server, Path(folder, name), cleanup) for name in names]
        start = start_cluster if CLUSTER in case.lines.get("node", []) else start_with_sentinels
        start(case.lines, processes)
        ports = [processes[trial % 3 - 1].port]
        # No server lists its Sentinels.
        if case.sentinels and ports != [processes[-1].port]:
            ports.append(processes[-1].port)
        predicted, downtime = predict(rebound, case, ports, processes[: case.nodes])
        return predicted, measure(processes, case.drill, downtime)


def compare(rebound: Path, server: Path, name: str, trials: int) -> bool:
    """Prints the answers for one deployment, and returns whether they agree."""
    results = [run_trial(rebound, server, DEPLOYMENTS[name], trial) for trial in range(trials)]
    predicted, measured = zip(*results, strict=True)
    low, high = min(measured).outage, max(measured).outage
    agrees = all(
        min(low * 0.8, low - 1) <= harm.outage <= max(high * 1.2, high + 1)
        and any(harm.loses_writes == real.loses_writes for real in measured)
        for harm in predicted
    )
    cells = (
        ", ".join(f"{harm.outage:.1f}{' loss' * harm.loses_writes}" for harm in harms).ljust(32)
        for harms in (predicted, measured)
    )
    print(f"{name:16}{''.join(cells)}{'agrees' if agrees else 'DIFFERS'}", flush=True)
    return agrees


def main() -> int:
    """Runs the selected deployments, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--case", nargs="+", choices=DEPLOYMENTS, default=list(DEPLOYMENTS))
    parser.add_argument("--trials", type=int, default=3)
    parser.add_argument("--jobs", type=int, default=4, help="deployments at a time")
    arguments = parser.parse_args()
    binaries = arguments.rebound.absolute(), arguments.server.absolute()
    os.environ["PATH"] = f"{binaries[1].parent}:{os.environ['PATH']}"
    print(f"{'deployment':16}{'predicted seconds':32}measured", flush=True)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        jobs = [pool.submit(compare, *binaries, name, arguments.trials) for name in arguments.case]
    results = [job.result() for job in jobs]
    print(f"{sum(results)} of {len(results)} deployments agree")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
