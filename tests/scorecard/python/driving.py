"""The arguments, pacing and event log that the Python drivers share.

A driver runs as: DRIVER NAME FOLDER defaults|recipe CASE
"""

import itertools
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

NAME, FOLDER, SETTINGS, CASE = sys.argv[1:]
USES_RECIPE = {"defaults": False, "recipe": True}[SETTINGS]
MODE = os.environ["REBOUND_MODE"]
# A password also turns on TLS.
PASSWORD = os.environ.get("REBOUND_PASSWORD")
START = time.monotonic()

BACKLOG_CALLS = 300
BACKLOG_VALUE = b"x" * 100_000
HERD_CLIENTS = 20
HERD_SPACING_SECONDS = 0.05
# The pauses before the two jobs of the case `endless`, in seconds.
ENDLESS_PAUSES = (0.5, 19.5)


def paste_excerpt(**names: object) -> dict[str, Any]:
    """Runs the excerpt as if it stood below these names in a module, and returns all names."""
    if USES_RECIPE:
        (file,) = Path(FOLDER).glob("*.py")
        exec(compile(file.read_text(), file, "exec"), names)  # noqa: S102
    return names


def primary_address() -> tuple[str, int]:
    return os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"])


def addresses(variable: str) -> list[tuple[str, int]]:
    pairs = (address.split(":") for address in os.environ[variable].split(","))
    return [(host, int(port)) for host, port in pairs]


def sentinel_login() -> dict[str, Any]:
    return {"ssl": True, "password": os.environ.get("REBOUND_SENTINEL_PASSWORD")}


def report(workload: str, outcome: str, number: int | bytes, detail: object = "") -> None:
    line = f"EVENT {time.time_ns() // 10**6} {workload} {outcome} {int(number)} {detail}\n"
    # Celery replaces sys.stdout, and a single write keeps the lines of threads apart.
    os.write(1, line.encode())


@contextmanager
def reporting_errors(workload: str, *numbers: int) -> Iterator[None]:
    """Turns an exception into an event for each of these calls."""
    try:
        yield
    except Exception as error:  # noqa: BLE001 - Every error is a result.
        for number in numbers:
            report(workload, "error", number, f"{type(error).__name__}: {error}"[:300])


def call(workload: str, number: int, command: Callable[..., object], *arguments: object) -> None:
    with reporting_errors(workload, number):
        report(workload, "ok", number, command(*arguments))


def next_pause(usual: float) -> float:
    """Returns a producer's pause in seconds. In the case `idle`, it rests from 5 s to 30 s."""
    elapsed = time.monotonic() - START
    if CASE == "idle" and elapsed > 5:
        return max(30 - elapsed, 1)
    return usual


def paced(pause: float) -> Iterator[int]:
    """Yields the numbers of a producer's calls."""
    for number in itertools.count(1):
        yield number
        time.sleep(next_pause(pause))


def run_threads(*workloads: Callable[[], None]) -> None:
    """Runs the workloads until the process is killed."""
    for workload in workloads:
        threading.Thread(target=workload, daemon=True).start()
    threading.Event().wait()
