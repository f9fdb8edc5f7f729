#!/usr/bin/env python3
"""Checks the hazards of reports/hazards.md on real servers.

The command of each entry must print the lines that the entry quotes, and the same run must have
the check and cause that the table of hazards names. Exits with 1 if an entry fails, and otherwise
with 77 if a server is missing.
"""

import argparse
import itertools
import json
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = "reports/hazards.md"
# The page gives every other binary a name that ends with its version.
PLAIN_NAMES = {"valkey-server": "valkey-server-9.1.0"}
# The options of `replay` that select the run. The others select what it prints.
RUN_OPTIONS = ("--server", "--seed")

ROW = re.compile(r"^\| \[.*\]\(\S*#(.+?)\) \|.*\| (\S+) \| (\S+) \|$", re.MULTILINE)
ANCHOR = re.compile(r'^<a id="(.+)"></a>$', re.MULTILINE)
EXAMPLE = re.compile(r"```sh\nrebound (replay [^\n]+)\n```\n\n```text\n(.+?)\n```", re.DOTALL)


@dataclass
class Hazard:
    """An entry of the page, with its row of the table."""

    scenario: str
    # The arguments of the entry's command, after `rebound`.
    arguments: list[str]
    quotations: list[str]
    # The check and the cause, or None if the run is clean.
    finding: tuple[str, str] | None


class MissingServerError(Exception):
    """A command names a server that was not given."""


def read_hazards(page: str) -> list[Hazard]:
    """Returns the hazards in the order of the table. Exits if the table and the entries differ."""
    parts = ANCHOR.split(page)
    entries = dict(zip(parts[1::2], parts[2::2], strict=True))
    rows = ROW.findall(page)
    anchors = [row[0] for row in rows]
    if not rows or sorted(anchors) != sorted(parts[1::2]):
        unmatched = sorted(set(anchors) ^ set(entries))
        sys.exit(f"{PAGE}: each hazard needs one row and one entry; unmatched: {unmatched}")
    hazards = []
    for anchor, check, cause in rows:
        example = EXAMPLE.search(entries[anchor])
        if example is None:
            sys.exit(f"{PAGE}: {anchor} needs a `rebound replay` block, followed by a text block")
        arguments = shlex.split(example[1])
        if anchor != arguments[1]:
            sys.exit(f"{PAGE}: the anchor, row and command of {anchor} must name one scenario")
        finding = None if check == "None" else (check.strip("`"), cause.strip("`"))
        hazards.append(Hazard(anchor, arguments, example[2].splitlines(), finding))
    return hazards


def name_of(server: Path) -> str:
    """Returns a server's name on the page, such as `redis-server-8.8.0`."""
    output = subprocess.check_output([server, "--version"], text=True)
    return f"{server.name}-{output.split(' v=')[1].split()[0]}"


def with_paths(arguments: list[str], servers: dict[str, Path]) -> list[str]:
    """Replaces the name after each `--server` with that server's path."""
    result = list(arguments)
    for index, argument in enumerate(arguments):
        if argument == "--server":
            node, equals, name = arguments[index + 1].rpartition("=")
            name = PLAIN_NAMES.get(name, name)
            if name not in servers:
                raise MissingServerError(name)
            result[index + 1] = f"{node}{equals}{servers[name]}"
    return result


def is_printed(quotation: str, output: str) -> bool:
    """Returns whether a line of `output` is `quotation`, apart from its time and its spacing."""
    pattern = ".*".join(re.escape(part) for part in " ".join(quotation.split()).split("…"))
    return any(re.fullmatch(pattern, " ".join(line.split()[1:])) for line in output.splitlines())


def find_problems(hazard: Hazard, rebound: Path, servers: dict[str, Path]) -> list[str]:
    """Runs a hazard's command, and returns what differs from the page."""

    def run(arguments: list[str]) -> str:
        ended = subprocess.run(
            [str(rebound), *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False
        )
        return ended.stdout

    replay = with_paths(hazard.arguments, servers)
    story = run(replay)
    problems = [f"it does not print: {q}" for q in hazard.quotations if not is_printed(q, story)]

    # A replay does not list its findings, so the same seed runs once more.
    options = itertools.pairwise(replay[2:])
    kept = [word for option in options if option[0] in RUN_OPTIONS for word in option]
    report = json.loads(run(["run", hazard.scenario, *kept, "--format", "json"]) or "{}")
    found = {(finding["check"], finding["cause"]) for finding in report.get("findings", [])}
    verdict = report.get("verdict", "without a verdict")
    if not (hazard.finding in found if hazard.finding else verdict == "clean"):
        expected = hazard.finding or "a clean run"
        problems.append(f"the run is {verdict} with {sorted(found)}; the table says {expected}")
    return problems


def main() -> int:
    """Checks the hazards, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path, help="the program")
    parser.add_argument("servers", type=Path, nargs="+", help="those of `.ci/servers FOLDER --old`")
    parser.add_argument("--only", default="", metavar="REGEX", help="selects hazards by scenario")
    arguments = parser.parse_args()
    servers = {name_of(server): server.absolute() for server in arguments.servers}
    page = (ROOT / PAGE).read_text(encoding="utf-8")
    hazards = read_hazards(page)
    hazards = [hazard for hazard in hazards if re.search(arguments.only, hazard.scenario)]
    if not hazards:
        parser.error(f"no scenario of {PAGE} matches {arguments.only}")

    failed = missing = False
    for hazard in hazards:
        try:
            problems = find_problems(hazard, arguments.rebound.absolute(), servers)
        except MissingServerError as error:
            print(f"{hazard.scenario}: there is no {error}", flush=True)
            missing = True
            continue
        print(f"{hazard.scenario}: {'FAILED' if problems else 'ok'}", flush=True)
        for problem in problems:
            print(f"  {problem}", flush=True)
            failed = True
    if failed:
        print(f"If traces have changed, `rebound sweep` finds another seed for {PAGE}.")
        return 1
    return 77 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
