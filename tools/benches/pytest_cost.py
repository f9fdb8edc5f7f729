"""Measures the processor time that the pytest plugin adds to a suite.

    python3 tools/benches/pytest_cost.py [REPEATS]

The interpreter needs Rebound's wheel, pytest and valkey-py, and PATH needs valkey-server. The
variants take turns, after one round that fills Python's caches.
"""

import os
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ORDINARY = """
import pytest

@pytest.mark.parametrize("number", range(2000))
def test_unit(number):
    assert number >= 0

# This activates the plugin's hooks, without the cost of a simulation.
@pytest.mark.skip
@pytest.mark.rebound
def test_marked():
    pass
"""

MARKED = """
import pytest, valkey

@pytest.mark.rebound("sentinel")
@pytest.mark.parametrize("order", [b"book", b"pen"])
@pytest.mark.parametrize("name", ["planned", "crash", "silent-host", "frozen-primary", "restart"])
def test_failover(rebound, name, order):
    sentinel = valkey.Sentinel(rebound.sentinels, socket_timeout=1)
    db = sentinel.master_for(rebound.service, retry_on_timeout=True)
    db.rpush("orders", order)
    rebound.failover(name)
    rebound.wait_recovered()
    assert db.lrange("orders", 0, -1) == [order]
"""

VARIANTS = {
    "2,000 ordinary tests without the plugin": ["test_ordinary.py"],
    "2,000 ordinary tests with the plugin": ["-p", "rebound", "test_ordinary.py"],
    "10 marked tests": ["-p", "rebound", "test_marked.py"],
}


def measure(folder: str, arguments: list[str]) -> float:
    """Returns the processor seconds of pytest and its descendants."""
    # With CI, an unsupported platform fails, and does not yield the time of ten skipped tests.
    environment = dict(os.environ, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", CI="1")
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    command = [sys.executable, "-m", "pytest", "-q", *arguments]

    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    ended = subprocess.run(
        command, cwd=folder, env=environment, stdout=subprocess.PIPE, text=True, check=False
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)

    if ended.returncode != 0:
        sys.exit(ended.stdout)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    repeats = int(sys.argv[1]) if len(sys.argv) > 1 else 5
    times: dict[str, list[float]] = {name: [] for name in VARIANTS}

    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "test_ordinary.py").write_text(ORDINARY)
        Path(folder, "test_marked.py").write_text(MARKED)
        for _ in range(1 + repeats):
            for name, arguments in VARIANTS.items():
                times[name].append(measure(folder, arguments))

    for name, (_, *seconds) in times.items():
        spread = f"{min(seconds):.2f} to {max(seconds):.2f}"
        print(f"{name}: {statistics.median(seconds):.2f} processor seconds ({spread})")


if __name__ == "__main__":
    main()
