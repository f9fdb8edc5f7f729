"""Compares the tables of `rebound init` and `rebound test` with what their clients experienced.

    python3 -B tests/ground_truth/referee.py target/debug/rebound --cases 0..500

Exits with 1 if a table disagrees, if a case cannot run, or if nothing was compared.
"""

import argparse
import copy
import json
import math
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compare import parse_cases
from referee_cases import FILES, Case, generate
from referee_evidence import (
    MAX_SILENCE,
    Evidence,
    Gap,
    RunError,
    count_lost_writes,
    find_gaps,
    parse_program_log,
    parse_requests,
    parse_seconds,
)

CLIENT = Path(__file__).resolve().with_name("referee_client.py")
# Seconds for the round trips of a connection's setup and of a request.
TOLERANCE = 0.01
PROLONGATION = 45
# The length of the fault is part of what these failovers mean, or the primary never returns.
FIXED_LENGTH = ("quick-restart", "restart", "slow-hand-over", "lagging-replica")
COUNTS = ("compared", "with a loss", "with an outage until the fault ends", "not comparable")


def prolong(scenario: dict) -> dict | None:
    """Returns the scenario with a longer fault, or `None` if no fault has a length."""
    longer = copy.deepcopy(scenario)
    lengths = [
        (fields, name)
        for step in longer["timeline"]
        for fields in step.get("do", {}).values()
        for name in ("lasts", "restart_after")
        if fields.get(name)
    ]
    phases = [(longer["phases"], name) for name in ("faults_until", "load_until")]
    for fields, name in lengths + phases:
        fields[name] = f"{round((parse_seconds(fields[name]) + PROLONGATION) * 1000)}ms"
    return longer if lengths else None


def find_kinds_down_at_repair(run: Evidence) -> set[str]:
    repairs = [
        event["at_ns"] / 1e9
        for event in run.fault_events
        if re.search("up again|comes back|heal|normal", event["words"])
    ]
    repair = max(repairs, default=math.inf)
    return {gap.kind for gap in run.gaps if gap.start < repair < gap.end and gap.low > TOLERANCE}


class Referee:
    """The commands and the checks of one case."""

    def __init__(self, case: Case, rebound: str, server: str | None, folder: Path) -> None:
        self.case, self.rebound, self.folder = case, rebound, folder
        self.server = ["--server", server] if server and case.prefers_real_server else []
        self.program = ["--", sys.executable, "-BSE", str(CLIENT), *case.program]
        self.commands = [shlex.join(["cd", str(folder)])]
        self.disagreements: list[str] = []
        self.counts: list[str] = []
        self.summary = ""

    def call(self, command: str, *arguments: str) -> tuple[int, str]:
        words = [self.rebound, command, "--json", *arguments]
        self.commands.append(shlex.join(words))
        done = subprocess.run(words, cwd=self.folder, capture_output=True, text=True, check=False)
        if done.returncode not in (0, 1, 3) or not done.stdout:
            raise RunError(f"exit code {done.returncode}: {done.stderr.strip()}")
        return done.returncode, done.stdout

    def run_trial(self) -> tuple[int, str, dict | None, dict | None]:
        """Returns the exit code, and the row's result, figures and scenario."""
        case, options = self.case, [*self.case.format_limits(), *self.server]
        for name in FILES.keys() & case.init:
            (self.folder / name).write_text(FILES[name])
        if not case.test:
            # The table has the worst of its seeds, and the referee replays only the first.
            code, output = self.call("init", *case.init, "--seeds=1", "--no-advice", *options)
            report = json.loads(output)
            row = report["drills"][0]
            return code, row["result"], (row["figures"] or {}).get("measured"), report["scenario"]
        if case.init:
            self.call("init", *case.init, "--force", "--out", "drill.json")
        if not self.server:
            # Without this option, `test` would take a server from PATH.
            options += ["--behaviour", "9.0" if case.failover == "rolling-upgrade" else "9.1"]
        code, output = self.call("test", *case.test, *options, *self.program)
        row = json.loads(output)["programs"][0]["failovers"][0]
        return code, row["result"], row.get("worst"), row.get("scenario")

    def replay(self, file: str, scenario: dict, kinds: str, *arguments: str) -> list[dict]:
        (self.folder / file).write_text(json.dumps(scenario, indent=2))
        filters = [f"--kind={kind}" for kind in kinds.split()]
        _, output = self.call("replay", file, "--all", *filters, *arguments)
        return json.loads(f"[{','.join(output.splitlines())}]")

    def observe(self, file: str, scenario: dict) -> Evidence:
        if self.case.test:
            nodes = [node["name"] for node in scenario["nodes"]]
            events = self.replay(file, scenario, "log fault", *self.server, *self.program, *nodes)
            requests, lost = parse_program_log(events)
        else:
            events = self.replay(file, scenario, "command gate message node fault", *self.server)
            requests = parse_requests(events, scenario)
            lost = count_lost_writes(events, scenario, requests)
        if any(request.shard is None for request in requests.values()):
            # A seed gives each command the same key with and without faults.
            control = self.replay("control.json", scenario | {"timeline": []}, "command gate")
            twins = parse_requests(control, scenario)
            for name in requests.keys() & twins.keys():
                if requests[name].shard not in (None, twins[name].shard):
                    raise RunError(f"the command {name} has another shard without faults")
                requests[name].shard = twins[name].shard
        load_ends = parse_seconds(scenario["phases"]["load_until"])
        gaps = find_gaps(requests, load_ends, math.inf if self.case.test else MAX_SILENCE)
        return Evidence(gaps, lost, [event for event in events if event["kind"] == "fault"])

    def require(self, holds: bool, complaint: str) -> None:
        if not holds:
            self.disagreements.append(complaint)

    def check_outage(self, name: str, shown: dict | str, gaps: list[Gap], waits: bool) -> None:
        """`waits` says that a client was down until the fault ended, in both runs."""
        worst = max(gaps, key=lambda gap: (gap.is_endless, gap.low))
        high = max(gap.high for gap in gaps)
        truth = f"{worst.client} has {worst.low:.3f} to {high:.3f} s from {worst.start:.3f} s"
        truth += ", until the fault ends" * waits + ", and never recovers" * worst.is_endless
        if shown == "never-ends":
            holds = any(gap.end == math.inf for gap in gaps)
        elif shown in ("until-healed", "until-restarted"):
            holds = waits
        elif "ns" in shown:
            holds = worst.low - TOLERANCE <= shown["ns"] / 1e9 <= high + TOLERANCE
            holds = holds and not waits and not worst.is_endless
        else:
            holds = worst.low - TOLERANCE <= shown["at-least-ns"] / 1e9 <= high + TOLERANCE
            holds = holds and not waits
        self.require(holds, f"{name}: the table has {shown}, but {truth}")

    def check_result(self, code: int, result: str, gaps: list[Gap], lost: int, waits: bool) -> None:
        case, is_endless = self.case, waits or any(gap.is_endless for gap in gaps)
        low = math.inf if is_endless else max(gap.low for gap in gaps)
        high = max(low, *(math.inf if gap.end == math.inf else gap.high for gap in gaps))
        max_outage = case.max_outage or math.inf
        loses_too_many = case.max_lost_writes is not None and lost > case.max_lost_writes
        complaint = f"{result} and exit code {code}, with a gap of {low:.3f} s and {lost} lost"
        if loses_too_many or low - TOLERANCE > max_outage:
            self.require(code != 0 and result not in ("ok", "harm"), f"past a limit: {complaint}")
        elif not case.test and high + TOLERANCE <= max_outage:
            self.require(code != 1, f"within the limits: {complaint}")
        self.require(result != "ok" or not (lost or is_endless), f"hidden harm: {complaint}")

    def check(self) -> None:
        code, result, figures, scenario = self.run_trial()
        self.summary = f"{result}, exit code {code}"
        if self.case.test:
            expected = {"ok": 0, "harm": 0, "failed": 1}.get(result, 3)
            self.require(code == expected, f"the exit code should be {expected}")
        if not figures or not scenario:
            self.counts.append("not comparable")
            self.require(code != 0, "the trial passes without figures or a scenario")
            return
        runs, waiting = [self.observe("run.json", scenario)], set()
        longer = None if self.case.failover in FIXED_LENGTH else prolong(scenario)
        if longer and find_kinds_down_at_repair(runs[0]):
            runs.append(self.observe("prolonged.json", longer))
            waiting = find_kinds_down_at_repair(runs[1])
        gaps = [gap for run in runs for gap in run.gaps]
        for kind in sorted({gap.kind for gap in gaps}):
            name, own = f"{kind}_outage", [gap for gap in gaps if gap.kind == kind]
            self.check_outage(name, figures[name], own, kind in waiting)
        if self.case.test and not waiting:
            self.check_outage("outage_ns", {"at-least-ns": figures["outage_ns"]}, gaps, waits=False)
        losses = [run.lost_writes for run in runs]
        lost, shown = max(count or 0 for count in losses), figures["lost_writes"]
        holds = None in losses or shown == lost
        self.require(holds, f"lost_writes: the table has {shown}, but the runs lost {losses}")
        self.check_result(code, result, gaps, lost, bool(waiting))
        flags = None not in losses, lost, waiting, None in losses
        self.counts = [name for name, flag in zip(COUNTS, flags, strict=True) if flag]


def find_binary(name: str) -> str:
    if not (path := shutil.which(name)):
        raise argparse.ArgumentTypeError(f"{name} is not an executable")
    return os.path.abspath(path)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rebound", type=find_binary, help="the binary to test")
    parser.add_argument("--cases", type=parse_cases, default="0..500", help="such as 7,20..30")
    parser.add_argument("--server", type=find_binary, help="Valkey 9.1, for a share of the cases")
    parser.add_argument("--jobs", type=int, default=1, help="the number of concurrent cases")
    parser.add_argument("--verbose", action="store_true", help="also print the cases that agree")
    options = parser.parse_args()

    def check_case(number: int) -> Referee:
        folder = Path(tempfile.mkdtemp(prefix=f"rebound-referee-{number}-"))
        referee = Referee(generate(number), options.rebound, options.server, folder)
        try:
            referee.check()
        except (RunError, LookupError, TypeError, ValueError) as error:
            # One report of an unexpected shape must not end a long batch.
            referee.disagreements.append(f"failed to run: {error!r}")
        # The printed commands need their files.
        if not referee.disagreements:
            shutil.rmtree(folder)
        return referee

    counts: Counter[str] = Counter()
    with ThreadPoolExecutor(options.jobs) as pool:
        for number, referee in zip(options.cases, pool.map(check_case, options.cases), strict=True):
            counts.update(referee.counts, disagreeing=int(bool(referee.disagreements)))
            if referee.disagreements or options.verbose or "compared" not in referee.counts:
                case, outcome = referee.case, ", ".join([referee.summary, *referee.counts])
                lines = [f"case {number}: {case.deployment} {case.failover} {case.client}", outcome]
                if referee.disagreements:
                    lines += referee.disagreements + [f"$ {line}" for line in referee.commands]
                print("\n  ".join(lines), flush=True)
    totals = ", ".join(f"{counts[name]} {name}" for name in (*COUNTS, "disagreeing"))
    print(f"{len(options.cases)} trials: {totals}")
    return 0 if counts["compared"] and not counts["disagreeing"] else 1


if __name__ == "__main__":
    sys.exit(main())
