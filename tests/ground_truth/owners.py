"""Compares the owners of Rebound's findings with the bugs that `correct.py` was told to have.

    python3 tests/ground_truth/owners.py target/debug/rebound --cases 0..600

Even cases run the correct client, which must have no `client` finding. Odd ones switch on a bug,
which must have one if the client says that it was triggered.
"""

import argparse
import json
import random
import shlex
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cases import (
    SITUATIONS,
    build_servers,
    build_timeline,
    duration,
    primary_name,
    step,
)
from compare import SMALLEST_SAMPLE, parse_cases, run_rebound

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

CLIENT = [sys.executable, "-S", "-E", str(Path(__file__).resolve().with_name("correct.py"))]
ALL_SITUATIONS = [*SITUATIONS, ("sentinel", "forced-failover"), ("cluster", "open-migration")]
# The faults that can trigger each bug.
BUGS = {
    "resends-writes": ["lost-replies", "pause"],
    "keeps-address": ["crash", "host-down", "lagging-crash"],
    "ignores-readonly": ["failover", "split-brain", "slow-hand-over"],
    "ignores-redirects": ["failover", "takeover", "open-migration"],
    "ignores-switch": ["forced-failover"],
    "no-asking": ["open-migration"],
    "no-timeout": ["host-down", "lagging-crash"],
    "no-script-reload": ["failover", "crash", "restart"],
    "no-resubscribe": ["reset", "crash", "restart"],
    "swallows-errors": ["crash", "restart"],
    "exits-on-error": ["crash", "reset", "pause"],
}
# After these, nothing tells a client of the new primary, so no bug makes a difference.
HOPELESS = [("standalone", "crash"), ("standalone", "host-down")]


def build_pauses(rng: random.Random, shard: int, is_lifted: bool) -> list[dict]:
    """Returns steps that pause the clients of a shard, and are over before its fault."""
    steps = []
    for node in (primary_name(shard), f"shard-{shard}-1"):
        if is_lifted:
            runs = [(0.05, "CLIENT PAUSE 60000 WRITE"), (rng.choice([0.05, 0.2]), "CLIENT UNPAUSE")]
        else:
            runs = [(0.05, f"CLIENT PAUSE 300 {rng.choice(['WRITE', 'ALL'])}")]
        steps += [step(at, "command", {"node": node, "run": [text]}) for at, text in runs]
    return steps


def generate(number: int) -> tuple[str, dict, list[str]]:
    """Returns the bug or "correct", the scenario, and the client's options."""
    rng, bug = random.Random(number), "correct"
    mode, fault = ALL_SITUATIONS[number // 2 * 13 % len(ALL_SITUATIONS)]
    if number % 2:
        bug = list(BUGS)[number // 2 % len(BUGS)]
        mode, fault = rng.choice(
            [pair for pair in ALL_SITUATIONS if pair[1] in BUGS[bug] and pair not in HOPELESS]
        )
    shard = rng.randrange(3) if mode == "cluster" else 0
    timeline, settled = build_timeline(rng, mode, fault, shard, "app")
    scenario = {
        "name": f"{mode}-{fault}",
        "version": "9.1",
        **build_servers(mode),
        "clients": [{"name": "app", "arrive": "0s"}],
        "timeline": timeline,
        "phases": {"faults_until": duration(settled), "load_until": duration(settled + 6)},
    }
    reports_calls = bug == "swallows-errors" or rng.random() < 0.5
    # A pause must neither incriminate a correct client nor excuse a later bug.
    if number % 5 < 2:
        timeline += build_pauses(rng, shard, is_lifted=number % 5 == 0)
    return bug, scenario, [bug, "calls"] if reports_calls else [bug]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rebound", help="the binary to test")
    parser.add_argument("--cases", type=parse_cases, default="0..600", help="such as 7,20..30")
    parser.add_argument("--server", help="Valkey 9.0 or later, in place of the model")
    parser.add_argument("--jobs", type=int, default=1, help="the number of concurrent cases")
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="rebound-owners-"))

    def check_case(number: int) -> list[tuple[str, str]]:
        (bug, scenario, words), path = generate(number), folder / f"{number}.json"
        path.write_text(json.dumps(scenario))
        command = [options.rebound, "run", str(path), "--seed", str(number)]
        command += ["--server", options.server] if options.server else []
        command += ["--program", "app=" + shlex.join(CLIENT + words)]
        report = json.loads(run_rebound([*command, "--format", "json"]))
        said = report["programs"][0]["executions"][0]["output_tail"]
        owners = {finding["owner"] for finding in report["findings"]}
        facts = {
            "runs": True,
            "triggered": said == ["TRIGGERED"],
            "blamed": "client" in owners,
            "unknown": "unknown" in owners,
        }
        is_wrong = facts["blamed"] if bug == "correct" else facts["triggered"] > facts["blamed"]
        facts["wrong"] = is_wrong or said not in (["TRIGGERED"], ["UNHARMED"])
        if facts["wrong"]:
            print(f"case {number}: {scenario['name']}\n  $ {shlex.join(command)}", flush=True)
        else:
            path.unlink()
        return [(bug, fact) for fact, holds in facts.items() if holds]

    with ThreadPoolExecutor(options.jobs) as pool:
        counts = Counter(fact for facts in pool.map(check_case, options.cases) for fact in facts)
    columns = ["runs", "triggered", "blamed", "unknown", "wrong"]
    print(" " * 18 + "".join(f"{column:>10}" for column in columns))
    for bug in sorted({bug for bug, _ in counts}):
        print(f"{bug:18}" + "".join(f"{counts[bug, column]:10}" for column in columns))
    # The printed commands need their scenarios.
    if any(folder.iterdir()):
        return 1
    folder.rmdir()

    # A bug that no fault has triggered passes whatever Rebound says.
    facts = [fact for _, fact in counts]
    is_sample = len(options.cases) >= SMALLEST_SAMPLE
    return int(is_sample and not has_decided_each(["triggered", "blamed"], facts))


if __name__ == "__main__":
    sys.exit(main())
