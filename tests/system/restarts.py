#!/usr/bin/env python3
"""Compares the rows of `rebound drill` with restarts and failovers of plain servers.

Each generated deployment has its own files, running values and time to return, and tells Rebound
only some of them. Plain servers go through one kind of restart, and through a crash with a failover.

- A firm row must agree on whether old data is lost.
- Any row must show a loss that happens, at least with a condition.
- If the inputs state every fact, the outage must agree within a fifth or two seconds.

Exits with 1 if a row differs. valkey-cli must be in PATH or beside the server.
"""

import argparse
import json
import math
import os
import random
import shutil
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from observed_drills import write_until
from plain_servers import (
    HOST,
    PlainProcess,
    run_rebound,
    start_with_sentinels,
    wait_until,
)

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

# The values of `appendonly` and `save`.
PERSISTENCE = {"aof": ("yes", "3600 1"), "snapshots": ("no", "3600 1"), "nothing": ("no", "")}
RESTARTS = ["quick-restart", "rolling-restart", "all-pods-restart"]
INPUTS = ["both", "both", "both", "replies", "manifest"]
# No time to return is so near to this one that it races with the detection.
DETECTION = "sentinel down-after-milliseconds shop 5000"
RETURN_SECONDS = [1, 2, 3, 10, 14]
CRASH_SECONDS = 20
# Without this wait, a new pod's first connection races with the SIGTERM of its primary.
MIN_READY_SECONDS = 2
# The writes of this time count as old data.
LEAD_SECONDS = 8
# At 20 writes a second, a crash that loses only its last writes stays below this.
OLD_WRITES = 60
TOPICS = ["firm loss", "firm absence of loss", "conditional loss", "outage"]

MANIFEST = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db}}
spec:
  serviceName: db
  replicas: 2
  podManagementPolicy: Parallel
  minReadySeconds: {min_ready}
  selector: {{matchLabels: {{app: db}}}}
  template:
    metadata: {{labels: {{app: db}}}}
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.1.0
          command:
            - sh
            - -c
            - |
              if [ "$HOSTNAME" = db-0 ]; then exec valkey-server {arguments}; fi
              exec valkey-server {arguments} --replicaof db-0.db 6379
          volumeMounts: [{{name: data, mountPath: /data}}]
{volume}
---
apiVersion: v1
kind: Service
metadata: {{name: db}}
spec: {{clusterIP: None, selector: {{app: db}}, ports: [{{port: 6379}}]}}
"""
EMPTY_DIR = "      volumes: [{name: data, emptyDir: {}}]"
CLAIM = "  volumeClaimTemplates: [{metadata: {name: data}}]"


@dataclass
class Deployment:
    """A primary, a replica and three Sentinels."""

    # The keys of PERSISTENCE for each server.
    saved: list[str]
    running: list[str]
    return_seconds: int
    states_return: bool
    has_volume: bool
    inputs: str
    restart: str

    @classmethod
    def generate(cls, seed: int) -> "Deployment":
        """Draws a deployment."""
        rng = random.Random(seed)
        inputs = INPUTS[seed % len(INPUTS)]
        saved = rng.choices(list(PERSISTENCE), k=2)
        running = rng.choices(list(PERSISTENCE), weights=[3, 1, 1], k=2)
        if inputs == "manifest":
            saved = running = [running[0]] * 2
        return cls(
            saved=saved,
            running=running,
            return_seconds=rng.choice(RETURN_SECONDS),
            states_return=rng.random() < 0.5,
            # Plain files stand for a host, which keeps its disk.
            has_volume=inputs == "both" or rng.random() < 0.5,
            inputs=inputs,
            restart=RESTARTS[seed % len(RESTARTS)],
        )

    def lines(self, index: int) -> list[str]:
        """Returns the lines of a server's file."""
        appendonly, save = PERSISTENCE[self.saved[index]]
        # A file need not spell out a default.
        lines = ["appendonly yes"] if appendonly == "yes" else []
        return [*lines, f"save {save}" if save else 'save ""']

    def states_all_for(self, drill: str) -> bool:
        """Returns whether the inputs have each fact that decides the outage of a drill."""
        knows_return = self.states_return or drill in {"quick-restart", "crash"}
        return knows_return and self.inputs != "replies"


@dataclass
class Harm:
    """The result on plain servers."""

    outage: float
    lost_writes: int


def write_inputs(
    rebound: Path, case: Deployment, processes: list[PlainProcess], folder: Path
) -> None:
    """Puts the inputs that Rebound gets into an empty folder."""
    if case.inputs == "manifest":
        appendonly, save = PERSISTENCE[case.saved[0]]
        arguments = f'--appendonly {appendonly} --save "{save}"'
        volume = CLAIM if case.has_volume else EMPTY_DIR
        manifest = MANIFEST.format(arguments=arguments, volume=volume, min_ready=MIN_READY_SECONDS)
        (folder / "db.yaml").write_text(manifest)
        monitor = ["sentinel resolve-hostnames yes", "sentinel monitor shop db-0.db 6379 2"]
        (folder / "sentinel.conf").write_text("\n".join([*monitor, DETECTION]))
        return

    cli = f"--cli=valkey-cli -h {HOST} -p {processes[-1].port}"
    run_rebound(rebound, "init", cli, "--no-variations", "--save", folder / "replies.txt")
    if case.inputs == "both":
        for process in processes:
            shutil.copy(process.original, folder)


def replace(case: Deployment, processes: list[PlainProcess]) -> None:
    """Stops processes with SIGTERM, and starts them again after the time to return."""
    running = [process.process for process in processes if process.process]
    for child in running:
        child.terminate()
    for child in running:
        child.wait()

    time.sleep(case.return_seconds)
    for process in processes:
        if process.kind == "node" and not case.has_volume:
            shutil.rmtree(process.folder)
            process.folder.mkdir()
            shutil.copy(process.original, process.folder / "own.conf")
        start(case, process)


def start(case: Deployment, process: PlainProcess) -> None:
    """Starts a process. One whose settings are arguments has forgotten any CONFIG REWRITE."""
    if process.kind == "node" and case.inputs == "manifest":
        shutil.copy(process.original, process.folder / "own.conf")
    process.start()


def apply(drill: str, case: Deployment, processes: list[PlainProcess]) -> None:
    """Takes the processes through a drill."""
    primary, replica = processes[:2]
    if drill == "all-pods-restart":
        replace(case, processes)
    elif drill == "rolling-restart":
        replace(case, [replica])
        if case.inputs == "manifest":
            time.sleep(MIN_READY_SECONDS)
        else:
            wait_until(lambda: "master_link_status:up" in replica.ask("INFO replication"))
        replace(case, [primary])
    else:
        # Kubernetes restarts a container at once.
        is_quick = drill == "quick-restart" or case.inputs == "manifest"
        primary.kill()
        time.sleep(1 if is_quick else CRASH_SECONDS)
        start(case, primary)


def measure(rebound: Path, server: Path, case: Deployment, drill: str, inputs: Path) -> Harm:
    """Runs a drill on plain servers, after it has saved Rebound's inputs."""
    names = ["node-0", "node-1", "sentinel-0", "sentinel-1", "sentinel-2"]
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        processes = [PlainProcess(server, Path(folder, name), cleanup) for name in names]
        lines = {"node-0": case.lines(0), "node-1": case.lines(1), "sentinel": [DETECTION]}
        start_with_sentinels(lines, processes)
        for node, running in zip(processes[:2], case.running, strict=True):
            appendonly, save = PERSISTENCE[running]
            node.ask(f'CONFIG SET appendonly {appendonly} save "{save}"')
        write_inputs(rebound, case, processes, inputs)

        log: list[tuple[float, int]] = []
        is_done = threading.Event()

        def write() -> None:
            while not is_done.is_set():
                write_until(time.monotonic() + 1, processes, log)

        writer = threading.Thread(target=write)
        writer.start()
        cleanup.callback(is_done.set)
        time.sleep(LEAD_SECONDS)
        apply(drill, case, processes)

        # A primary that has returned can still be replaced.
        time.sleep(LEAD_SECONDS)
        served = len(log)
        wait_until(lambda: len(log) > served)
        is_done.set()
        writer.join()

    times, counts = zip(*log, strict=True)
    return Harm(
        outage=max(later - earlier for earlier, later in pairwise(times)),
        lost_writes=max(0, *(earlier + 1 - later for earlier, later in pairwise(counts))),
    )


def predict(rebound: Path, case: Deployment, drill: str, inputs: Path) -> dict[str, Any]:
    """Returns the row of a drill, with the first server as the primary and one prompt client."""
    options = [f"--drill={drill}", "--position=0", "--seeds=2", "--jobs=1", "--no-advice", "--json"]
    options += ["--client=sentinel-aware", "--clients=1", "--set=pace.closed.think=100ms"]
    options += [f"--set={timeout}=200ms" for timeout in ("command_timeout", "dial_timeout")]
    # A plain server returns at its old address.
    options.append("--ignore=pod-addresses")
    if case.states_return and drill in RESTARTS[1:]:
        options.append(f"--set=boot={case.return_seconds}s")
    report = json.loads(run_rebound(rebound, "drill", *sorted(inputs.iterdir()), *options))
    return dict(report["drills"][0])


def judge(row: dict[str, Any], harm: Harm, is_stated: bool) -> dict[str, bool]:
    """Returns each topic that the row decides, and whether it agrees with the plain servers."""
    figures = row["figures"]
    if not figures:
        return {"a row with figures": False}

    verdicts = {}
    is_lost = harm.lost_writes > OLD_WRITES
    shows_loss = figures["measured"].get("loses_old_data", False)
    if figures["is_conclusive"]:
        verdicts["firm loss" if shows_loss else "firm absence of loss"] = shows_loss == is_lost
    elif is_lost:
        worse = row.get("worse_case", {}).get("figures", {})
        verdicts["conditional loss"] = shows_loss or worse.get("loses_old_data", False)

    if is_stated:
        outages = [run["harm"]["write_outage"] for run in row["sample"]["runs"]]
        # An outage that does not end by itself has a word in place of a length.
        lengths = [outage.get("ns") if isinstance(outage, dict) else None for outage in outages]
        seconds = [math.inf if length is None else length / 1e9 for length in lengths]
        margin = max(2, harm.outage / 5)
        verdicts["outage"] = min(seconds) - margin <= harm.outage <= max(seconds) + margin
    return verdicts


def compare(rebound: Path, server: Path, kept: Path, seed: int, drill: str) -> dict[str, bool]:
    """Prints and returns the verdicts of one drill. A kept measurement is not repeated."""
    case = Deployment.generate(seed)
    inputs = kept / f"{seed}-{drill}"
    result = inputs.with_suffix(".json")
    if not result.exists():
        shutil.rmtree(inputs, ignore_errors=True)
        inputs.mkdir(parents=True)
        result.write_text(json.dumps(asdict(measure(rebound, server, case, drill, inputs))))

    harm = Harm(**json.loads(result.read_text()))
    row = predict(rebound, case, drill, inputs)
    verdicts = judge(row, harm, case.states_all_for(drill))
    wrong = [topic for topic, agrees in verdicts.items() if not agrees]
    plain = f"plain: {harm.outage:.1f}s, {harm.lost_writes} lost"
    print(f"{'FAILED' if wrong else 'ok':8}{seed} {drill}: {plain}; {row['summary']}", flush=True)
    if wrong:
        print(f"        {', '.join(wrong)}: {case}", flush=True)
    return verdicts


def main() -> int:
    """Runs the selected deployments, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--deployments", type=int, default=40)
    parser.add_argument("--jobs", type=int, default=8, help="drills at a time")
    parser.add_argument("--keep", type=Path, help="a folder for the results of the plain servers")
    arguments = parser.parse_args()
    rebound, server = arguments.rebound.absolute(), arguments.server.absolute()
    os.environ["PATH"] = f"{server.parent}:{os.environ['PATH']}"

    drills = [
        (seed, drill)
        for seed in range(arguments.deployments)
        for drill in (Deployment.generate(seed).restart, "crash")
    ]
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(arguments.jobs) as pool:
        kept = (arguments.keep or Path(folder)).absolute()
        results = list(pool.map(lambda drill: compare(rebound, server, kept, *drill), drills))

    agreeing = sum(all(verdicts.values()) for verdicts in results)
    print(f"{agreeing} of {len(results)} rows agree")
    is_decided = has_decided_each(TOPICS, [topic for verdicts in results for topic in verdicts])
    return 0 if is_decided and agreeing == len(results) else 1


if __name__ == "__main__":
    sys.exit(main())
