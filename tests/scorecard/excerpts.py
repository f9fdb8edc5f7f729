#!/usr/bin/env python3
"""Builds and starts each distinct excerpt that a report can print for a single cause.

Exits with 1 if one does not build, or if a workload fails with it on healthy servers.
"""

import argparse
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from drivers import Driver, render_excerpt, strip_comments
from matrix import RECIPES, Cell, Library, read_libraries
from outcome import InvalidRunError
from runner import CACHE, Runner


def list_tags(recipe: str) -> list[str]:
    lists = re.findall(r"^\s*(?:#|//) \[(.*?)\]", recipe, re.MULTILINE)
    tags = {tag for text in lists for tag in text.split(", ")}
    return sorted(tag for tag in tags if not tag.startswith("since "))


def list_excerpts(library: Library, mode: str) -> Iterator[tuple[str, str]]:
    """Yields a name and the text of each."""
    blocks = {"": str(library.longest_block(mode))}
    if "endless" in library.cases:
        blocks["/unlimited"] = "unlimited"

    seen = set()
    for suffix, block in blocks.items():
        for tag in list_tags((RECIPES / library.recipe).read_text()):
            text = render_excerpt(library.recipe, mode, tag, block, library.version)
            code = strip_comments(text)
            # A report prints no excerpt that lacks options.
            if list_tags(text) and code not in seen:
                seen.add(code)
                yield f"{library.name}/{mode}/{tag}{suffix}", text


def find_problem(runner: Runner, driver: Driver) -> str | None:
    try:
        outcome = runner.measure(Cell(driver.library, driver.mode, "start", "recipe"), driver)
    except InvalidRunError as error:
        return str(error)
    return outcome.describe() if outcome.failures or outcome.failed_calls else None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path, help="the program")
    parser.add_argument("server", type=Path, help="valkey-server")
    parser.add_argument("--only", default="", metavar="REGEX", help="select by LIBRARY/MODE/TAG")
    parser.add_argument("--cache", type=Path, default=CACHE, help="the folder of results")
    options = parser.parse_args()
    runner = Runner(options.rebound.resolve(), options.server.resolve(), options.cache.resolve())

    # An entry with a title is a variant, which shares another entry's recipe.
    drivers = {
        name: Driver(library, mode, text)
        for library in read_libraries()
        if not library.title
        for mode in library.modes
        for name, text in list_excerpts(library, mode)
        if re.search(options.only, name)
    }
    if not drivers:
        sys.exit(f"--only {options.only} matches no excerpt, such as redis-py/dns/timeout")

    passes = True
    for name, driver in drivers.items():
        problem = find_problem(runner, driver)
        print(f"{name}: FAILED {problem}" if problem else f"{name}: ok", flush=True)
        passes &= problem is None
    return 0 if passes else 1


if __name__ == "__main__":
    sys.exit(main())
