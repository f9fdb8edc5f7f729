"""Measures the processor time that TLS adds to a trial.

    python3 benches/tls_cost.py REBOUND SERVER

The interpreter needs redis-py. The client writes through a primary's crash, with three real servers
and three Sentinels. Runs with and without TLS take turns.
"""

import statistics
import sys
import tempfile
from pathlib import Path

from programs import REPEATS, ROOT, SHORT_SECONDS, measure, scenario

WRITER = [sys.executable, str(ROOT / "benches/tls_writer.py")]
VARIANTS = {"plain": [], "tls": ["--tls", "all"]}


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    rebound, server = sys.argv[1:]

    seconds: dict[str, list[float]] = {name: [] for name in VARIANTS}
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "scenario.json")
        file.write_text(scenario(SHORT_SECONDS, crash=True))
        run = [rebound, "run", str(file), "--seed", "1", "--server", server]
        for _ in range(REPEATS):
            for name, options in VARIANTS.items():
                cost = measure([*run, *options, "--", *WRITER, name])
                seconds[name].append(cost.processor_seconds)

    plain = statistics.median(seconds["plain"])
    tls = statistics.median(seconds["tls"])
    print(f"plain: {plain:.2f} processor seconds; TLS: {tls:.2f} ({tls / plain - 1:+.0%})")


if __name__ == "__main__":
    main()
