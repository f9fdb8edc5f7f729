#!/usr/bin/env python3
"""Runs each failover of `rebound test` in each mode, with production settings, on real servers.

    production_settings.py REBOUND SERVER… [--sample] [--only PATTERN]

The program is correct, so each test must exit with 0. A failover that a server cannot perform must be
refused with its reason if it is named, and skipped by `--failover all`. With --sample, each failover
of each mode runs once, and the settings and the servers take turns. Exits with 1 if a case fails.
"""

import argparse
import itertools
import json
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

CLIENT = Path(__file__).resolve().parent / "settings_client.py"
MODES = ["dns", "standalone", "sentinel", "cluster"]
PASSWORD = "nodes-secret"

# The options of Rebound, and those of the program.
SETTINGS: dict[str, tuple[list[str], list[str]]] = {
    "password": ([], []),
    "acl-user": (["--set", "user=app on >app-secret ~order* +@all -@dangerous +info"], ["--user", "app"]),
    "restricted-default-user": (["--set", f"user=default on >{PASSWORD} ~* &* +@all -flushall"], []),
    "tls": (["--tls", "all"], ["--tls"]),
}


@dataclass(frozen=True)
class Case:
    server: str
    mode: str
    setting: str
    failover: str

    def __str__(self) -> str:
        return f"{self.mode}/{self.failover}/{self.setting} on {self.server}"


def run(rebound: str, case: Case, failovers: str) -> subprocess.CompletedProcess[str]:
    own, of_program = SETTINGS[case.setting]
    command = [rebound, "test", "--json", "--jobs", "1", "--max-time", "0", "--duration", "6s"]
    command += ["--server", case.server, "--mode", case.mode, "--failover", failovers]
    command += ["--set", f"requirepass={PASSWORD}", *own]
    if case.mode == "sentinel":
        command += ["--set", "sentinel:requirepass=sentinels-secret"]

    command += ["--", sys.executable, "-B", "-S", str(CLIENT), case.mode, *of_program]
    if case.failover in ("replica-loss", "loading-replica"):
        command.append("--replica")
    with tempfile.TemporaryDirectory() as folder:
        return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def list_failovers(rebound: str, server: str, mode: str) -> list[str]:
    """Returns the failovers that a mode has on this server."""
    ended = run(rebound, Case(server, mode, "password", "lost-reply"), "lost-reply")
    if not ended.stdout:
        sys.exit(f"{mode} on {server}: {ended.stderr}")
    return ["lost-reply", *json.loads(ended.stdout)["left_out"]]


def describe_row(row: dict[str, Any]) -> str:
    reasons = [finding["why"] for finding in row["failures"] + row["doubts"]]
    return f"{row['failover']} is {row['result']}: {' '.join(reasons + list(row['not_judged']))}"


def check(rebound: str, case: Case) -> str | None:
    """Returns what is wrong with a case."""
    ended = run(rebound, case, case.failover)
    is_refused = ended.returncode == 2 and f"--failover: {case.failover} needs" in ended.stderr
    if is_refused:
        # Beside another failover, it must be left out without harm to the verdict.
        ended = run(rebound, case, f"lost-reply,{case.failover}")
    if not ended.stdout:
        return f"exit code {ended.returncode}: {ended.stderr.strip()}"
    if PASSWORD in ended.stdout + ended.stderr:
        return "the output has the password"

    [program] = json.loads(ended.stdout)["programs"]
    if is_refused and program.get("skipped") != [case.failover]:
        return "it is not skipped"
    if ended.returncode != 0:
        return " ".join(describe_row(row) for row in program["failovers"])
    return None


def lacks_mode(server: str, mode: str) -> bool:
    """Only Valkey has REDIRECT, and the default servers of `test` skip Redis in that mode."""
    version = subprocess.run([server, "--version"], capture_output=True, text=True, check=True)
    return mode == "standalone" and not version.stdout.startswith("Valkey")


def list_cases(rebound: str, servers: list[str], is_sample: bool) -> list[Case]:
    cases = []
    for mode in MODES:
        able = [server for server in servers if not lacks_mode(server, mode)]
        variants = list(itertools.product(able, SETTINGS))

        for index, failover in enumerate(list_failovers(rebound, able[-1], mode)):
            chosen = variants
            # Only this failover has a step in which one server logs in at another.
            if is_sample and failover != "slot-migration":
                chosen = [variants[(3 * index + MODES.index(mode)) % len(variants)]]
            cases += [Case(server, mode, setting, failover) for server, setting in chosen]
    return cases


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("servers", nargs="+", help="the oldest first")
    parser.add_argument("--sample", action="store_true")
    parser.add_argument("--only", default="", help="a regular expression for the names of cases")
    parser.add_argument("--jobs", type=int, default=2)
    options = parser.parse_args()

    rebound = str(options.rebound.resolve())
    cases = list_cases(rebound, options.servers, options.sample)
    cases = [case for case in cases if re.search(options.only, str(case))]
    if not cases:
        sys.exit("no case matches --only")

    failures = 0
    with ThreadPoolExecutor(options.jobs) as pool:
        for case, problem in zip(cases, pool.map(partial(check, rebound), cases), strict=True):
            print(f"FAILED {case}: {problem}" if problem else f"ok     {case}", flush=True)
            failures += problem is not None

    print(f"{len(cases) - failures} of {len(cases)} cases passed")
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
