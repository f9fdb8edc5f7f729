#!/usr/bin/env python3
"""Tests that the bounced clients of a run are those that its replies show.

    tests/harm/check_redirects.py REBOUND [--runs N] [--keep FOLDER]

The libraries take turns in generated scenarios that redirect. The recount reads only the servers'
decisions and the replies that reach each client, and none of the client's own account of its
redirects. It exits with 1 if a list of bounced clients or a longest chain differs.
"""

import argparse
import json
import random
import re
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path

from rebound_cli import Json, Run, nanoseconds

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

REDIRECT = re.compile(r"receives -(?:REDIRECT|MOVED|ASK) .*, sent (\S+) earlier")
END = re.compile(r"#\d+ (?:is served|fails)")
# A server sends its replies at the end of its turn.
TURN = 500_000


def command(milliseconds: int, node: str, text: str) -> Json:
    return {"at": f"{milliseconds}ms", "do": {"command": {"node": node, "run": [text]}}}


def standalone(dice: random.Random) -> Json:
    """Returns two servers that redirect to each other for a while."""
    swap = [command(500, "a", "REPLICAOF b 6379"), command(500 + dice.randint(5, 80), "b", "REPLICAOF NO ONE")]
    return {
        "version": dice.choice(["8.0.0-rc1", "8.0.0-rc1", "9.1", "8.0.0-rc1+epoch-redirect"]),
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": dice.choice([[command(500, "a", "FAILOVER TO b 6379")], swap]),
    }


def cluster(dice: random.Random) -> Json:
    """Returns a cluster whose nodes learn late of two failovers in one shard."""
    replicas = [{"name": name, "replica_of": "a"} for name in ("d", "e")]
    second = 500 + dice.randint(100, 400)
    return {
        "cluster": {},
        "nodes": [{"name": name} for name in "abc"] + replicas,
        "timeline": [command(500, "d", "CLUSTER FAILOVER TAKEOVER"), command(second, "e", "CLUSTER FAILOVER TAKEOVER")],
    }


def generate(number: int, library: Json) -> Json:
    dice = random.Random(number)
    scenario = cluster(dice) if library["cluster"] else standalone(dice)
    if any(parameter["name"].startswith("sentinel.") for parameter in library["parameters"]):
        scenario["sentinel"] = {}

    workload = {
        "mix": dice.choice([{"get": 1}, {"get": 3, "set": 1}]),
        "pipeline": dice.choice([1, 1, 3]),
        "pace": {"closed": {"workers": dice.choice([1, 1, 3]), "think": f"{dice.choice([10, 30, 150])}ms"}},
    }
    latency = f"{dice.choice([3, 20, 40])}ms"
    return scenario | {
        "name": f"redirects-{number}",
        "format": 2,
        "network": {"latency": "1ms", "paths": [{"from": "nodes", "to": "nodes", "latency": latency}]},
        "clients": [{"name": "app", "count": 4, "library": library["name"], "workload": workload}],
        "phases": {"load_until": "1500ms"},
    }


def recount(run: Run) -> dict[str, int]:
    """Returns the most redirects that one open command of each client has received."""
    decisions: dict[tuple[str, str], list[tuple[int, int]]] = defaultdict(list)
    received: Counter[tuple[str, int]] = Counter()
    ended = set()

    for line in run.lines("replay", "--all", "--json"):
        event = json.loads(line)
        who, other, words = event["who"], event["other"], event["words"]
        if event["kind"] == "gate" and "redirects it" in words:
            decisions[other, who].append((event["at_ns"], event["command"]))
        elif event["kind"] == "command" and END.search(words):
            ended.add((who, event["command"]))
        elif event["kind"] == "message" and (reply := REDIRECT.search(words)):
            # The replies of earlier decisions were lost with their connections.
            sent_at = event["at_ns"] - nanoseconds(reply[1])
            pending = decisions[who, other]
            decision = next(decision for decision in pending if abs(decision[0] - sent_at) <= TURN)
            pending.remove(decision)
            if (who, decision[1]) not in ended:
                received[who, decision[1]] += 1

    longest: dict[str, int] = {}
    for (client, _), redirects in received.items():
        longest[client] = max(redirects, longest.get(client, 0))
    return longest


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rebound")
    parser.add_argument("--runs", type=int, default=300)
    parser.add_argument("--keep", type=Path, default=Path("target/redirects"), help="the folder for the files")
    options = parser.parse_args()
    options.keep.mkdir(parents=True, exist_ok=True)

    listed = subprocess.run([options.rebound, "libraries", "--json"], capture_output=True, check=True)
    libraries = json.loads(listed.stdout)["policies"]

    counts: Counter[str] = Counter()
    for number in range(options.runs):
        scenario = generate(number, libraries[number % len(libraries)])
        run = Run(options.rebound, options.keep / f"{scenario['name']}.json", scenario, number)
        run.save()

        longest = recount(run)
        bounced = {client: chain for client, chain in longest.items() if chain > 1}
        report = run.report("--no-advice")
        reported = {client["client"]: client["max_chain"] for client in report["bounced_clients"]}

        counts["bounces" if bounced else "no bounce"] += 1
        if reported != bounced or report["hops"]["max_chain"] != max(longest.values(), default=0):
            counts["wrong"] += 1
            counts["wrong clients"] += set(reported) != set(bounced)
            print(f"WRONG {run.command('run')}: it lists {reported}, and the replies show {longest}", flush=True)

    print(
        f"{counts['wrong']} of {options.runs} runs of {len(libraries)} libraries differ, "
        f"{counts['wrong clients']} in their clients; {counts['bounces']} runs have bounces"
    )
    return int(counts["wrong"] > 0 or not has_decided_each(["bounces", "no bounce"], counts))


if __name__ == "__main__":
    sys.exit(main())
