"""Measures what programs cost in time and memory, for one or more builds of Rebound.

    python3 tools/benches/programs.py REBOUND SERVER [OTHER_REBOUND…]

Run examples/clients/install and tests/scorecard/java/install first. Each client sends requests
through a primary's crash, with three real servers and three Sentinels. The builds take turns, and
ratios compare with the first.
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CLIENTS = ROOT / "examples/clients"
PYTHON = CLIENTS / "target/python/bin/python"
JARS = ROOT / "tests/scorecard/target/java/libraries/jars/*"
SECONDS = 20
FEW_REQUESTS, MANY_REQUESTS = 100_000, 400_000
REPEATS = 3

Words = list[str | Path]


@dataclass(frozen=True)
class Cost:
    """What a command used. The peak memory is that of its largest process."""

    processor_seconds: float
    peak_bytes: int


def scenario(*, crash: bool) -> str:
    fields = json.loads((ROOT / "scenarios/sentinel-classic-crash.json").read_text())
    fields["phases"]["load_until"] = f"{SECONDS}s"
    # A flagged seed would run twice.
    for check in ("connection-storm", "error-surfaced", "long-outage"):
        fields["checks"][check] = {"enabled": False}
    if not crash:
        fields["timeline"] = []
    return json.dumps(fields)


def measure(command: Words) -> Cost:
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        assert process.stdout
        report = process.stdout.read().decode()
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit(f"the run was not clean: {report}")
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024)


def print_times(name: str, builds: list[str], arguments: Words) -> list[float]:
    """Prints the median processor time of each build, and returns its ratio to that of the first."""
    rounds = [[measure([build, *arguments]) for build in builds] for _ in range(REPEATS)]
    medians = [
        statistics.median(cost.processor_seconds for cost in costs)
        for costs in zip(*rounds, strict=True)
    ]
    print(f"{name}:", ", ".join(f"{each:.2f} s ({each / medians[0]:.2f})" for each in medians))
    return [each / medians[0] for each in medians]


def print_stacks(builds: list[str], run: Words, classes: str) -> None:
    source = ROOT / "tools/benches/LettuceClient.java"
    subprocess.run(["javac", "-cp", JARS, "-d", classes, source], check=True)
    stacks: dict[str, Words] = {
        "redis-py": [PYTHON, CLIENTS / "python/redis_py.py"],
        "ioredis": ["node", CLIENTS / "node/ioredis.mjs"],
        "go-redis": [CLIENTS / "target/go-redis"],
        "Lettuce": ["java", "-cp", f"{JARS}:{classes}", "LettuceClient"],
    }
    rows = [print_times(name, builds, [*run, "--", *client]) for name, client in stacks.items()]
    means = map(statistics.mean, zip(*rows, strict=True))
    print("mean ratio:", ", ".join(f"{mean:.2f}" for mean in means))

    writer: Words = ["--", PYTHON, ROOT / "tools/benches/tls_writer.py"]
    print_times("a writer without TLS", builds, [*run, *writer, "plain"])
    print_times("the same with TLS", builds, [*run, "--tls", "all", *writer, "tls"])


def print_memory(build: str, run: Words) -> None:
    writer: Words = [build, *run, "--", PYTHON, ROOT / "tools/benches/unique_writes.py"]
    few = measure([*writer, str(FEW_REQUESTS)])
    many = measure([*writer, str(MANY_REQUESTS)])
    growth = (many.peak_bytes - few.peak_bytes) / (MANY_REQUESTS - FEW_REQUESTS)
    print(f"memory for each further request: {growth:.0f} bytes")


def print_first_pass(build: str, server: str) -> None:
    client: Words = [PYTHON, ROOT / "tests/ground_truth/correct.py", "calls"]
    for mode in ("standalone", "dns", "sentinel", "cluster"):
        options = ["--mode", mode, "--server", server, "--max-time", "0"]
        cost = measure([build, "test", *options, "--", *client])
        print(f"test, first pass, {mode}: {cost.processor_seconds:.1f} s")


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    rebound, server, *others = sys.argv[1:]
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "scenario.json")
        run: Words = ["run", file, "--seed", "1", "--server", server]
        file.write_text(scenario(crash=True))
        print_stacks([rebound, *others], run, folder)
        file.write_text(scenario(crash=False))
        print_memory(rebound, run)
    print_first_pass(rebound, server)


if __name__ == "__main__":
    main()
