"""Measures the speed of a Python client with three real servers and three Sentinels.

    python3 benches/programs.py REBOUND SERVER

The interpreter needs redis-py. The client sends 100 requests a second through a primary's crash.
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CLIENT = ROOT / "examples/clients/python/redis_py.py"
SHORT_SECONDS, LONG_SECONDS = 20, 140
REPEATS = 3


def write_scenario(path: Path, seconds: int) -> None:
    scenario = json.loads((ROOT / "scenarios/sentinel-classic-crash.json").read_text())
    scenario["phases"]["load_until"] = f"{seconds}s"
    # A flagged seed would run twice.
    scenario["checks"]["connection-storm"] = {"enabled": False}
    path.write_text(json.dumps(scenario))


def measure(rebound: str, server: str, scenario: Path) -> tuple[float, float]:
    """Returns the wall-clock seconds of a run, and the peak memory of its largest process in MB."""
    command = [rebound, "sweep", str(scenario), "--server", server, "--seeds", "1..2"]
    command += ["--", sys.executable, str(CLIENT)]
    started = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout
        report = process.stdout.read().decode()
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit(f"the run was not clean: {report}")
    return time.monotonic() - started, usage.ru_maxrss * 1024 / 1e6


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    medians = []
    for seconds in (SHORT_SECONDS, LONG_SECONDS):
        with tempfile.TemporaryDirectory() as folder:
            scenario = Path(folder, "scenario.json")
            write_scenario(scenario, seconds)
            runs = [measure(sys.argv[1], sys.argv[2], scenario) for _ in range(REPEATS)]
        medians.append(statistics.median(elapsed for elapsed, _ in runs))
        memory = max(megabytes for _, megabytes in runs)
        print(f"{seconds} virtual seconds: {medians[-1]:.2f} s, largest process {memory:.0f} MB")
    speed = (LONG_SECONDS - SHORT_SECONDS) / (medians[1] - medians[0])
    print(f"after start-up: {speed:.1f} times real time")


if __name__ == "__main__":
    main()
