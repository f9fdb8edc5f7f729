"""Measures the processor time of `rebound test` for programs that fail, with one or more builds.

    python3 benches/failing_test_cost.py SERVER REBOUND [OTHER_REBOUND…]

The interpreter needs valkey-py and redis-py. Two of the programs are those of the manual. Exits with 1
if the builds give different rows.
"""

import json
import re
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
GUIDE = ROOT / "docs/programs.md"
WORKER = ROOT / "docs/examples/orders/worker.py"
DYING_WORKER = ROOT / "benches/dying_worker.py"
CASES = [("standalone", "client.py"), ("sentinel", "worker.py"), ("dns", str(DYING_WORKER))]


def measure(command: list[str], folder: str) -> tuple[float, list[object]]:
    """Returns the user and system time of a test, and the results and figures of its rows."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    ended = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if ended.returncode != 1:
        sys.exit(f"{' '.join(command)} exited with {ended.returncode}: expected a failure")

    rows: list[object] = []
    for row in json.loads(ended.stdout)["programs"][0]["failovers"]:
        checks = [finding["check"] for finding in row["failures"]]
        rows.append((row["failover"], row["result"], row["worst"], checks))
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, rows


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    server, *builds = (str(Path(path).absolute()) for path in sys.argv[1:])
    client = re.search(r"```python file=client.py\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    if client is None:
        sys.exit(f"{GUIDE} has no client.py")

    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "client.py").write_text(client[1])
        Path(folder, "worker.py").write_text(WORKER.read_text())

        for mode, program in CASES:
            options = ["--mode", mode, "--server", server, "--max-time", "0", "--json", "--quiet"]
            tables = []
            for build in builds:
                seconds, rows = measure([build, "test", *options, "--", sys.executable, program], folder)
                print(f"{program} in {mode} mode, {build}: {seconds:.1f} processor seconds", flush=True)
                tables.append(rows)

            if any(rows != tables[0] for rows in tables):
                sys.exit(f"the builds give different rows for {program}: {tables}")


if __name__ == "__main__":
    main()
