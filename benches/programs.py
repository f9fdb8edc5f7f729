"""Measures the speed of a Python client with three real servers and three Sentinels.

    python3 benches/programs.py REBOUND SERVER

The interpreter needs redis-py. The client sends 100 requests a second through a primary's crash.
"""

import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

CLIENT = Path(__file__).parent.parent / "examples/clients/python/redis_py.py"
SHORT_SECONDS, LONG_SECONDS = 20, 140
REPEATS = 3


def measure(rebound: str, server: str, seconds: int) -> tuple[float, float]:
    """Returns the wall-clock seconds of a run, and the peak memory of its largest process in MB."""
    command = [
        *(rebound, "sweep", "sentinel-classic-crash", "--server", server, "--seeds", "1..2"),
        *("--set", f"phases.load_until={seconds}s", "--format", "json"),
        # A flagged seed would run twice.
        *("--set", "checks.connection-storm.enabled=false"),
        *("--", sys.executable, str(CLIENT)),
    ]
    started = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout
        report = json.load(process.stdout)
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit(f"the run was not clean: {report}")
    return time.monotonic() - started, usage.ru_maxrss * 1024 / 1e6


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    medians = []
    for seconds in (SHORT_SECONDS, LONG_SECONDS):
        runs = [measure(sys.argv[1], sys.argv[2], seconds) for _ in range(REPEATS)]
        medians.append(statistics.median(elapsed for elapsed, _ in runs))
        memory = max(megabytes for _, megabytes in runs)
        print(f"{seconds} virtual seconds: {medians[-1]:.2f} s, largest process {memory:.0f} MB")
    speed = (LONG_SECONDS - SHORT_SECONDS) / (medians[1] - medians[0])
    print(f"after start-up: {speed:.1f} times real time")


if __name__ == "__main__":
    main()
