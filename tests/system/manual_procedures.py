#!/usr/bin/env python3
"""Follows each procedure of docs/operators/procedures.md as printed, on plain servers in real time.

    tests/system/manual_procedures.py SERVER [--sentinel SERVER] [--tools FOLDER] [--only REGEX]

It needs valkey-cli and valkey-check-rdb, by default in the server's folder. Each case ends with a
restart of the primary and another failover. The test fails if a case loses an acknowledged write or
cannot fail over, or if no case that passed has followed some step.
"""

import argparse
import re
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from manual_cases import CASES, CaseFunction, Trial, UnsupportedError
from manual_deployment import Deployment
from manual_fitness import read_rules
from manual_page import PAGE, read_procedures
from manual_reader import StopError

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("server", type=Path)
    add("--sentinel", type=Path, help="the program of the Sentinels, if not SERVER")
    add("--tools", type=Path, help="the folder of valkey-cli")
    add("--only", default="", metavar="REGEX", help="select by 'PROCEDURE: case'")
    add("--page", type=Path, default=PAGE, help="follow another text")
    add("--jobs", type=int, default=6)
    return parser.parse_args()


def run_case(options: argparse.Namespace, case: tuple[str, CaseFunction]) -> tuple[str, set[str]]:
    """Prints the outcome, `ok`, `skipped` or `FAILED`, and returns it with the steps it confirms."""
    title, function = case
    server = options.server.absolute()
    tools = (options.tools or server.parent).absolute()
    binaries = {"node": server, "sentinel": (options.sentinel or server).absolute()}
    outcome, details = "ok", ""

    with ExitStack() as cleanup:
        temporary = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        deployment = Deployment(binaries, Path(cleanup.enter_context(temporary)), cleanup)
        rules = read_rules(options.page.read_text())
        trial = Trial(title, read_procedures(options.page), rules, tools, deployment)
        try:
            function(trial)
            deployment.verify()
        except UnsupportedError:
            outcome = "skipped"
        except (AssertionError, OSError, RuntimeError, StopError):
            outcome, details = "FAILED", "\n" + traceback.format_exc(chain=False)

    print(f"{outcome:8}{title}: {function.__name__}{details}", flush=True)
    return outcome, trial.followed_steps if outcome == "ok" else set()


def main() -> int:
    options = parse_options()
    cases = [case for case in CASES if re.search(options.only, f"{case[0]}: {case[1].__name__}")]
    if not cases:
        sys.exit(f"--only {options.only} matches no case")
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(partial(run_case, options), cases))
    outcomes = [outcome for outcome, _ in results]

    # A skipped case confirms no step, so another case must follow those that it would have.
    if options.only:
        has_decided = has_decided_each(["ok"], outcomes)
    else:
        procedures = read_procedures(options.page).items()
        steps = [f"{title}, step {step.number}" for title, steps in procedures for step in steps]
        followed = [step for _, confirmed in results for step in confirmed]
        has_decided = has_decided_each(steps, followed)

    print(f"{outcomes.count('ok')} of {len(cases)} cases passed")
    return 0 if has_decided and "FAILED" not in outcomes else 1


if __name__ == "__main__":
    sys.exit(main())
