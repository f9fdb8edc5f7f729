"""Measures what programs cost in time and memory, for one or more builds of Rebound.

    python3 benches/programs.py REBOUND SERVER [OTHER_REBOUND…]

The interpreter needs redis-py. For the times, a client sends 100 requests a second through a
primary's crash, with three real servers and three Sentinels. The builds take turns.
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CLIENT = [sys.executable, str(ROOT / "examples/clients/python/redis_py.py")]
WRITER = [sys.executable, str(ROOT / "benches/unique_writes.py")]
SEED_OPTIONS = {"run": ["--seed", "1"], "sweep": ["--seeds", "1..2"]}
SHORT_SECONDS, LONG_SECONDS = 20, 140
FEW_REQUESTS, MANY_REQUESTS = 100_000, 400_000
REPEATS = 3


@dataclass(frozen=True)
class Cost:
    """What a command used. The peak memory is that of its largest process."""

    wall_seconds: float
    processor_seconds: float
    peak_bytes: float


def scenario(seconds: int, *, crash: bool) -> str:
    fields = json.loads((ROOT / "scenarios/sentinel-classic-crash.json").read_text())
    fields["phases"]["load_until"] = f"{seconds}s"
    # A flagged seed would run twice.
    for check in ("connection-storm", "error-surfaced"):
        fields["checks"][check] = {"enabled": False}
    if not crash:
        fields["timeline"] = []
    return json.dumps(fields)


def measure(command: list[str]) -> Cost:
    started = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        assert process.stdout
        report = process.stdout.read().decode()
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit(f"the run was not clean: {report}")
    elapsed = time.monotonic() - started
    return Cost(elapsed, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024)


def median_costs(builds: list[str], arguments: list[str], repeats: int) -> list[Cost]:
    """Runs each build with the same arguments, and returns the medians of each."""
    rounds = [[measure([build, *arguments]) for build in builds] for _ in range(repeats)]
    return [
        Cost(
            statistics.median(cost.wall_seconds for cost in costs),
            statistics.median(cost.processor_seconds for cost in costs),
            statistics.median(cost.peak_bytes for cost in costs),
        )
        for costs in zip(*rounds, strict=True)
    ]


def print_times(builds: list[str], server: str, file: Path) -> None:
    for seconds in (SHORT_SECONDS, LONG_SECONDS):
        file.write_text(scenario(seconds, crash=True))
        for command, seeds in SEED_OPTIONS.items():
            print(f"{command}, {seconds} virtual seconds")
            arguments = [command, str(file), *seeds, "--server", server, "--", *CLIENT]
            for build, cost in zip(builds, median_costs(builds, arguments, REPEATS), strict=True):
                print(
                    f"  {build}: {cost.processor_seconds:.2f} processor seconds, "
                    f"{cost.wall_seconds:.2f} s elapsed, {cost.peak_bytes / 1e6:.0f} MB"
                )


def print_memory(builds: list[str], server: str, file: Path) -> None:
    file.write_text(scenario(SHORT_SECONDS, crash=False))
    arguments = ["run", str(file), "--server", server, "--", *WRITER]
    few = median_costs(builds, [*arguments, str(FEW_REQUESTS)], repeats=1)
    many = median_costs(builds, [*arguments, str(MANY_REQUESTS)], repeats=1)
    print("memory for each further request")
    for build, small, large in zip(builds, few, many, strict=True):
        growth = (large.peak_bytes - small.peak_bytes) / (MANY_REQUESTS - FEW_REQUESTS)
        print(f"  {build}: {growth:.0f} bytes")


def print_first_pass(build: str, server: str) -> None:
    client = [sys.executable, str(ROOT / "tests/ground_truth/correct.py"), "calls"]
    for mode in ("standalone", "dns", "sentinel", "cluster"):
        options = ["--mode", mode, "--server", server, "--max-time", "0"]
        cost = measure([build, "test", *options, "--", *client])
        print(f"test, first pass, {mode}: {cost.processor_seconds:.1f} processor seconds")


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    rebound, server, *others = sys.argv[1:]
    print_first_pass(rebound, server)
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "scenario.json")
        print_times([rebound, *others], server, file)
        print_memory([rebound, *others], server, file)


if __name__ == "__main__":
    main()
