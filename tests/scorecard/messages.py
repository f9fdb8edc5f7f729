#!/usr/bin/env python3
"""Reports each error of the scorecard's failovers for which docs/operators/symptoms.md has no entry.

It gives each distinct message of the cached runs to `rebound drill` as a log, so run the scorecard
first. Exits with 1 if a message leads to no entry, or if the runs have no error at all.
"""

import argparse
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from events import Log
from matrix import FAILOVERS
from runner import CACHE


def collect_messages(cache: Path) -> dict[str, str]:
    """Returns a cell for each message. Of those that differ only in numbers, it keeps one."""
    examples: dict[str, tuple[str, str]] = {}
    for file in sorted(cache.glob("*/*/*/*.log")):
        library, mode, case, _ = file.relative_to(cache).parts
        if case not in FAILOVERS[mode]:
            continue

        for events in Log(file.read_text().splitlines()).events.values():
            for message in (event.detail for event in events if event.kind == "error"):
                shape = re.sub(r"[0-9a-f]*\d[0-9a-f]*", "0", message)
                examples.setdefault(shape, (message, f"{library}/{mode}/{case}"))
    return dict(examples.values())


def find_entries(rebound: Path, message: str) -> list[str]:
    """Returns the anchors of the entries that Rebound names for a log with this message."""
    with tempfile.NamedTemporaryFile("w", suffix=".log") as log:
        print(message, file=log, flush=True)
        ended = subprocess.run(
            [rebound, "drill", log.name], capture_output=True, text=True, check=False
        )
    return re.findall(r"^ *docs/operators/symptoms\.md#(\S+)$", ended.stderr, re.MULTILINE)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path, help="the program")
    parser.add_argument("--cache", type=Path, default=CACHE, help="the folder of results")
    options = parser.parse_args()

    messages = collect_messages(options.cache)
    missing = 0
    for message, cell in messages.items():
        entries = find_entries(options.rebound.resolve(), message)
        print(f"{cell}: {', '.join(entries) or 'MISSING'}: {message}")
        missing += not entries

    print(f"{len(messages) - missing} of {len(messages)} messages lead to an entry")
    return 1 if missing or not messages else 0


if __name__ == "__main__":
    sys.exit(main())
