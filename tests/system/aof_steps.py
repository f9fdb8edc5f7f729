#!/usr/bin/env python3
"""Follows the steps that `rebound drill` prints for `appendonly yes` on plain servers under load.

Each node then restarts in turn, and no write may be lost. As a control, the same restarts must lose
writes if the setting is only added to the files.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from plain_servers import HOST, PlainProcess, run_rebound, start_with_sentinels

FOLLOWER = Path(__file__).resolve().parents[1] / "cli/real/real_servers/follow_runbook.py"
NAMES = ["node-0", "node-1", "sentinel-0", "sentinel-1", "sentinel-2"]
SETTINGS = {"sentinel": ["sentinel down-after-milliseconds shop 30000"]}
DRILL = "--drill quick-restart --replicas 1 --max-lost-writes 0 --clients 1 --seeds 1 --no-variations"


def printed_steps(rebound: Path, files: list[Path]) -> str:
    """Returns the steps of the first recommended change, as JSON."""
    report = json.loads(run_rebound(rebound, "drill", *files, *DRILL.split(), "--format", "json"))
    return json.dumps(report["advice"][0]["remedy"]["changes"][0]["runbook"]["steps"])


def restart(node: PlainProcess) -> None:
    """Adds the setting to the node's file, and restarts it gracefully."""
    with (node.folder / "own.conf").open("a") as file:
        file.write("appendonly yes\n")
    if node.process:
        node.process.terminate()
        node.process.wait()
    node.start()
    time.sleep(8)


def lost_writes(rebound: Path, server: Path, *, follows_steps: bool) -> int:
    """Returns the writer's own count."""
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        os.chdir(folder)
        processes = [PlainProcess(server, folder / name, cleanup) for name in NAMES]
        files = start_with_sentinels(SETTINGS, processes)
        steps = folder / "steps.json"
        steps.write_text(printed_steps(rebound, files) if follows_steps else "[]")

        addresses = [f"{HOST}:{process.port}" for process in processes]
        variables = {
            "REBOUND_NODES": ",".join(addresses[:2]),
            "REBOUND_SENTINELS": ",".join(addresses[2:]),
            "REBOUND_SERVICE": "shop",
            "REBOUND_SECONDS": "30",
        }
        command = [sys.executable, str(FOLLOWER), str(steps)]
        with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE) as follower:
            counts = map(json.loads, follower.stdout or [])
            # The first line says that the steps have ended.
            next(counts)
            for node in reversed(processes[:2]):
                restart(node)
            harm = next(counts)

    procedure = "The printed steps" if follows_steps else "Editing the files"
    print(f"{procedure} lost {harm['loss']} of {harm['written']} writes.")
    return int(harm["loss"])


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    arguments = parser.parse_args()
    binaries = arguments.rebound.absolute(), arguments.server.absolute()

    with_steps = lost_writes(*binaries, follows_steps=True)
    without_steps = lost_writes(*binaries, follows_steps=False)
    return 0 if with_steps == 0 and without_steps > 0 else 1


if __name__ == "__main__":
    sys.exit(main())
