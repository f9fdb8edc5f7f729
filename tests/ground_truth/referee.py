"""Compares the tables of `rebound drill` and `rebound test` with what their clients experienced.

    python3 -B tests/ground_truth/referee.py target/debug/rebound --cases 0..700

Exits with 1 if a table disagrees, if a case cannot run, or if too many rows are undecided.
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

from compare import SMALLEST_SAMPLE, parse_cases
from referee_cases import FILES, Case, generate
from referee_evidence import (
    MAX_SILENCE,
    TOLERANCE,
    Bounds,
    Evidence,
    Gap,
    RunError,
    collect_drill_evidence,
    parse_requests,
    parse_seconds,
)
from referee_log import collect_program_evidence
from referee_verdict import (
    ANNOUNCEMENT_TIME,
    MAX_OK_DELAY,
    PROMPT_STYLES,
    Truth,
    bound_gaps,
    find_allowed_results,
    may_be_two_calls,
)

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

CLIENT = Path(__file__).resolve().with_name("referee_client.py")
PROGRAM = ["--", sys.executable, "-BSE", str(CLIENT)]
PROLONGATION = 45
# The length of the fault is part of what these failovers mean, or the primary never returns.
FIXED_LENGTH = ("quick-restart", "restart", "slow-hand-over", "lagging-replica")
EXIT_CODES = {"ok": 0, "harm": 0, "failed": 1, "inconclusive": 3, "not-tested": 3}
# A batch may have one row without a verdict, and this share of its rows besides.
MAX_UNDECIDED_SHARE = 0.1
# A sample must have a trial with each of these properties.
TOPICS = ("with one right result", "with a loss", "with a harmful resend")
# The seconds below which a gap is much shorter than the pause between two requests.
BRIEF_GAP = 0.05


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
        for event in run.changes
        if event["kind"] == "fault" and re.search("up again|comes back|heal|normal", event["words"])
    ]
    repair = max(repairs, default=math.inf)
    return {gap.kind for gap in run.gaps if gap.start < repair < gap.end and gap.low > TOLERANCE}


class Referee:
    """The commands and the checks of one case."""

    def __init__(self, case: Case, rebound: str, server: str | None, folder: Path) -> None:
        self.case, self.rebound, self.folder = case, rebound, folder
        self.server = ["--server", server] if server and case.prefers_real_server else []
        self.commands = [shlex.join(["cd", str(folder)])]
        self.disagreements: list[str] = []
        self.counts: list[str] = []
        self.summary = ""
        self.truth: Truth | None = None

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
            code, output = self.call("drill", *case.init, "--seeds=1", "--no-advice", *options)
            report = json.loads(output)
            row = report["drills"][0]
            return code, row["result"], (row["figures"] or {}).get("measured"), report["scenario"]
        if case.init:
            self.call("init", *case.init, "--force", "--out", "drill.json")
        if not self.server:
            # Without this option, `test` would take a server from PATH.
            options += ["--version", "9.0" if case.failover == "rolling-upgrade" else "9.1"]
        code, output = self.call("test", *case.test, *options, *PROGRAM, *case.program)
        report = json.loads(output)
        if case.is_on_request:
            row = report["failovers"][0]
            # The command's exit code belongs to the whole run, and not to a row.
            is_failed = any(remark["result"] == "failed" for remark in report["remarks"])
            result = "failed" if is_failed else row["result"]
            return code, result, row["figures"], report["scenario"]
        row = report["programs"][0]["failovers"][0]
        return code, row["result"], row.get("worst"), row.get("scenario")

    def replay(self, file: str, scenario: dict, kinds: str, *arguments: str) -> list[dict]:
        (self.folder / file).write_text(json.dumps(scenario, indent=2))
        filters = [f"--kind={kind}" for kind in kinds.split()]
        _, output = self.call("replay", file, "--all", *filters, *arguments)
        return json.loads(f"[{','.join(output.splitlines())}]")

    def observe_program(self, file: str, scenario: dict, style: str) -> Evidence:
        nodes = [node["name"] for node in scenario["nodes"]]
        program = [*PROGRAM, style, *self.case.program[1:], *nodes]
        events = self.replay(file, scenario, "log fault node", *self.server, *program)
        run = collect_program_evidence(events, scenario)

        if self.case.is_on_request and self.case.failover == "split-brain":
            # On request, the outage of a new client counts too. It lasts until all servers name
            # the same primary, which the program does not notice on its old connection.
            run.gaps.append(Gap("a new client", "write", 0, 0, low=0, high=ANNOUNCEMENT_TIME))
        return run

    def observe(self, file: str, scenario: dict) -> Evidence:
        if self.case.test:
            return self.observe_program(file, scenario, self.case.client)

        events = self.replay(file, scenario, "command gate message node fault", *self.server)
        requests = parse_requests(events, scenario)
        if any(request.shard is None for request in requests.values()):
            # A seed gives each command the same key with and without faults.
            control = self.replay("control.json", scenario | {"timeline": []}, "command gate")
            twins = parse_requests(control, scenario)
            for name in requests.keys() & twins.keys():
                if requests[name].shard not in (None, twins[name].shard):
                    raise RunError(f"the command {name} has another shard without faults")
                requests[name].shard = twins[name].shard
        return collect_drill_evidence(events, scenario, requests)

    def find_truth(self, scenario: dict) -> Truth:
        case = self.case
        runs = [self.observe("run.json", scenario)]
        waiting = set() if case.failover in FIXED_LENGTH else find_kinds_down_at_repair(runs[0])
        truth = Truth(runs, waiting=set())
        if case.is_on_request:
            truth.waiting = waiting
        elif waiting and (longer := prolong(scenario)):
            scenario = longer
            runs.append(self.observe("prolonged.json", scenario))
            truth.waiting = find_kinds_down_at_repair(runs[1])

        can_be_late = case.test and case.client not in PROMPT_STYLES
        if can_be_late and bound_gaps(truth.gaps).high > MAX_OK_DELAY:
            truth.twin = self.observe_program("twin.json", scenario, "correct")
        return truth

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
            holds = holds and (not waits or self.case.is_on_request)
        self.require(holds, f"{name}: the table has {shown}, but {truth}")

    def check_brief_outage(self, shown: float, run: Evidence) -> None:
        """Bounds say little about a brief gap. It began with its request, a fault or a new role."""
        changes = [event["at_ns"] / 1e9 for event in run.changes]
        lengths = [gap.low for gap in run.gaps]
        lengths += [gap.end - at for gap in run.gaps for at in changes if gap.end - at <= gap.high]

        holds = any(abs(shown - length) <= TOLERANCE for length in lengths)
        self.require(holds, f"outage_ns: nothing happened {shown:.3f} s before a client recovered")

    def check_outages(self, figures: dict, truth: Truth) -> None:
        for kind in sorted({gap.kind for gap in truth.gaps}):
            name = f"{kind}_outage"
            gaps = [gap for gap in truth.gaps if gap.kind == kind]
            self.check_outage(name, figures[name], gaps, kind in truth.waiting)

        shown = figures["outage_ns"] / 1e9
        gaps = truth.gaps
        if truth.waiting:
            # The figure is then a lower bound, which need not include the prolongation.
            shorter = [gap for gap in gaps if gap.low - TOLERANCE <= shown]
            matching = [
                gap for gap in shorter if gap.is_endless or shown <= gap.low + 2 * MAX_SILENCE
            ]
            gaps = truth.runs[0].gaps + matching
        self.check_outage("outage_ns", {"at-least-ns": figures["outage_ns"]}, gaps, waits=False)
        if not self.case.test and all(gap.low < BRIEF_GAP for gap in gaps):
            self.check_brief_outage(shown, truth.runs[0])

    def check_count(self, name: str, shown: int | None, counts: list[Bounds]) -> None:
        """`counts` has the bounds of each run whose count the table may show."""
        holds = shown is not None and any(shown in bounds for bounds in counts)
        truth = " or ".join(str(bounds) for bounds in counts)
        self.require(holds, f"{name}: the table has {shown}, but the clients count {truth}")

    def check_counts(self, figures: dict, truth: Truth) -> None:
        if truth.lost_writes.high < math.inf:
            self.check_count("lost_writes", figures["lost_writes"], [truth.lost_writes])

        duplicates = [run.duplicates for run in truth.runs]
        if may_be_two_calls(self.case, truth):
            self.require(figures["duplicates"] is None, "duplicates: the table has a count")
        else:
            self.check_count("duplicates", figures["duplicates"], duplicates)

        lost_messages = [run.lost_messages for run in truth.runs]
        self.check_count("lost_messages", figures.get("lost_messages", 0), lost_messages)

    def check_row(
        self, code: int, result: str, figures: dict | None, scenario: dict | None
    ) -> None:
        self.summary = f"{result}, exit code {code}"
        self.require(code == EXIT_CODES[result], f"the exit code should be {EXIT_CODES[result]}")
        if not figures or not scenario:
            self.disagreements.append("the row has no figures or no scenario")
            return

        # Falsified rows share the replays of the true one.
        self.truth = truth = self.truth or self.find_truth(scenario)
        self.check_outages(figures, truth)
        self.check_counts(figures, truth)

        if self.case.client == "resends" and self.case.failover == "lost-reply":
            self.require(truth.runs[0].resends > 0, "the lost reply provoked no resend")

        allowed = find_allowed_results(self.case, truth)
        expected = " or ".join(f"{name} ({reason})" for name, reason in allowed.items())
        self.require(result in allowed, f"the result should be {expected}")

        properties = {
            "compared": True,
            "with one right exit code": len({EXIT_CODES[name] for name in allowed}) == 1,
            "with one right result": len(allowed) == 1,
            "with a loss": truth.lost_writes.low > 0,
            "with a harmful resend": truth.has_repeated_effect,
            "with lost messages": truth.runs[0].lost_messages.low > 0,
            "with an outage until the fault ends": bool(truth.waiting),
            "with unreadable data": truth.lost_writes.high == math.inf,
            "undecided": code == 3,
        }
        self.counts = [name for name, holds in properties.items() if holds]

    def check(self) -> None:
        self.check_row(*self.run_trial())


def find_binary(name: str) -> str:
    if not (path := shutil.which(name)):
        raise argparse.ArgumentTypeError(f"{name} is not an executable")
    return os.path.abspath(path)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rebound", type=find_binary, help="the binary to test")
    parser.add_argument("--cases", type=parse_cases, default="0..700", help="such as 7,20..30")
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
            counts.update(referee.counts)
            lines = [f"case {number}: {referee.case.describe()}", referee.summary]
            if referee.disagreements:
                counts["disagreeing"] += 1
                lines += referee.disagreements + [f"$ {line}" for line in referee.commands]
            if referee.disagreements or options.verbose:
                print("\n  ".join(lines), flush=True)

    disagreeing = counts.pop("disagreeing", 0)
    print(f"{len(options.cases)} trials: {disagreeing} disagreeing")
    for name, count in counts.most_common():
        print(f"  {count} {name}")

    max_undecided = 1 + int(MAX_UNDECIDED_SHARE * len(options.cases))
    if counts["undecided"] > max_undecided:
        print(f"At most {max_undecided} of these trials may be undecided.")
        return 1
    if len(options.cases) >= SMALLEST_SAMPLE and not has_decided_each(TOPICS, counts):
        return 1
    return 1 if disagreeing else 0


if __name__ == "__main__":
    sys.exit(main())
