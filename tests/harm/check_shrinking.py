"""Tests that `shrink` finishes on generated findings, and that its results are small and true.

    python3 tests/harm/check_shrinking.py REBOUND --findings 100

The scenarios have Sentinel, a cluster or a resharding in turn, at the sizes that users write. Each
result is run again under another seed, and must have the original's main finding. The script exits
with 1 if a search stops early, a result is wrong, or over a tenth of the results have many choices.
"""

import argparse
import json
import random
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from rebound_cli import Json, Run

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

FEW_CHOICES = 20
# A few sentences.
LONGEST_DESCRIPTION = 800
SENTINEL_LIBRARIES = ["ioredis", "go-redis", "jedis", "lettuce", "redis-py", "valkey-go"]
CLUSTER_LIBRARIES = [*SENTINEL_LIBRARIES, "glide"]
MIXES = [{"get": 1, "set": 1}, {"get": 1, "set": 1}, {"get": 4, "set": 1}, {"get": 1, "incr": 1}]


def clients(libraries: list[str], suffix: str, rng: random.Random) -> list[Json]:
    return [
        {
            "name": name,
            "count": rng.choice([2, 5, 10]),
            "library": f"{rng.choice(libraries)}-{suffix}",
            "workload": {
                "keys": rng.choice([100, 1000]),
                "mix": rng.choice(MIXES),
                "pace": {"closed": {"workers": 1, "think": rng.choice(["10ms", "30ms", "100ms"])}},
            },
        }
        for name in ["app", "jobs"][: rng.choice([1, 1, 2])]
    ]


def fault(node: str, others: list[str], planned: Json, rng: random.Random) -> Json:
    """Returns a fault of the primary `node`, or the `planned` failover."""
    lasts = rng.choice(["4s", "6s", "8s"])
    actions: list[Json] = [
        {"crash": {"node": node}},
        {"crash": {"node": node, "restart_after": rng.choice(["300ms", lasts])}},
        {"host_down": {"node": node, "lasts": lasts}},
        {"pause": {"node": node, "lasts": lasts}},
        {"partition": {"groups": [[node], others], "lasts": lasts}},
        {"terminate": {"node": node}},
        planned,
    ]
    return rng.choice(actions)


def with_sentinel(rng: random.Random) -> Json:
    replicas = ["b", "c"][: rng.choice([1, 2, 2])]
    action = fault("a", [*replicas, "sentinel"], {"sentinel": {"failover": "classic"}}, rng)
    return {
        "nodes": [{"name": "a"}, *({"name": name, "replica_of": "a"} for name in replicas)],
        "sentinel": {"down_after": rng.choice(["1s", "2s", "3s"]), "failover_timeout": "10s"},
        "clients": clients(SENTINEL_LIBRARIES, "sentinel", rng),
        "timeline": [{"at": f"{rng.randrange(1000, 3000, 100)}ms", "do": action}],
    }


def cluster_fault(shard: int, rng: random.Random) -> Json:
    primary = f"shard-{shard}-0"
    nodes = [f"shard-{index}-{place}" for index in range(3) for place in range(2)]
    command = rng.choice(["CLUSTER FAILOVER", "CLUSTER FAILOVER FORCE", "CLUSTER FAILOVER TAKEOVER"])
    planned = {"command": {"node": f"shard-{shard}-1", "run": [command]}}
    return fault(primary, [node for node in nodes if node != primary], planned, rng)


def with_cluster(rng: random.Random) -> Json:
    return {
        "cluster": {"shards": 3, "replicas": 1},
        "config": {"cluster-node-timeout": rng.choice(["1500ms", "2s", "3s"])},
        "clients": clients(CLUSTER_LIBRARIES, "cluster", rng),
        "timeline": [{"at": f"{rng.randrange(1000, 3000, 100)}ms", "do": cluster_fault(rng.randrange(3), rng)}],
    }


def with_resharding(rng: random.Random) -> Json:
    slots = rng.choice([50, 200, 500])
    resharding = {"reshard": {"from": "shard-0-0", "to": "shard-1-0", "slots": [f"0-{slots - 1}"]}}
    # A slot takes about 2 ms.
    during: Json = {"at": f"{1000 + rng.randrange(slots)}ms"}
    afterwards: Json = {"then": True, "wait_for": {"is": "accepted"}}
    timeline = [
        {"at": "1s", "may_fail": True, "do": resharding},
        rng.choice([during, afterwards]) | {"do": cluster_fault(rng.randrange(2), rng)},
    ]
    return with_cluster(rng) | {"timeline": timeline}


FAMILIES: dict[str, Callable[[random.Random], Json]] = {
    "sentinel": with_sentinel,
    "cluster": with_cluster,
    "resharding": with_resharding,
}


def family_of(number: int) -> str:
    return list(FAMILIES)[number % len(FAMILIES)]


def flagged_run(binary: str, folder: Path, number: int) -> tuple[Run, Json]:
    """Returns the first flagged run of the case with this number, and its report."""
    rng = random.Random(number)
    while True:
        scenario = FAMILIES[family_of(number)](rng)
        scenario |= {"name": f"case-{number}", "version": rng.choice(["8.0", "8.1", "9.0", "9.1"])}
        if rng.random() < 0.25:
            scenario["network"] = {"loss": "1%"}
        if rng.random() < 0.5:
            scenario["phases"] = {"faults_until": "11s", "load_until": "20s"}
        else:
            scenario["phases"] = {"faults_until": "11s"}

        run = Run(binary, folder / f"case-{number}.json", scenario, rng.randrange(100))
        run.save()
        report = run.report("--no-advice")
        if report["verdict"] == "flagged":
            return run, report


def main_finding(report: Json) -> str:
    if not report["findings"]:
        return "no finding"
    finding = report["findings"][0]
    return f"{finding['check']} by {finding['cause']} (owner: {finding.get('owner')})"


@dataclass
class Result:
    choices: int
    failures: list[str]


def shrink(run: Run, original: Json, jobs: int) -> Result:
    report = json.loads("".join(run.lines("shrink", "--json", "--jobs", str(jobs))))
    scenario = report["shrunk"]
    rerun = run.with_scenario("shrunk", scenario).with_seed(run.seed + 1).report("--no-advice")

    failures = []
    if not report["complete"]:
        failures.append("the search stopped early")
    if main_finding(rerun) != main_finding(original):
        failures.append(f"the result has {main_finding(rerun)}")
    if len(scenario["description"]) > LONGEST_DESCRIPTION:
        failures.append(f"the description has {len(scenario['description'])} characters")

    sizes = ", ".join(f"{amount} {part}" for part, amount in report["after"].items())
    print(f"{run.path.stem}: {main_finding(original)}: {sizes}, after {report['trials']} runs", flush=True)
    return Result(len(scenario["choices"]), failures)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rebound")
    parser.add_argument("--findings", type=int, default=100)
    parser.add_argument("--first", type=int, default=0, help="the number of the first case")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--keep", type=Path, default=Path("target/shrinking"), help="the folder for the scenarios")
    arguments = parser.parse_args()
    arguments.keep.mkdir(parents=True, exist_ok=True)

    numbers = range(arguments.first, arguments.first + arguments.findings)
    results = []
    for number in numbers:
        run, report = flagged_run(arguments.rebound, arguments.keep, number)
        result = shrink(run, report, arguments.jobs)
        results.append(result)
        for failure in result.failures:
            print(f"FAILED  {failure}: {run.command('shrink')}")

    failed = sum(bool(result.failures) for result in results)
    small = sum(result.choices <= FEW_CHOICES for result in results)
    print(f"Of {len(results)} findings, {failed} failed, and {small} have at most {FEW_CHOICES} choices.")
    is_decided = has_decided_each(FAMILIES, map(family_of, numbers))
    return 0 if is_decided and not failed and 10 * small >= 9 * len(results) else 1


if __name__ == "__main__":
    sys.exit(main())
