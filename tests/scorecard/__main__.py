"""Takes client libraries through failovers, with their defaults and with their recipes.

Exits with 1 if a run is invalid, or if a recipe fails where none of its limits says so, and
with 77 if a library cannot be installed.
"""

import argparse
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from matrix import CLIENTS, Cell, list_cells, read_libraries
from outcome import InvalidRunError
from page import write_page
from runner import Runner


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scorecard", description=__doc__)
    add = parser.add_argument
    add("rebound", type=Path, help="the program")
    add("server", type=Path, help="valkey-server")
    add("--only", default="", metavar="REGEX", help="select by LIBRARY/MODE/FAILOVER/SETTINGS")
    add("--cache", type=Path, default=CLIENTS / "target/scorecard", help="the folder of results")
    add("--cached", action="store_true", help="run nothing, and show the cached results")
    add("--page", type=Path, help="update this page's tables with the results of seed 1")
    add("--seed", type=int, default=1)
    add("--jobs", type=int, default=1)
    return parser.parse_args()


def check(runner: Runner, cell: Cell) -> tuple[bool, str]:
    """Returns whether the cell's result is acceptable, and a line that describes it."""
    try:
        outcome = runner.read(cell) or runner.run(cell)
    except InvalidRunError as error:
        return False, f"INVALID {error}"

    outages = " ".join(f"{seconds:.1f}" for seconds in outcome.outages.values())
    figures = f"(gaps {outages} s, {outcome.errors} errors)"
    if not outcome.failures:
        return True, f"ok {figures}"
    if cell.settings == "defaults" or cell.is_known_limit():
        return True, f"{outcome.describe()} {figures}"
    return False, f"FAILED {outcome.describe()} {figures}"


def main() -> int:
    options = parse_options()
    runner = Runner(options.rebound.resolve(), options.server.resolve(), options.cache.resolve())
    libraries = read_libraries()

    cells = list_cells(libraries, options.seed)
    cells = [cell for cell in cells if re.search(options.only, str(cell))]
    if not cells:
        sys.exit(f"--only {options.only} matches no cell, such as redis-py/dns/crash/recipe")
    if options.cached:
        cells = [cell for cell in cells if runner.file(cell).exists()]

    installers = {cell.library.install for cell in cells if not runner.file(cell).exists()}
    environment = os.environ | {"REBOUND": str(runner.rebound)}
    for installer in sorted(installers):
        if code := subprocess.call(shlex.split(installer), cwd=CLIENTS, env=environment):
            return code

    passes = True
    with ThreadPoolExecutor(options.jobs) as pool:
        results = pool.map(partial(check, runner), cells)
        for cell, (is_acceptable, line) in zip(cells, results, strict=True):
            print(f"{cell}: {line}", flush=True)
            passes &= is_acceptable

    if options.page:
        write_page(options.page, libraries, runner.read)
    return 0 if passes else 1


if __name__ == "__main__":
    sys.exit(main())
