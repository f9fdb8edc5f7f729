"""Measures how soon `rebound init --drill all` answers for three servers and three Sentinels.

    python3 benches/init_cost.py REBOUND

It prints the processor time until the table and until the end, beside their targets. It needs Linux.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

TABLE_TARGET_SECONDS = 5
TOTAL_TARGET_SECONDS = 20
FILES = {
    "valkey.conf": "appendonly yes\n",
    "sentinel.conf": (
        "sentinel monitor shop 10.0.0.1 6379 2\nsentinel down-after-milliseconds shop 5000\n"
    ),
}
CASES = {"named library": ["--client", "redis-py"], "guessed library": []}


def processor_seconds(pid: int) -> float:
    """Returns the user and system time of a process that has not been waited for."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(int(ticks) for ticks in fields[11:15]) / os.sysconf("SC_CLK_TCK")


def measure(command: list[str], folder: str) -> tuple[float, float]:
    """Returns the processor seconds until the table, and those of the whole command."""
    until_table = None
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        for line in process.stdout:
            if until_table is None and line.startswith("drill "):
                until_table = processor_seconds(process.pid)
        total = processor_seconds(process.pid)

    if until_table is None or process.returncode not in (0, 1, 3):
        sys.exit(f"init gave no report, and exited with {process.returncode}")
    return until_table, total


def main() -> None:
    if not sys.argv[1:]:
        sys.exit(__doc__)
    command = [str(Path(sys.argv[1]).resolve()), "init", *FILES, "--drill", "all"]

    with tempfile.TemporaryDirectory() as folder:
        for name, text in FILES.items():
            Path(folder, name).write_text(text)

        for case, options in CASES.items():
            table, total = measure(command + options, folder)
            print(
                f"{case}: table {table:.1f} s (target {TABLE_TARGET_SECONDS}), "
                f"whole command {total:.1f} s (target {TOTAL_TARGET_SECONDS})"
            )


if __name__ == "__main__":
    main()
