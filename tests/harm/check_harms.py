"""Tests the statements of `rebound run` about random scenarios, with no code of the report.

    cargo run -p rebound-generate --example scenarios -- 0 2000 > scenarios.jsonl
    python3 tests/harm/check_harms.py target/release/rebound scenarios.jsonl --runs 300

It recounts the worst harm of each flagged run, and tries its fix on fresh seeds. It lengthens each
run that says "No writes lost", flagged or not. The length of the reports and the share of runs with
a fix are only reported. Exits with 1 if a statement is wrong, if a scenario cannot run, or if one of
the topics has no decided case.
"""

import argparse
import json
import resource
import sys
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from extra_minute import claims_no_loss, judge_no_loss
from fresh_seeds import is_printed, judge_fix, judge_offer
from mistakes import with_mistakes
from rebound_cli import CommandFailed, Run
from statements import Outcome, Result
from worst_harm import judge_worst_harm

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

MAX_LINES = 40
COLUMNS = 80
TOPICS = ("worst harm", "main finding", "confirmed fix", "no writes lost")


@dataclass
class Tally:
    scenarios: int = 0
    flagged: int = 0
    with_fix: int = 0
    with_lesser_fix: int = 0
    # The number of lines and the command of each report that is too long.
    long_reports: list[tuple[int, str]] = field(default_factory=list)
    results: list[Result] = field(default_factory=list)

    def add(self, run: Run, result: Result, is_verbose: bool) -> None:
        self.results.append(result)
        if result.outcome is Outcome.WRONG:
            print(f"WRONG {run.path.stem}, {result.topic}: {result.reason}")
            print(*(f"    {command}" for command in result.commands), sep="\n", flush=True)
        elif is_verbose:
            print(f"{result.outcome.value} {run.path.stem}, {result.topic}: {result.reason}")


def judge(run: Run, tally: Tally) -> list[Result]:
    report = run.report()
    text = run.text()
    results = []

    lines = sum(max(1, -(-len(line) // COLUMNS)) for line in text.splitlines())
    if lines > MAX_LINES:
        tally.long_reports.append((lines, run.command("run")))

    if report["verdict"] == "flagged":
        tally.flagged += 1
        results += judge_worst_harm(run, report)

        main_fix = report.get("fix") or {}
        stored = [fix for fix in (main_fix, main_fix.get("lesser_fix") or {}) if fix.get("change")]
        results += [judge_offer(fix, text) for fix in stored]

        fixes = [fix for fix in stored if is_printed(fix, text)]
        if main_fix in fixes:
            tally.with_fix += 1
        elif fixes:
            tally.with_lesser_fix += 1
        results += [judge_fix(run, fix, f"fix-{number}") for number, fix in enumerate(fixes, 1)]

    if claims_no_loss(text):
        results.append(judge_no_loss(run, report))
    return results


def print_summary(tally: Tally) -> None:
    print(f"\n{tally.scenarios} scenarios, of which {tally.flagged} were flagged")
    for topic in sorted({result.topic for result in tally.results}):
        results = [result for result in tally.results if result.topic == topic]
        outcomes = Counter(result.outcome for result in results)
        print(f"{topic}: " + ", ".join(f"{outcomes[each]} {each.value}" for each in Outcome))

        reasons = Counter(
            f"{result.outcome.value}: {result.reason}"
            for result in results
            if result.reason and result.outcome is not Outcome.WRONG
        )
        for reason, count in sorted(reasons.items()):
            print(f"  {count:4} {reason}")

    share = tally.with_fix / max(tally.flagged, 1)
    print(f"Flagged runs with a fix: {tally.with_fix} ({share:.0%})")
    print(f"Flagged runs with a fix only for a lesser harm: {tally.with_lesser_fix}")
    print(f"Reports of over {MAX_LINES} lines at {COLUMNS} columns: {len(tally.long_reports)}")
    for lines, command in sorted(tally.long_reports, reverse=True)[:5]:
        print(f"  {lines:4} {command}")

    usages = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    print(f"Processor time: {sum(usage.ru_utime + usage.ru_stime for usage in usages):.0f}s")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("binary", help="the rebound binary")
    parser.add_argument("scenarios", type=Path, help="generated scenarios, one on each line")
    parser.add_argument("--runs", type=int, default=30, help="the number of flagged runs")
    parser.add_argument("--first", type=int, default=0, help="the first seed of the generator")
    parser.add_argument(
        "--keep", type=Path, default=Path("target/harms"), help="the folder for the scenario files"
    )
    parser.add_argument("--verbose", action="store_true", help="print every result")
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    arguments.keep.mkdir(parents=True, exist_ok=True)
    tally = Tally()

    for line in arguments.scenarios.read_text().splitlines():
        if tally.flagged == arguments.runs:
            break
        scenario = json.loads(line)
        number = int(scenario["name"].removeprefix("random-"))
        if number < arguments.first:
            continue

        path = arguments.keep / f"{scenario['name']}.json"
        run = Run(arguments.binary, path, with_mistakes(scenario, number), seed=number % 100)
        run.save()
        tally.scenarios += 1
        try:
            results = judge(run, tally)
        except CommandFailed as error:
            results = [Result("command", Outcome.WRONG, str(error))]
        for result in results:
            tally.add(run, result, arguments.verbose)

    print_summary(tally)
    if tally.flagged < arguments.runs:
        print(f"{arguments.scenarios} has too few scenarios for {arguments.runs} flagged runs")
        return 1

    decisions = (Outcome.RIGHT, Outcome.WRONG)
    decided = [result.topic for result in tally.results if result.outcome in decisions]
    if not has_decided_each(TOPICS, decided):
        return 1
    return int(any(result.outcome is Outcome.WRONG for result in tally.results))


if __name__ == "__main__":
    sys.exit(main())
