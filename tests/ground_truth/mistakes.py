#!/usr/bin/env python3
"""Compares what `rebound test` says about programs with one mistake each with their own logs of bytes.

    mistakes.py REBOUND [--cases 0..10,17] [--server PATH] [--jobs N] [--keep DIR]

README.md lists the claims. Exits with 1 if one disagrees with a log, or if no case has decided one.
"""

import argparse
import json
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path

from claims import parse_cases, parse_count
from mistakes_cases import generate
from mistakes_excerpt import read_excerpt
from mistakes_log import WireLog

FOLDER = Path(__file__).resolve().parent
sys.path.append(str(FOLDER.parent))
from decided import has_decided_each

TOPICS = ["harmful mistake", "correct program", "traffic", "count", "never recovered", "excerpt"]
# The share of the harmful mistakes on the wire that their excerpts must contain.
MIN_SHOWN = 0.9
# Every so many cases, the program's correct twin runs too. The number is coprime to that of the mistakes.
CASES_PER_TWIN = 4
PASSWORD = "a-long-password"
# The seconds by which the program's clock and the time of a message at the server differ.
TOLERANCE = 0.01
# The seconds that the program can pause while it keeps trying, with its longest rest.
LONGEST_PAUSE = 3.5
SHARDS = {"a": 0, "b": 1, "c": 2}
TAGS = ["{b}", "{c}", "{a}"]
COUNT = r"(once|twice|[\d,]+ times)"


class Comparison:
    """One program, with the topics that it has decided and its disagreements."""

    def __init__(self, number: int, is_correct: bool, rebound: str, server: list[str], folder: Path) -> None:
        self.number = number
        self.case = generate(number, is_correct)
        self.rebound = rebound
        self.options = [*server, f"--seed={number}"]
        self.program = ["--", "python3", "-S", "mistakes_client.py", *self.case.arguments()]
        self.folder = folder
        self.logs: dict[str, WireLog] = {}
        self.decided: set[str] = set()
        self.disagreements: list[str] = []
        # Whether the first failure's excerpt contains the mistake. None if the wire cannot show one.
        self.is_shown: bool | None = None

    def test_command(self) -> list[str]:
        options = [f"--mode={self.case.mode}", f"--failover={self.case.failover}", "--extra-runs=0"]
        if self.case.has_password:
            options.append(f"--set=requirepass={PASSWORD}")
        return ["test", *options, "--jobs=1", *self.options]

    def call(self, *arguments: str) -> str:
        command = [self.rebound, *arguments, *self.program]
        ended = subprocess.run(command, cwd=self.folder / "app", capture_output=True, text=True, check=False)
        if not ended.stdout:
            raise RuntimeError(f"case {self.number}: {ended.stderr}")
        return ended.stdout

    def require(self, topic: str, holds: bool, problem: str) -> None:
        self.decided.add(topic)
        if not holds and f"{topic}: {problem}" not in self.disagreements:
            self.disagreements.append(f"{topic}: {problem}")

    def log_of(self, scenario: dict) -> WireLog:
        """Repeats a run, and reads the file that the program wrote."""
        text = json.dumps(scenario)
        if text not in self.logs:
            (self.folder / "run.json").write_text(text)
            files = self.folder / f"files-{len(self.logs)}"
            secrets = [f"--env=REBOUND_PASSWORD={PASSWORD}"] if self.case.has_password else []
            self.call("run", "../run.json", f"--keep-files={files}", *secrets, *self.options)
            [log] = files.rglob("wire.log")
            self.logs[text] = WireLog(log.read_text())
        return self.logs[text]

    def run(self) -> None:
        (self.folder / "app").mkdir(parents=True)
        for name in ("mistakes_client.py", "wire.py"):
            shutil.copy(FOLDER / name, self.folder / "app")

        # The second command takes the runs of the first from the checkpoint.
        command = [*self.test_command(), "--resume=../checkpoint", "--keep=../kept"]
        report = self.call(*command, "--json")
        text = self.call(*command, "--verbose")
        (self.folder / "report.json").write_text(report)
        (self.folder / "report.txt").write_text(text)

        [row] = json.loads(report)["programs"][0]["failovers"]
        log = self.log_of(row["scenario"])
        self.check_result(row, log)
        for finding in [*row["failures"], *row["doubts"], *row.get("harms", [])]:
            self.check_excerpt(finding, is_main=finding in row["failures"][:1])
            for outage in finding.get("diagnosis", {}).get("outages", []):
                self.check_outage(outage, self.log_of(finding["scenario"]))
        self.check_text(" ".join(text.split()))

    def check_result(self, row: dict, log: WireLog) -> None:
        """In `test`, a row without limits fails only if the client is at fault."""
        harm = log.harm(expects_database=self.case.mode != "cluster")
        if not self.case.mistake:
            self.require("correct program", not harm, f"the correct client is harmed: {harm}")
            self.require("correct program", row["result"] in ("ok", "harm"), f"its result is {row['result']}")
        elif harm:
            self.require("harmful mistake", row["result"] == "failed", f"{harm}, but the result is {row['result']}")

    def check_excerpt(self, finding: dict, is_main: bool) -> None:
        excerpt = finding.get("diagnosis", {}).get("exchange")
        if is_main:
            self.require("excerpt", bool(excerpt), f"{finding['check']} has none")
        if not excerpt:
            return

        log = self.log_of(finding["scenario"])
        quoted, problems = read_excerpt(excerpt, log)
        self.require("excerpt", not problems, "; ".join(problems))

        if is_main and self.case.mistake and self.case.mistake.shown_by:
            self.is_shown = any(event in quoted for event in log.evidence(self.case.mistake.shown_by))

    def check_outage(self, outage: dict, log: WireLog) -> None:
        if self.case.work == "get":
            self.require("traffic", not outage["of_writes"], "a program that only reads has an outage of writes")

        if len(log.unrecovered_shards()) == self.case.shards > 1 and not outage["ended"]:
            last = max(map(log.last_served, range(self.case.shards)))
            stated = outage.get("last_served_ns", 0) / 1e9
            self.require("traffic", abs(stated - last) < TOLERANCE, f"no shard served it after {last:.2f}")

        if not outage["ended"]:
            shards = [SHARDS[outage["shard"]]] if outage.get("shard") else range(self.case.shards)
            served = max(map(log.last_served, shards))
            since = outage["since_ns"] / 1e9
            self.require("never recovered", served < since + TOLERANCE, f"a call was served at {served:.2f}")

        shard = SHARDS.get(outage.get("shard"), 0 if self.case.shards == 1 else None)
        for phase in outage["phases"]:
            start = phase["since_ns"] / 1e9
            self.check_period(phase["why"], start, start + phase["length_ns"] / 1e9, shard, log)

    def check_period(self, why: str, start: float, end: float, shard: int | None, log: WireLog) -> None:
        """A sentence about traffic must agree with the requests and dials of its period."""
        claim = f"from {start:.2f} to {end:.2f}: {why}"
        requests = log.data_requests(start - TOLERANCE, end + TOLERANCE)
        dials = log.dials_between(start - TOLERANCE, end + TOLERANCE)

        if re.search(r"kept (writing|reading|sending|using|connecting|dialling)|^`\S+` disconnected", why):
            events = dials if re.search("connecting|dialling", why) else requests
            times = [start, *(event.at for event in events), end]
            pause = max(later - earlier for earlier, later in pairwise(times))
            self.require("traffic", pause <= LONGEST_PAUSE, f"a pause of {pause:.2f} {claim}")
        if "kept writing" in why:
            self.require("traffic", self.case.work != "get", f"no write {claim}")

        inside = log.data_requests(start + TOLERANCE, end - TOLERANCE)
        if "sent nothing" in why:
            self.require("traffic", not inside, f"{len(inside)} requests {claim}")
        if "sent no request of the affected kind" in why and shard is not None:
            own = [request for request in inside if request.words[1].startswith(TAGS[shard])]
            self.require("traffic", not own, f"{len(own)} requests {claim}")

    def check_text(self, text: str) -> None:
        """Each statement must be true of one of the runs."""
        logs = self.logs.values()
        for quoted, count in re.findall(rf"\| (error: [^|]*?) \({COUNT}, ", text):
            printed = [log.errors()[quoted] for log in logs]
            self.require("count", parse_count(count) in printed, f'"{quoted}" was printed {printed} times, not {count}')

        # An error has one count, which is that of the whole run.
        for count, code in re.findall(r"(?:of|among) ([\d,]+) (?:\w*avoidable )?([A-Z]+) errors", text):
            failed = [sum(error.startswith(f"error: {code}") for error in log.errors().elements()) for log in logs]
            if any(failed):
                self.require("count", parse_count(count) in failed, f"{failed} calls got {code}, not {count}")
        for found in re.findall(rf"(?:answered [A-Z]+ (?:\S+ )?|refused the connection |with [A-Z]+ \(){COUNT}", text):
            self.require("count", False, f"a part of the run has its own count of an error: {found}")
        for count in re.findall(r"(One|[\d,]+) attempts? did not succeed", text):
            failed = [log.errors().total() for log in logs]
            claimed = 1 if count == "One" else parse_count(count)
            self.require("count", claimed >= min(failed), f"{failed} calls failed, but only {count} attempts")

        if "never recovered" in text:
            is_open = any(not log.calls[-shard - 1].result for log in logs for shard in range(self.case.shards))
            self.require("never recovered", is_open, "the last call to each shard was served")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--cases", type=parse_cases, default="0..19")
    parser.add_argument("--server")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--keep", type=Path, help="a new folder for each case's reports and logs")
    options = parser.parse_args()
    server = [f"--server={options.server}"] if options.server else ["--version=9.1"]

    def compare(number: int, is_correct: bool) -> Comparison:
        name = f"{number}-correct" if is_correct else str(number)
        with tempfile.TemporaryDirectory() as scratch:
            folder = (options.keep or Path(scratch)).resolve() / name
            comparison = Comparison(number, is_correct, str(options.rebound.resolve()), server, folder)
            comparison.run()
        if comparison.is_shown is False:
            print(f"case {name}: the excerpt lacks the mistake {comparison.case.arguments()[1]}", flush=True)
        if comparison.disagreements:
            command = shlex.join(["rebound", *comparison.test_command(), *comparison.program])
            print("\n    ".join([f"case {name}: {command}", *comparison.disagreements]), flush=True)
        return comparison

    programs = [(number, False) for number in options.cases]
    programs += [(number, True) for number in options.cases if number % CASES_PER_TWIN == 0]
    with ThreadPoolExecutor(options.jobs) as pool:
        comparisons = list(pool.map(compare, *zip(*programs, strict=True)))

    decided = Counter(topic for comparison in comparisons for topic in comparison.decided)
    agreeing = sum(not comparison.disagreements for comparison in comparisons)
    print(", ".join(f"{topic}: {decided[topic]}" for topic in TOPICS))
    print(f"{agreeing} of {len(comparisons)} programs agree")

    shown = [comparison.is_shown for comparison in comparisons if comparison.is_shown is not None]
    print(f"{sum(shown)} of {len(shown)} excerpts contain the mistake")

    is_right = agreeing == len(comparisons) and sum(shown) >= MIN_SHOWN * len(shown)
    sys.exit(0 if has_decided_each(TOPICS, decided) and is_right else 1)


if __name__ == "__main__":
    main()
