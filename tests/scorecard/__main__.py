"""Runs client libraries with and without failovers, with their defaults and with their recipes.

Exits with 1 if a run is invalid, if a recipe is worse than the defaults without a failover, or if
it fails a failover that none of its limits names. Exits with 77 if a library cannot be installed.
"""

import argparse
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

from harm import find_harm
from matrix import HEALTHY, Cell, list_cells, read_libraries
from outcome import InvalidRunError
from page import is_regression, write_page, write_table
from runner import CACHE, Runner


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scorecard", description=__doc__)
    add = parser.add_argument
    add("rebound", type=Path, help="the program")
    add("server", type=Path, help="valkey-server")
    add("--only", default="", metavar="REGEX", help="select by LIBRARY/MODE/CASE/SETTINGS")
    add("--cache", type=Path, default=CACHE, help="the folder of results")
    add("--cached", action="store_true", help="run nothing, and show the cached results")
    add("--page", type=Path, help="update this page's tables with the results of seed 1")
    add("--table", type=Path, help="write the results of seed 1 as in sim/jobs/recipes/scorecard.tsv")
    add("--seed", type=int, default=1)
    add("--jobs", type=int, default=1)
    return parser.parse_args()


def check_healthy(runner: Runner, cell: Cell) -> tuple[bool, str]:
    defaults = runner.measure(replace(cell, settings="defaults"))
    if cell.settings == "defaults":
        return True, defaults.describe()

    recipe = runner.measure(cell)
    if harms := find_harm(cell.case, defaults, recipe):
        return False, f"WORSE {'; '.join(harms)}"
    return True, f"no worse ({recipe.describe()})"


def check_failover(runner: Runner, cell: Cell) -> tuple[bool, str]:
    outcome = runner.measure(cell)
    outages = " ".join(f"{seconds:.1f}" for seconds in outcome.outages.values())
    figures = f"(gaps {outages} s, {outcome.failed_calls} errors)"
    if is_regression(cell, runner.read):
        figures += " REGRESSION: only the defaults survive"

    if not outcome.failures:
        return True, f"ok {figures}"
    if cell.settings == "defaults":
        return True, f"{outcome.describe()} {figures}"
    if cell.library.header.accepts(cell.mode, cell.case, outcome.failures):
        return True, f"known limit, {outcome.describe()} {figures}"
    return False, f"FAILED {outcome.describe()} {figures}"


def check(runner: Runner, cell: Cell) -> tuple[bool, str]:
    """Returns whether the cell's result is acceptable, and a line that describes it."""
    try:
        if cell.case in HEALTHY:
            return check_healthy(runner, cell)
        return check_failover(runner, cell)
    except InvalidRunError as error:
        return False, f"INVALID {error}"


def is_cached(runner: Runner, cell: Cell) -> bool:
    if cell.case in HEALTHY and not runner.read(replace(cell, settings="defaults")):
        return False
    return runner.read(cell) is not None


def main() -> int:
    options = parse_options()
    runner = Runner(options.rebound.resolve(), options.server.resolve(), options.cache.resolve())
    libraries = read_libraries()

    cells = list_cells(libraries, options.seed)
    cells = [cell for cell in cells if re.search(options.only, str(cell))]
    if not cells:
        sys.exit(f"--only {options.only} matches no cell, such as redis-py/dns/crash/recipe")
    if options.cached:
        selected = len(cells)
        cells = [cell for cell in cells if is_cached(runner, cell)]
        print(f"{len(cells)} of {selected} cells are cached")

    passes = bool(cells)
    pool = ThreadPoolExecutor(options.jobs)
    try:
        results = pool.map(partial(check, runner), cells)
        for cell, (is_acceptable, line) in zip(cells, results, strict=True):
            print(f"{cell}: {line}", flush=True)
            passes &= is_acceptable
    finally:
        pool.shutdown(cancel_futures=True)

    if options.page:
        write_page(options.page, libraries, runner.read)
    if options.table:
        write_table(options.table, libraries, runner.read)
    return 0 if passes else 1


if __name__ == "__main__":
    sys.exit(main())
