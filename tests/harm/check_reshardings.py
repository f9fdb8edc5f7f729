"""Tests that the model and a real server agree on the outcome of generated reshardings.

    python3 tests/harm/check_reshardings.py REBOUND SERVER 9.1 --older OLDER_SERVER 8.1 --scenarios 300

Each scenario moves a few used slots, to an established primary or to a new one, while a node
crashes, fails over or stalls, or a replica is slow. In every fourth one, a shard has an older version,
the target has just joined, an atomic migration is running, or a node is named as its own partner.

An outcome says whether clients bounce, whether writes are lost, which slots stay open, and which
commands the servers refuse. The two sides time their events differently, so a difference is run again
with further seeds. It is put down to timing unless one side has some part of an outcome significantly
more often. The script prints each remaining difference, and exits with 1 unless that is known.
"""

import argparse
import binascii
import random
import re
import sys
from collections import Counter
from dataclasses import replace
from pathlib import Path

from check_bounces import LEVEL, ROUNDS, fisher_p
from rebound_cli import Json, Run

# The source, the established target, and a primary that no fault strikes.
OWNERS = {"a": range(5461), "b": range(5461, 10923), "c": range(10923, 16384)}
KEYS = 60
# The times of a run, in milliseconds.
START, INSPECTION, END = 1000, 9000, 9500
FAULTS = ["none", "crash", "restart", "failover", "pause", "slow replica", "frozen replica"]
COMPLICATIONS = [
    "older target",
    "new target",
    "export",
    "own partner",
    "older source",
    "import",
    "unknown source",
    "unknown owner",
]
# The errors that are a part of an outcome.
REFUSALS = [
    "DUMP payload version",
    "Unknown node",
    "I don't know about node",
    "Slot export in progress",
    "Slot import in progress",
    "Target node is myself",
]
# Every part of an outcome must occur, or the comparison has decided nothing about it.
PARTS = ["bounce", "lost writes", "open slot", *REFUSALS]
MIN_SCENARIOS_FOR_ALL_PARTS = 60
# The scenarios that differ on Valkey 9.1.0, by number.
KNOWN = {
    56: "a real snapshot has the open slots, so the old source keeps one after its full resync",
    229: "a real node that thaws serves a waiting write before it learns of its failover",
}


def step(milliseconds: int, action: str, fields: Json) -> Json:
    return {"at": f"{milliseconds}ms", "may_fail": True, "do": {action: fields}}


def used_slots(keys_per_tag: int) -> list[int]:
    """Returns the slots of the source that hold the clients' strings."""
    slots = {binascii.crc_hqx(str(key // keys_per_tag).encode(), 0) % 16384 for key in range(KEYS)}
    return sorted(slot for slot in slots if slot in OWNERS["a"])


def add_fault(scenario: Json, fault: str, node: str, at: int, rng: random.Random) -> None:
    """Adds a fault of the shard of `node`."""
    timeline, replica = scenario["timeline"], f"{node}2"
    if fault == "crash":
        timeline.append(step(at, "crash", {"node": node}))
    elif fault == "restart":
        timeline.append(step(at, "crash", {"node": node, "restart_after": rng.choice(["200ms", "3s"])}))
    elif fault == "failover":
        timeline.append(step(at, "command", {"node": replica, "run": ["CLUSTER FAILOVER"]}))
    elif fault == "pause":
        timeline.append(step(at, "pause", {"node": node, "lasts": rng.choice(["300ms", "3500ms"])}))
    elif fault == "slow replica":
        scenario["network"] = {"paths": [{"from": replica, "to": node, "latency": rng.choice(["30ms", "150ms"])}]}
    elif fault == "frozen replica":
        timeline.append(step(at, "pause", {"node": replica, "lasts": rng.choice(["500ms", "2600ms"])}))


def add_complication(scenario: Json, complication: str, older: str, rng: random.Random) -> None:
    """Adds a reason for which a server may refuse a command of the resharding."""
    timeline = scenario["timeline"]
    target = timeline[0]["do"]["reshard"]["to"]

    def run(at: int, node: str, command: str) -> None:
        timeline.append(step(at, "command", {"node": node, "run": [command]}))

    if complication in ("older source", "older target"):
        primary = "a" if complication == "older source" else target
        for node in scenario["nodes"]:
            if primary in (node["name"], node.get("replica_of")):
                node["version"] = older
    elif complication in ("new target", "unknown source", "unknown owner"):
        # With the default timeout, gossip takes seconds to tell every node of the new one.
        del scenario["config"]["cluster-node-timeout"]
        scenario["nodes"].append({"name": "e", "alone": True})
        meeting = START - rng.choice([250, 400])
        run(meeting, "e", "CLUSTER MEET a 6379")
        if complication == "new target":
            timeline[0]["do"]["reshard"]["to"] = "e"
        else:
            state = "IMPORTING" if complication == "unknown source" else "NODE"
            run(meeting + 1, "c", f"CLUSTER SETSLOT 0 {state} e")
    elif complication in ("export", "import"):
        # The target learns of the migration after three latencies, and the resharding begins soon after.
        source, to, slot = ("a", "c", OWNERS["a"][-1]) if complication == "export" else ("c", target, OWNERS["c"][-1])
        latency = rng.choice([150, 250])
        scenario["network"] = {"paths": [{"from": source, "to": to, "latency": f"{latency}ms"}]}
        run(START - latency * 7 // 2, source, f"CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {to}")
    else:
        node, state = rng.choice([("a", "MIGRATING"), ("c", "IMPORTING")])
        run(START - 100, node, f"CLUSTER SETSLOT 0 {state} {node}")


def generate(number: int, older: str) -> Json:
    """Returns the scenario with this number. Its last step only reports the open slots."""
    rng = random.Random(number)
    target = rng.choice(["b", "b", "d"])
    keys_per_tag = rng.choice([1, 4, 15])
    candidates = used_slots(keys_per_tag)
    slots = sorted(rng.sample(candidates, min(len(candidates), rng.randint(1, 4))))
    delay = rng.choice([10, 40, 100])

    nodes: list[Json] = [{"name": name, "slots": [f"{own[0]}-{own[-1]}"]} for name, own in OWNERS.items()]
    nodes += [{"name": "d"}] if target == "d" else []
    nodes += [{"name": f"{name}2", "replica_of": name} for name in ("a", target)]
    mix = {"get": 2, "set": 2} | rng.choice([{}, {"del": 1}, {"mget": 1} if keys_per_tag > 1 else {}])
    workload = {"keys": KEYS, "mget_keys": 3, "mix": mix, "pace": {"closed": {"workers": 1, "think": "15ms"}}}
    library = rng.choice(["warm-cluster", "lettuce-cluster", "jedis-cluster", "valkey-go-cluster"])
    resharding = {"from": "a", "to": target, "slots": list(map(str, slots)), "delay": f"{delay}ms"}

    scenario: Json = {
        "name": f"resharding-{number}",
        "cluster": {"keys_per_tag": keys_per_tag},
        "config": {"cluster-node-timeout": "1500ms", "repl-diskless-sync-delay": "0s"},
        "nodes": nodes,
        "clients": [{"name": "app", "count": 3, "library": library, "start": "c", "workload": workload}],
        "timeline": [step(START, "reshard", resharding)],
        "checks": {"bounce": {"max_hops": 2}},
        "phases": {"faults_until": f"{INSPECTION}ms", "load_until": f"{END}ms", "settle_within": "3s"},
    }

    # A slot takes about nine commands. The fault falls between two of them.
    at = START + rng.randrange(9 * len(slots)) * delay + delay * 2 // 3
    if number % 4 == 3:
        add_complication(scenario, COMPLICATIONS[number // 4 % len(COMPLICATIONS)], older, rng)
    else:
        add_fault(scenario, rng.choice(FAULTS), rng.choice(["a", target]), at, rng)
    # The step refuses to begin, because of any open slots or else because `c` lacks this one.
    scenario["timeline"].append(step(INSPECTION, "reshard", {"from": "c", "to": "a", "slots": ["0"]}))
    return scenario


def outcome(run: Run) -> set[str]:
    """Runs one seed, and returns the parts of its outcome."""
    report = run.report()
    findings = report["findings_total"]
    parts = {part for check, part in [("bounce", "bounce"), ("lost-write", "lost writes")] if findings.get(check)}

    reasons = [item.get("reason", "") for item in report["steps"]]
    parts |= {refusal for refusal in REFUSALS if any(refusal in reason for reason in reasons)}

    reason = reasons[-1]
    if "did not begin" not in reason:
        raise RuntimeError(f"the last step did not inspect the cluster: {run.command('run')}")
    if listed := re.search(r"left slots? ([\d, ]+) open", reason):
        parts |= {f"open slot {slot}" for slot in listed[1].split(", ")}
    return parts


def significant_difference(model: Run, real: Run) -> str | None:
    """Runs further seeds, and returns the counts if timing does not explain them."""
    of_model: Counter[str] = Counter()
    of_real: Counter[str] = Counter()
    done = 0

    for seeds in ROUNDS:
        for seed in range(done, seeds):
            of_model.update(outcome(model.with_seed(seed)))
            of_real.update(outcome(real.with_seed(seed)))
        done = seeds

        parts = sorted(of_model | of_real)
        if any(fisher_p(of_model[part], of_real[part], seeds) <= LEVEL for part in parts):
            counts = "; ".join(f"{part}: {of_model[part]} and {of_real[part]}" for part in parts)
            return f"in {seeds} seeds of the model and of the server, {counts}"
        if all(abs(of_model[part] - of_real[part]) <= 1 for part in parts):
            break
    return None


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", help="the rebound binary")
    parser.add_argument("server", help="the server binary")
    parser.add_argument("version", help="the server's version in the model")
    parser.add_argument(
        "--older", nargs=2, required=True, metavar=("SERVER", "VERSION"), help="a server of an older RDB version"
    )
    parser.add_argument("--scenarios", type=int, default=30, help="the number to compare")
    parser.add_argument("--first", type=int, default=0, help="the number of the first scenario")
    parser.add_argument("--keep", type=Path, default=Path("target/reshardings"), help="the folder for scenario files")
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    arguments.keep.mkdir(parents=True, exist_ok=True)
    seen: Counter[str] = Counter()
    timing = known = different = 0
    older_server, older_version = arguments.older

    for number in range(arguments.first, arguments.first + arguments.scenarios):
        path = arguments.keep / f"resharding-{number}.json"
        options = ("--no-advice", "--version", arguments.version)
        model = Run(arguments.binary, path, generate(number, older_version), seed=0, options=options)
        older_nodes = [node["name"] for node in model.scenario["nodes"] if "version" in node]
        servers = [arguments.server, *(f"{name}={older_server}" for name in older_nodes)]
        real = replace(model, options=("--no-advice", *(f"--server={server}" for server in servers)))
        model.save()

        of_model, of_real = outcome(model), outcome(real)
        seen.update(part for part in PARTS if any(found.startswith(part) for found in of_model & of_real))
        if of_model == of_real:
            continue
        if number in KNOWN:
            known += 1
            print(f"known   {path}: {KNOWN[number]}", flush=True)
        elif evidence := significant_difference(model, real):
            different += 1
            print(f"DIFFERS {evidence}\n    {model.command('run')}\n    {real.command('run')}", flush=True)
        else:
            timing += 1
            print(f"timing  {path}: {sorted(of_model)} and {sorted(of_real)} in the first seed", flush=True)

    equal = arguments.scenarios - timing - known - different
    print(
        f"{arguments.scenarios} reshardings: {equal} are equal, {timing} differ by timing, "
        f"{known} by a known difference, and {different} otherwise"
    )
    print("Both sides have: " + ", ".join(f"{part} in {seen[part]}" for part in PARTS))
    is_undecided = arguments.scenarios >= MIN_SCENARIOS_FOR_ALL_PARTS and not all(seen[part] for part in PARTS)
    return 1 if different or is_undecided else 0


if __name__ == "__main__":
    sys.exit(main())
