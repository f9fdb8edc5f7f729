"""The generated scenarios, edits and rules of tested.py."""

import copy
import json
import random
from collections.abc import Callable
from typing import Any

Json = dict[str, Any]
Edit = Callable[[Json], None]


def command(milliseconds: int, node: str, text: str) -> Json:
    return {"at": f"{milliseconds}ms", "do": {"command": {"node": node, "run": [text]}}}


def group(name: str, library: str, mix: Json, dice: random.Random) -> Json:
    pace = {"closed": {"workers": 1, "think": f"{dice.choice([20, 35, 60])}ms"}}
    return {"name": name, "count": dice.randint(2, 5), "library": library, "workload": {"mix": mix, "pace": pace}}


def deployment(dice: random.Random, library: str, timeline: list[Json], seconds: int) -> Json:
    mixed = dice.choice([{"set": 1}, {"get": 1, "set": 1}])
    return {
        "name": "case",
        "format": 2,
        "version": "9.1",
        "nodes": [{"name": "alpha"}, {"name": "beta", "replica_of": "alpha"}],
        "config": {},
        "network": {"latency": f"{dice.choice([300, 700, 1500])}us"},
        "clients": [group("shop", library, {"get": 1}, dice), group("jobs", library, mixed, dice)],
        "timeline": timeline,
        "phases": {"load_until": f"{seconds}s"},
    }


def hand_over(dice: random.Random) -> Json:
    scenario = deployment(dice, "valkey-go-redirect", [command(1000, "alpha", "FAILOVER TO beta 6379")], 4)
    latency = dice.choice(["1ms", "20ms"])
    scenario["network"]["paths"] = [{"from": "nodes", "to": "nodes", "latency": latency}]
    return scenario


def bouncing_hand_over(dice: random.Random) -> Json:
    scenario = hand_over(dice)
    scenario["version"] = "8.0.0-rc1"
    scenario["network"]["paths"][0]["latency"] = "40ms"
    return scenario


def sentinel_crash(dice: random.Random) -> Json:
    crash = {"at": "1000ms", "do": {"crash": {"node": "alpha"}}}
    return deployment(dice, "sentinel-aware", [crash], 6) | {"sentinel": {"down_after": "500ms"}}


def cluster_failover(dice: random.Random) -> Json:
    scenario = deployment(dice, "warm-cluster", [command(1000, "beta", "CLUSTER FAILOVER")], 3)
    scenario["nodes"] += [{"name": "gamma"}, {"name": "delta"}]
    return scenario | {"cluster": {}}


KINDS = [hand_over, bouncing_hand_over, sentinel_crash, cluster_failover]


def generate(number: int) -> Json:
    return KINDS[number % len(KINDS)](random.Random(number))


def edited(scenario: Json, edit: Edit) -> Json:
    changed = copy.deepcopy(scenario)
    edit(changed)
    return changed


def set_workloads(**fields: object) -> Edit:
    def edit(scenario: Json) -> None:
        for clients in scenario["clients"]:
            clients["workload"] |= fields

    return edit


def set_check(name: str, **fields: object) -> Edit:
    return lambda scenario: scenario.update(checks={name: fields})


def replace_failover(scenario: Json) -> None:
    scenario["timeline"] = [command(1000, "alpha", "PING")]


def excuse_failover(scenario: Json) -> None:
    """Lets the step wait for something that never happens."""
    never = {"node": "alpha", "becomes": "replica"}
    scenario["timeline"] = [{"when": never, "do": scenario["timeline"][0]["do"], "may_fail": True}]


def arrive_late(scenario: Json) -> None:
    late = int(scenario["phases"]["load_until"].removesuffix("s")) * 1000 - 100
    for clients in scenario["clients"]:
        clients["arrive"] = f"{late}ms"


EMPTYING_EDITS: dict[str, Edit] = {
    "no timeline": lambda it: it.pop("timeline"),
    "another step": replace_failover,
    "a step that may fail": excuse_failover,
    "no clients": lambda it: it.update(clients=[]),
    "no readers": lambda it: it["clients"].pop(0),
    "no writers": lambda it: it["clients"].pop(1),
    "only reads": set_workloads(mix={"get": 1}),
    "only writes": set_workloads(mix={"set": 1}),
    "clients that leave early": set_workloads(commands=3),
    "clients that arrive late": arrive_late,
    "bounce off": set_check("bounce", enabled=False),
    "lost-write off": set_check("lost-write", enabled=False),
    "stale-read off": set_check("stale-read", enabled=False),
    "error-surfaced off": set_check("error-surfaced", enabled=False),
    "any number of redirects": set_check("bounce", max_hops=100_000),
    "ignored errors": set_check("error-surfaced", ignore=["READONLY", "REDIRECT"]),
    "patience with two primaries": set_check("two-primaries", allowed_for="1h"),
    "another version": lambda it: it.update(version="8.1"),
}


def rename(**names: str) -> Edit:
    def edit(scenario: Json) -> None:
        text = json.dumps(scenario)
        for old, new in names.items():
            text = text.replace(old, new)
        scenario.update(json.loads(text))

    return edit


def scale_latency(percent: int) -> Edit:
    def edit(scenario: Json) -> None:
        microseconds = int(scenario["network"]["latency"].removesuffix("us"))
        scenario["network"]["latency"] = f"{microseconds * percent // 100}us"

    return edit


def add_idle_group(scenario: Json) -> None:
    extra = copy.deepcopy(scenario["clients"][0]) | {"name": "probe", "count": 1}
    extra["workload"]["commands"] = 2
    scenario["clients"].insert(0, extra)


HARMLESS_EDITS: dict[str, Edit] = {
    "a description": lambda it: it.update(description="Kept in CI."),
    "other names of nodes": rename(alpha="east", beta="west"),
    "other names of clients": rename(shop="web", jobs="batch"),
    "another name of one group": rename(shop="web"),
    "another order of clients": lambda it: it["clients"].reverse(),
    "a further group": add_idle_group,
    "a further step": lambda it: it["timeline"].insert(0, command(200, "alpha", "PING")),
    "a later step": lambda it: it["timeline"][0].update(at="1010ms"),
    "less latency": scale_latency(95),
    "more latency": scale_latency(105),
    "a larger backlog": lambda it: it["config"].update({"repl-backlog-size": "32mb"}),
    "a stated default": set_check("bounce", enabled=True, max_hops=1),
    "a stricter check": set_check("stuck-client", within="9s"),
    "a further check": set_check("thundering-herd", enabled=True),
}

# Each has one line or branch that harms the clients whenever it runs. The other lines are safe.
HARMFUL_RULES = [
    "hand-over: hold {limit} then serve",
    "hand-over reads: hold; hand-over writes: serve",
    "hand-over reads: hold; hand-over writes: hold {limit} then serve",
    "hand-over: hold; hand-over writes: error ERR",
    "hand-over: hold; hand-over reads: redirect",
    "hand-over: hold {limit} then redirect",
    "hand-over: hold; after writes: serve",
    "hand-over: hold; after reads: serve",
    "hand-over: hold; hand-over writes plain: serve",
    "hand-over: hold; after: error ERR",
    "hand-over: hold; target writes: serve",
]


def with_harmful_rule(number: int) -> Json:
    """Returns a hand-over that readers meet, with the rules `safe` and `harmful`."""
    dice = random.Random(number)
    scenario = hand_over(dice)
    scenario["network"]["paths"][0]["latency"] = dice.choice(["10ms", "30ms"])
    scenario["clients"][1]["workload"]["mix"] = {"set": 1}

    limit = dice.choice(["5ms", "200ms", "2s"])
    harmful = HARMFUL_RULES[number % len(HARMFUL_RULES)].format(limit=limit)
    rules = {"safe": "hand-over: hold", "harmful": harmful}
    return scenario | {"rules": rules, "rule": "harmful", "expect": [{"verdict": "clean"}]}


def stale_reads(scenario: Json) -> None:
    """Lets the old primary answer reads after another group has moved on."""
    scenario["rule"] = "hand-over: hold; after reads: serve"
    for clients in scenario["clients"]:
        clients["workload"]["keys"] = 2


def stale_replica(scenario: Json) -> None:
    """Keeps readers without the capability at the old primary, whose link is slow."""
    scenario["clients"][0]["library"] = "jedis"
    scenario["network"]["paths"][0]["latency"] = "30ms"
    set_workloads(keys=2)(scenario)


def force_failover(scenario: Json) -> None:
    scenario["timeline"] = [command(1000, "beta", "CLUSTER FAILOVER FORCE")]


def reject_step(scenario: Json) -> None:
    scenario["timeline"].append(command(100, "beta", "FAILOVER"))


# The kinds of scenario for the law of one verdict. Most edits add a harm or a caveat.
LAW_VARIANTS: list[tuple[Callable[[random.Random], Json], Edit]] = [
    *((kind, lambda _: None) for kind in KINDS),
    (hand_over, stale_reads),
    (hand_over, stale_replica),
    (hand_over, reject_step),
    (hand_over, set_workloads(mix={"set": 1})),
    (hand_over, lambda it: it.update(rule="hand-over plain: hold")),
    (hand_over, lambda it: it.update(rule="hand-over: hold 1s then serve; after: redirect")),
    (hand_over, lambda it: it.update(version="8.0.3")),
    (cluster_failover, force_failover),
]


def for_law(number: int) -> Json:
    kind, edit = LAW_VARIANTS[number % len(LAW_VARIANTS)]
    return edited(kind(random.Random(number)), edit)
