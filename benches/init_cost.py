"""Measures how soon `rebound drill` answers for three servers and three Sentinels.

    python3 benches/init_cost.py REBOUND

It prints the processor time until a terminal shows the first risk and the last one, and until the
end. It needs Linux.
"""

import contextlib
import os
import pty
import re
import subprocess
import sys
import tempfile
from pathlib import Path

RISKS_TARGET_SECONDS = 5
TOTAL_TARGET_SECONDS = 20
FILES = {
    "valkey.conf": "appendonly yes\n",
    "sentinel.conf": (
        "sentinel monitor shop 10.0.0.1 6379 2\nsentinel down-after-milliseconds shop 5000\n"
    ),
}
CASES = {
    "sentinel.conf alone": ["sentinel.conf"],
    "with the AOF and a library": [*FILES, "--client", "redis-py"],
}


def processor_seconds(pid: int) -> float:
    """Returns the user and system time of a process that has not been waited for."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(int(ticks) for ticks in fields[11:15]) / os.sysconf("SC_CLK_TCK")


def shows_risk(output: bytes, number: int) -> bool:
    """A title follows a line break, the padding of a progress line, or an escape sequence."""
    return re.search(rb"(?:\n|  |\[\d*[A-Za-z])%d\. [A-Z]" % number, output) is not None


def measure(command: list[str], folder: str) -> tuple[list[float], float]:
    """Returns the processor seconds until each risk, and those of the whole command."""
    until_risks: list[float] = []
    screen, terminal = pty.openpty()
    environment = os.environ | {"TERM": "xterm"}

    with subprocess.Popen(
        command, cwd=folder, env=environment, stdout=terminal, stderr=terminal
    ) as process:
        os.close(terminal)
        shown = b""
        # The read fails once the command has closed its terminal.
        with contextlib.suppress(OSError):
            while chunk := os.read(screen, 65536):
                shown += chunk
                while shows_risk(shown, len(until_risks) + 1):
                    until_risks.append(processor_seconds(process.pid))
        os.close(screen)
        total = processor_seconds(process.pid)

    if not until_risks or process.returncode not in (0, 1, 3):
        sys.exit(f"drill listed no risk, and exited with {process.returncode}")
    return until_risks, total


def main() -> None:
    if not sys.argv[1:]:
        sys.exit(__doc__)
    command = [str(Path(sys.argv[1]).resolve()), "drill"]

    with tempfile.TemporaryDirectory() as folder:
        for name, text in FILES.items():
            Path(folder, name).write_text(text)

        for case, options in CASES.items():
            risks, total = measure(command + options, folder)
            print(
                f"{case}: risks from {risks[0]:.1f} to {risks[-1]:.1f} s "
                f"(target {RISKS_TARGET_SECONDS}), "
                f"whole command {total:.1f} s (target {TOTAL_TARGET_SECONDS})"
            )


if __name__ == "__main__":
    main()
