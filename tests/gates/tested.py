#!/usr/bin/env python3
"""Tests that no command passes what it has not tested, and that all give a run one verdict.

    tests/gates/tested.py REBOUND [edits] [rules] [verdicts] [--keep FOLDER]

- `edits` keeps generated seeds. An edit that empties the test must not give exit code 0 or 6, and a
  harmless one must give one of those.
- `rules` states rules with one harmful line or branch. None may be clean in `sweep` or `check`, or
  unbeaten in `compare`. The safe rule beside it must be clean.
- `verdicts` gives one run to `run`, `sweep`, `check`, `compare` and `bisect`. They must agree on its
  verdict, on its checks and on its caveats.
"""

import argparse
import json
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import tested_scenarios as generated
from tested_scenarios import Json

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

KEPT_SEEDS = 16
RULES = 44
VERDICTS = 48
PASSING_CODES = (0, 6)
FAILING_CODES = (1, 3)
VERDICT_OF_CODE = {0: "clean", 1: "flagged", 3: "inconclusive"}
FILE = "scenarios/case.json"

# A part of each kind of caveat, which all commands word alike.
CAVEATS = (
    "may differ from real servers",
    "is a proposal",
    "is simulated as",
    "was not tested",
    "o request met",
    "timeline[1]",
)


@dataclass
class Project:
    """A folder with one scenario."""

    rebound: Path
    folder: Path

    def save(self, scenario: Json) -> None:
        (self.folder / "scenarios").mkdir(parents=True, exist_ok=True)
        (self.folder / FILE).write_text(json.dumps(scenario, indent=1))

    def run(self, line: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.rebound), *line.split()]
        ended = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        if ended.returncode not in (*PASSING_CODES, *FAILING_CODES):
            sys.exit(f"`{line}` in {self.folder} exits with {ended.returncode}: {ended.stderr}")
        return ended

    def report(self, line: str) -> Json:
        report: Json = json.loads(self.run(f"{line} --json").stdout)
        return report

    def words(self, line: str) -> str:
        ended = self.run(line)
        return " ".join((ended.stdout + ended.stderr).split())


class Tally:
    """The cases of each topic, and the wrong ones among them."""

    def __init__(self) -> None:
        self.cases: Counter[str] = Counter()
        self.wrong: Counter[str] = Counter()

    def add(self, topic: str, is_right: bool, project: Project, problem: str) -> None:
        self.cases[topic] += 1
        if not is_right:
            self.wrong[topic] += 1
            copy = project.folder.with_name(f"wrong-{self.wrong.total()}")
            shutil.copytree(project.folder, copy, dirs_exist_ok=True)
            print(f"WRONG {copy}: {topic}: {problem}", flush=True)


def try_edits(number: int, project: Project, tally: Tally) -> None:
    scenario = generated.generate(number)
    project.save(scenario)
    if project.run(f"check {FILE} --keep --seed {number}").returncode != 0:
        sys.exit(f"{project.folder} could not be kept")

    for topic, edits, codes in (
        ("emptying edits", generated.EMPTYING_EDITS, FAILING_CODES),
        ("harmless edits", generated.HARMLESS_EDITS, PASSING_CODES),
    ):
        for name, edit in edits.items():
            project.save(generated.edited(scenario, edit))
            code = project.run("check").returncode
            tally.add(topic, code in codes, project, f"{name} gives exit code {code}")


def is_unbeaten(row: Json) -> bool:
    return not row["standing"]["beaten_by"] and not row["standing"]["is_hand_over_untested"]


def try_rule(number: int, project: Project, tally: Tally) -> None:
    scenario = generated.with_harmful_rule(number)
    project.save(scenario)
    rule = scenario["rules"]["harmful"]

    for topic, line in (
        ("harmful rules in sweep", f"sweep {FILE} --seeds 30 --no-advice"),
        ("harmful rules in check", "check --seeds-per-scenario 30"),
    ):
        tally.add(topic, project.run(line).returncode in FAILING_CODES, project, f"{rule} is clean")

    safe, harmful = project.report(f"compare {FILE} --seeds 30 --vary rule=safe,harmful")["tables"][0]["rows"]
    tally.add("harmful rules in compare", not is_unbeaten(harmful), project, f"{rule} is unbeaten")

    is_clean = safe["flagged"] == safe["inconclusive"] == 0
    tally.add("safe rules", is_clean and is_unbeaten(safe), project, f"the safe rule has {safe}")


def verdict_of_counts(counts: Json) -> str:
    return next(verdict for verdict in VERDICT_OF_CODE.values() if counts[verdict] == 1)


def try_verdict(number: int, project: Project, tally: Tally) -> None:
    scenario = generated.for_law(number)
    project.save(scenario)
    run = project.report(f"run {FILE} --seed 0 --no-advice")

    # `check` passes only if it finds the checks of `run`, and no other.
    found = sorted(run["findings_total"])
    never = [check for check in ("stale-read", "lost-write", "error-surfaced") if check not in found]
    verdict = "flagged" if run["verdict"] == "flagged" else "clean"
    project.save(scenario | {"expect": [{"verdict": verdict, "findings": found, "never": never}]})

    lines = {
        "run": f"run {FILE} --seed 0 --no-advice --verbose",
        "sweep": f"sweep {FILE} --seeds 0..1 --no-advice --verbose",
        "check": "check --seeds-per-scenario 1",
        "compare": f"compare {FILE} --seeds 0..1 --versions {scenario['version']}",
        "bisect": f"bisect {FILE} --seed 0",
    }
    sweep = project.report(lines["sweep"])
    column = project.report(lines["compare"])["scenarios"][0]["behaviours"][0]
    checked = project.run(lines["check"]).returncode
    verdicts = {
        "sweep": verdict_of_counts(sweep["verdicts"]),
        "check": verdict if checked == 0 else "inconclusive",
        "compare": verdict_of_counts(column["verdicts"]),
        "bisect": VERDICT_OF_CODE[project.run(lines["bisect"]).returncode],
    }
    has_one_verdict = set(verdicts.values()) == {run["verdict"]}
    has_same_checks = sorted(sweep["findings"]) == sorted(column["findings"]) == found
    problem = f"run gives {run['verdict']} with {found}, compare finds {list(column['findings'])}: {verdicts}"
    tally.add(f"{run['verdict']} verdicts", has_one_verdict and has_same_checks, project, problem)

    texts = {name: project.words(line) for name, line in lines.items()}
    caveats = {name: [caveat for caveat in CAVEATS if caveat in text] for name, text in texts.items()}
    if any(caveats.values()):
        agree = all(own == caveats["run"] for own in caveats.values())
        tally.add("caveats", agree, project, str(caveats))


@dataclass(frozen=True)
class Comparison:
    cases: int
    attempt: Callable[[int, Project, Tally], None]
    topics: tuple[str, ...]


COMPARISONS = {
    "edits": Comparison(KEPT_SEEDS, try_edits, ("emptying edits", "harmless edits")),
    "rules": Comparison(
        RULES, try_rule, ("harmful rules in sweep", "harmful rules in check", "harmful rules in compare", "safe rules")
    ),
    "verdicts": Comparison(
        VERDICTS, try_verdict, ("clean verdicts", "flagged verdicts", "inconclusive verdicts", "caveats")
    ),
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("comparisons", nargs="*", help="by default all")
    parser.add_argument("--keep", type=Path, default=Path("target/tested"), help="the folder for the files")
    options = parser.parse_args()

    tally = Tally()
    topics: list[str] = []
    for name in options.comparisons or COMPARISONS:
        comparison = COMPARISONS[name]
        topics += comparison.topics
        for number in range(comparison.cases):
            project = Project(options.rebound.absolute(), options.keep.absolute() / f"{name}-{number}")
            shutil.rmtree(project.folder, ignore_errors=True)
            comparison.attempt(number, project, tally)

    for topic in topics:
        print(f"{tally.wrong[topic]:4} of {tally.cases[topic]:4} {topic} are wrong")
    return int(tally.wrong.total() > 0 or not has_decided_each(topics, tally.cases))


if __name__ == "__main__":
    sys.exit(main())
