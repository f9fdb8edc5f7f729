#!/usr/bin/env python3
"""Compares what `rebound test` says about generated programs with their own logs of calls.

    claims.py REBOUND [--cases 0..10,17] [--server PATH] [--jobs N]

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
from pathlib import Path

from claims_cases import RunLog, TaskLog, generate
from referee_evidence import parse_seconds

FOLDER = Path(__file__).resolve().parent
sys.path.append(str(FOLDER.parent))
from decided import has_decided_each

TOPICS = ["outage", "subject", "figure", "never recovered", "count", "database", "no false alarm"]
# The seconds by which a call and its request differ, with a new connection in between.
TOLERANCE = 0.1
# A task that has been unserved for this many seconds at the end must show in the row.
LONG_FAILURE = 15
# The figures of these failovers can come from a run with a longer fault, which no field names.
PROLONGED = {"frozen-primary", "client-partition", "restart"}
SHARDS = {"a": 0, "b": 1, "c": 2}

OUTAGE_SENTENCE = re.compile(
    r"(Writes|Reads|Consumers) of app(?: to the shard of `(\w)`)? "
    r"(?:were unavailable for ([\d.]+m?s), from|never recovered from an outage that began at) ([\d.]+m?s)"
)
PROGRAM_SENTENCE = re.compile(r"The (?:client|program) (?:never recovered|was not served until)")


class Comparison:
    """One case, with the topics that it has decided and its disagreements."""

    def __init__(self, number: int, rebound: str, server: list[str], folder: Path) -> None:
        self.number = number
        self.case = generate(number)
        self.rebound = rebound
        self.options = [*server, f"--seed={number}"]
        self.program = ["--", "python3", "-S", "claims_client.py", *self.case.arguments()]
        self.folder = folder
        self.logs: dict[str, RunLog] = {}
        self.decided: set[str] = set()
        self.disagreements: list[str] = []

    def test_command(self) -> list[str]:
        options = [f"--mode={self.case.mode}", f"--failover={self.case.failover}", "--max-time=0"]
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

    def log_of(self, scenario: dict) -> RunLog:
        text = json.dumps(scenario)
        if text not in self.logs:
            (self.folder / "run.json").write_text(text)
            lines = self.call("replay", "../run.json", "--all", "--kind=log", "--json", *self.options)
            events = [json.loads(line) for line in lines.splitlines()]
            self.logs[text] = RunLog(self.case, events, parse_seconds(scenario["phases"]["load_until"]))
        return self.logs[text]

    def run(self) -> None:
        (self.folder / "app").mkdir()
        for name in ("claims_client.py", "wire.py"):
            shutil.copy(FOLDER / name, self.folder / "app")

        # The second command takes the runs of the first from the checkpoint.
        command = [*self.test_command(), "--resume=../checkpoint", "--keep=../kept"]
        [row] = json.loads(self.call(*command, "--json"))["programs"][0]["failovers"]
        text = " ".join(self.call(*command, "--verbose").split())

        log = self.log_of(row["scenario"])
        findings = [*row["failures"], *row["doubts"], *row.get("harms", [])]
        for finding in findings:
            for outage in finding.get("diagnosis", {}).get("outages", []):
                self.check_outage(outage, self.log_of(finding["scenario"]))

        self.check_sentences(text)
        self.check_result(row, log)
        if row["worst"]:
            self.check_figures(row, log)
        if row["runs"] == 1:
            self.check_counts(row, text, log)
            self.check_databases(findings, log)

    def check_outage(self, outage: dict, log: RunLog) -> None:
        """Some process must have had the outage, in all the requests that it is about."""
        start, end = outage["since_ns"] / 1e9, outage["until_ns"] / 1e9
        if end - start < 2 * TOLERANCE:
            return

        kind = "Consumers" if outage.get("of_consumer") else "Writes" if outage["of_writes"] else "Reads"
        tasks = select(log, kind, outage.get("shard"))
        if "request" in outage:
            tasks = [task for task in tasks if task.task.sends(outage["request"])]

        processes = {task.task.process for task in tasks}
        groups = [[task for task in tasks if task.task.process == process] for process in processes]
        unserved = [group for group in groups if had_outage(group, start, end, log)]
        claim = f"{kind} of {outage['client']} {outage.get('request', '')} from {start:.2f} to {end:.2f}"
        self.require("outage", bool(unserved), f"no process has the outage: {claim}")

        if not outage["ended"]:
            is_open = any(task.is_unserved_at_end(log.load_ends) for group in unserved for task in group)
            self.require("never recovered", is_open or not unserved, f"nothing is open at the end: {claim}")

    def check_sentences(self, text: str) -> None:
        """A sentence that names no process or request must be true of all, in one of the runs."""
        for found in OUTAGE_SENTENCE.finditer(text):
            kind, shard, length, since = found.groups()
            start = parse_seconds(since)

            def is_true(log: RunLog, kind=kind, shard=shard, length=length, start=start) -> bool:
                end = start + parse_seconds(length) if length else log.load_ends
                # The text rounds its times.
                return not any(task.is_served_between(start + 0.2, end - 0.3) for task in select(log, kind, shard))

            self.require("subject", any(map(is_true, self.logs.values())), f"others were served: {found[0]}")

        if found := PROGRAM_SENTENCE.search(text):
            is_true_of_all = any(
                not any(task.is_served_between(log.load_ends - 10, log.load_ends) for task in log.tasks)
                for log in self.logs.values()
            )
            self.require("subject", is_true_of_all, f"a part of it was served: {found[0]}")

    def check_figures(self, row: dict, log: RunLog) -> None:
        figures = row["worst"]
        for field, writes in (("write_outage", True), ("read_outage", False)):
            tasks = [task for task in log.tasks if task.task.writes == writes]
            figure = figures[field]

            if figure == "never-ends":
                is_open = any(task.is_unserved_at_end(log.load_ends) for task in tasks)
                self.require("never recovered", is_open, f"{field} never ends, but every task recovered")
            if isinstance(figure, str):
                continue

            [nanos] = figure.values()
            length = nanos / 1e9
            least = max((least_outage(task, row, log) for task in tasks), default=0)
            self.require("figure", length >= least - 0.5, f"{field} is {length:.2f}, but calls failed for {least:.2f}")
            if self.case.failover not in PROLONGED:
                most = max((task.longest_gap(log.load_ends) for task in tasks), default=0)
                self.require("figure", length <= most + TOLERANCE, f"{field} is {length:.2f}, not over {most:.2f}")

    def check_result(self, row: dict, log: RunLog) -> None:
        checks = [finding["check"] for finding in row["failures"]]
        is_correct = all(
            task.recovery == "reconnects" and not task.setup.endswith("-once") for task in self.case.tasks
        )
        if is_correct or (log.is_flawless() and len(self.logs) == 1):
            self.require("no false alarm", not checks, f"a correct program fails {checks}")

        for task in log.tasks:
            is_down = task.is_unserved_at_end(log.load_ends) and task.last_served() < log.load_ends - LONG_FAILURE
            if is_down and task.task.work != "mark":
                problem = f"{task.task.name} never recovers, but the result is {row['result']}"
                self.require("never recovered", row["result"] == "failed", problem)

    def check_counts(self, row: dict, text: str, log: RunLog) -> None:
        """A quotation must match as many lines as it counts. Only the name of the task can vary."""
        if not row.get("new_output"):
            return
        quotation = r"\| ((\S+)( failed: [a-z ]+)) \((once|[\d,]+ times)( with variations)?,"
        for quoted, name, rest, count, varies in re.findall(quotation, text):
            self.require("count", quoted in log.messages, f'"{quoted}" was never printed')
            pattern = (r"\w+" if varies else re.escape(name)) + re.escape(rest)
            printed = sum(number for line, number in log.messages.items() if re.fullmatch(pattern, line))
            claimed = parse_count(count)
            self.require("count", claimed == printed, f'"{quoted}" has {printed} lines, not {claimed}')

    def check_databases(self, findings: list[dict], log: RunLog) -> None:
        if all(task.setup not in ("select", "select-once", "rotates") for task in self.case.tasks):
            return

        named = [finding for finding in findings if finding["check"] == "changed-database"]
        misplaced = [task for task in log.tasks if task.count_misplaced()]
        self.require("database", bool(named) or not misplaced, "misplaced calls are not reported")

        for finding in named:
            tasks = self.log_of(finding["scenario"]).tasks
            [task] = [task for task in tasks if task.task.sends(finding["request"])]
            least = task.count_misplaced()
            # A node has also run the pops that were interrupted.
            interrupted = sum(not call.is_served for call in task.calls) if task.task.work == "consume" else 0

            claimed = re.search(r"(once|twice|[\d,]+ times) in database 0", finding["why"])
            count = parse_count(claimed[1]) if claimed else -1
            is_right = 0 < least <= count <= least + interrupted
            self.require("database", is_right, f"{least} calls were misplaced, but: {finding['why']}")


def select(log: RunLog, kind: str, shard: str | None) -> list[TaskLog]:
    """Returns the tasks that a sentence with this subject is about."""
    works = {"Writes": ("write", "mark", "consume"), "Reads": ("read",), "Consumers": ("consume",)}[kind]
    tasks = [task for task in log.tasks if task.task.work in works]
    # The keys of shard 0 belong to `a`, and those of shard 1 to `b`.
    return [task for task in tasks if shard is None or task.task.shard == SHARDS[shard]]


def least_outage(task: TaskLog, row: dict, log: RunLog) -> float:
    """Returns the outage that a row's figure must have for a task.

    A task that cannot connect sends nothing. If its process has another task like it, only the gap
    between its requests shows that. A row names such a pause beyond a tolerance, and has no figure.
    """
    has_sibling = any(other is not task and other.task.is_like(task.task) for other in log.tasks)
    if not has_sibling:
        return task.longest_failure()

    pauses = [harm["request"] for harm in row.get("harms", []) if harm["check"] == "paused"]
    if any(map(task.task.sends, pauses)):
        return 0
    return task.longest_failure() - 2 * task.longest_period() - 2


def had_outage(tasks: list[TaskLog], start: float, end: float, log: RunLog) -> bool:
    is_served = any(task.is_served_between(start + TOLERANCE, end - TOLERANCE) for task in tasks)
    return not is_served and any(task.has_suffered(start - TOLERANCE, end, log.load_ends) for task in tasks)


def parse_count(text: str) -> int:
    return {"once": 1, "twice": 2}.get(text) or int(re.sub(r"\D", "", text))


def parse_cases(text: str) -> list[int]:
    numbers = []
    for part in text.split(","):
        first, _, end = part.partition("..")
        numbers.extend(range(int(first), int(end or int(first) + 1)))
    return numbers


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--cases", type=parse_cases, default="0..10")
    parser.add_argument("--server")
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    server = [f"--server={options.server}"] if options.server else ["--version=9.1"]

    def compare(number: int) -> Comparison:
        with tempfile.TemporaryDirectory() as folder:
            comparison = Comparison(number, str(options.rebound.resolve()), server, Path(folder))
            comparison.run()
        if comparison.disagreements:
            command = shlex.join(["rebound", *comparison.test_command(), *comparison.program])
            print("\n    ".join([f"case {number}: {command}", *comparison.disagreements]), flush=True)
        return comparison

    with ThreadPoolExecutor(options.jobs) as pool:
        comparisons = list(pool.map(compare, options.cases))

    decided = Counter(topic for comparison in comparisons for topic in comparison.decided)
    agreeing = sum(not comparison.disagreements for comparison in comparisons)
    print(", ".join(f"{topic}: {decided[topic]}" for topic in TOPICS))
    print(f"{agreeing} of {len(comparisons)} cases agree")
    sys.exit(0 if has_decided_each(TOPICS, decided) and agreeing == len(comparisons) else 1)


if __name__ == "__main__":
    main()
