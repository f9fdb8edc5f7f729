"""Measures the processor time that the search for a fix adds to the README's commands.

    python3 benches/fix_cost.py REBOUND

It prints the median of five pairs of runs, without and with `--no-advice`, beside the target.
"""

import re
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

PAIRS = 5
README = Path(__file__).parent.parent / "README.md"
TARGET_SECONDS = {
    "run handover-slow": 2,
    "sweep failover.yaml --seeds 0..20": 2,
    "run failover.yaml --seed 5": 2,
    "run failover.yaml --seed 1": 0,
}


def processor_seconds(command: list[str], folder: str) -> float:
    """Runs a command, and returns its user and system time."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    ended = subprocess.run(command, cwd=folder, stdout=subprocess.DEVNULL, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)

    if ended.returncode not in (0, 1):
        sys.exit(f"{' '.join(command)} exited with {ended.returncode}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    if not sys.argv[1:]:
        sys.exit(__doc__)
    rebound = str(Path(sys.argv[1]).resolve())
    scenario = re.search(r"```yaml file=failover.yaml\n(.*?)```", README.read_text(), re.DOTALL)
    if scenario is None:
        sys.exit("The README has no failover.yaml")

    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "failover.yaml").write_text(scenario[1])

        for arguments, target in TARGET_SECONDS.items():
            command = [rebound, *arguments.split()]
            added = statistics.median(
                processor_seconds(command, folder)
                - processor_seconds([*command, "--no-advice"], folder)
                for _ in range(PAIRS)
            )
            print(f"{arguments}: adds {added:.2f} s (target {target})")


if __name__ == "__main__":
    main()
