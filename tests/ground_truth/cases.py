"""A seeded generator of short scenarios, each with a style of `client.py`."""

import random
from dataclasses import dataclass

# The seconds between a client's requests to one shard.
INTERVAL = 0.05

STYLES = [
    "pooled",
    "pipelined",
    "per-request",
    "threads",
    "transactions",
    "scripts",
    "producer",
    "publisher",
]
RECEIVERS = {"producer": "consumer", "publisher": "subscriber"}
COMMON_FAULTS = ["none", "failover", "crash", "host-down", "lost-replies", "reset", "pause"]
FAULTS = {
    "standalone": ["redirect-loop", "slow-hand-over", "split-brain", "restart"],
    "sentinel": ["lagging-crash", "partition"],
    "cluster": ["lagging-crash", "takeover", "partition", "shard-lost"],
}
# The length is odd, so consecutive cases combine every entry with every style.
SITUATIONS = [(mode, fault) for mode, own in FAULTS.items() for fault in COMMON_FAULTS + own]


@dataclass(frozen=True)
class Case:
    """A scenario and the programs that run in it."""

    number: int
    label: str
    style: str
    fault: str
    scenario: dict
    # The arguments of `client.py`, by client group.
    programs: dict[str, list[str]]

    @property
    def is_coordinated(self) -> bool:
        """Whether the new primary takes over all the data of the old one."""
        return self.fault in ("failover", "slow-hand-over")


def primary_name(shard: int) -> str:
    return f"shard-{shard}-0"


def duration(seconds: float) -> str:
    return f"{round(seconds * 1000)}ms"


def step(at: float, action: str, fields: dict) -> dict:
    return {"at": duration(at), "do": {action: fields}}


def command(at: float, node: str, text: str) -> dict:
    return step(at, "command", {"node": node, "run": [text]})


def build_timeline(
    rng: random.Random, mode: str, fault: str, shard: int, group: str
) -> tuple[list[dict], float]:
    """Returns the steps, and a time by which service has resumed and the data have settled."""
    old, new = primary_name(shard), f"shard-{shard}-1"
    start, length = rng.uniform(0.5, 0.9), rng.uniform(0.15, 0.6)
    end, lasts = start + length, {"lasts": duration(length)}
    path = {"from": group, "to": old}
    promotion = [command(end + 0.05, new, "REPLICAOF NO ONE")] if mode == "standalone" else []
    promoted = end + (0.6 if mode == "standalone" else 3.5)
    # Packets of an abandoned connection can arrive a retransmission timeout after the fault.
    healed = end + length + 0.4
    match fault, mode:
        case "none", _:
            return [], start
        case "failover", "standalone":
            return [command(start, old, "FAILOVER")], start + 1.2
        case "failover", "sentinel":
            return [step(start, "sentinel", {"failover": "coordinated"})], promoted
        case "failover", "cluster":
            return [command(start, new, "CLUSTER FAILOVER")], healed
        case "forced-failover", _:
            return [step(start, "sentinel", {"failover": "classic"})], promoted + 12
        case "open-migration", _:
            slot, target = (3300, 7365, 15495)[shard], primary_name((shard + 1) % 3)
            importing = command(start, target, f"CLUSTER SETSLOT {slot} IMPORTING {old}")
            return [importing, command(end, old, f"CLUSTER SETSLOT {slot} MIGRATING {target}")], healed
        case "slow-hand-over", _:
            clog = {
                "when": {"node": old, "failover_state": "failover-in-progress"},
                "do": {"clog": {"from": old, "to": new, **lasts}},
            }
            return [command(start, old, "FAILOVER"), clog], end + 1.2
        case "redirect-loop", _:
            return [command(start, old, f"REPLICAOF {new} 6379"), *promotion], promoted
        case "split-brain", _:
            demotion = command(end, old, f"REPLICAOF {new} 6379")
            return [command(start, new, "REPLICAOF NO ONE"), demotion], promoted
        case "takeover", _:
            clog = step(start, "clog", {"from": old, "to": "nodes", "both_ways": True, **lasts})
            return [clog, command(start + 0.01, new, "CLUSTER FAILOVER TAKEOVER")], healed + 0.5
        case "crash" | "host-down", _:
            return [step(start, fault.replace("-", "_"), {"node": old}), *promotion], promoted
        case "lagging-crash", _:
            cut = step(start, "cut", {"from": new, "to": old, "lasts": duration(length + 0.1)})
            return [cut, step(end, "host_down", {"node": old})], promoted
        case "restart", _:
            return [step(start, "crash", {"node": old, "restart_after": duration(length)})], healed
        case "shard-lost", _:
            return [step(start, "crash", {"node": node}) for node in (new, old)], end + 1
        case "lost-replies", _:
            cut = step(start, "cut", {**path, "direction": "backward", **lasts})
            return [cut, {**step(end - 0.02, "reset", path), "may_fail": True}], healed
        case "partition", _:
            return [step(start, "cut", {**path, **lasts})], healed
        case "reset", _:
            return [{**step(at, "reset", path), "may_fail": True} for at in (start, end)], healed
        case "pause", _:
            return [step(start, "pause", {"node": old, **lasts})], healed
    raise ValueError(f"no fault {fault} in mode {mode}")


def build_servers(mode: str) -> dict:
    config = {"repl-diskless-sync-delay": "0s"}
    if mode == "cluster":
        config |= {"cluster-node-timeout": "1s", "cluster-require-full-coverage": False}
        return {"cluster": {"shards": 3}, "config": config}
    nodes = [{"name": primary_name(0)}, {"name": "shard-0-1", "replica_of": primary_name(0)}]
    if mode == "sentinel":
        # A pause must not start a failover, which would leave two primaries at the end.
        return {"nodes": nodes, "config": config, "sentinel": {"down_after": "1s"}}
    return {"nodes": nodes, "config": config}


def generate(number: int) -> Case:
    rng = random.Random(number)
    style = STYLES[number % len(STYLES)]
    # The stride gives a short range of cases all three modes.
    mode, fault = SITUATIONS[number * 12 % len(SITUATIONS)]
    if style == "producer" and fault != "none" and rng.random() < 0.3:
        # Few other faults lose a pop.
        fault = "lost-replies"
    receiver = RECEIVERS.get(style)
    options = ["retries"] if rng.random() < 0.6 else []
    if rng.random() < 0.3 and not receiver:
        options.append("reads")
    shard = rng.randrange(3) if mode == "cluster" and not receiver else 0
    timeline, settled = build_timeline(rng, mode, fault, shard, "receiver" if receiver else "app")

    seconds = settled + 0.7
    # No program starts before 120 ms, and a subscriber must be ready for the first message.
    clients = [{"name": "app", "arrive": "200ms"}]
    programs = {"app": [style, f"{seconds:.3f}", str(INTERVAL), *options]}
    if receiver:
        # A subscriber outlives the last message. A consumer stops before the queue is read back.
        lifetime = seconds + (0.5 if receiver == "subscriber" else -0.4)
        clients.append({"name": "receiver", "arrive": "0s"})
        programs["receiver"] = [receiver, f"{lifetime:.3f}", str(INTERVAL)]
    # Only 8.0.0-rc1 redirects during a hand-over. It also drops commands from transactions.
    loops = fault == "slow-hand-over" and style not in ("transactions", "producer")
    scenario = {
        "name": f"ground-truth-{number}",
        "version": "8.0.0-rc1" if loops else "9.1",
        **build_servers(mode),
        "clients": clients,
        "timeline": timeline,
        "phases": {"faults_until": duration(settled), "load_until": duration(seconds + 0.2)},
        "checks": {"lost-message": {"within": "100ms"}},
    }
    label = " ".join([mode, fault, style, *options])
    return Case(number, label, style, fault, scenario, programs)
