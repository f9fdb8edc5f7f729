"""The deployments of `rebound test`, with the faults that its control address does not offer."""

from typing import Any

from conductor import TRIGGER
from events import HERD_OUTAGE_SECONDS, STALL_SECONDS
from matrix import HEALTHY

Json = dict[str, Any]

PROGRAM = "app"
PASSWORDS = {"REBOUND_PASSWORD": "for-the-nodes", "REBOUND_SENTINEL_PASSWORD": "watchers-only"}


def primary_of(mode: str) -> str:
    """Returns the node that has the drivers' keys at the start."""
    return "a" if mode == "cluster" else "old"


def build_scenario(mode: str, case: str) -> Json:
    scenario: Json = {
        "name": mode,
        "version": "9.1",
        "on_request": True,
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        # The default would add 5 s to the start of each run, and to the repair after it.
        "config": {"repl-diskless-sync-delay": "0"},
        "clients": [{"name": PROGRAM, "arrive": "1s"}],
        "network": {
            "latency": {"uniform": {"low": "200us", "high": "300us"}},
            "paths": [{"from": "nodes", "to": "nodes", "latency": "50us"}],
        },
        "timeline": build_timeline(mode, case),
        "phases": {"faults_until": "3599s", "load_until": "3599s", "settle_within": "1s"},
    }

    # A healthy case has the servers' default timeouts, so that a stall causes no failover.
    if mode == "dns":
        scenario["names"] = [{"name": "db", "leads_to": "old", "on_localhost": True}]
        scenario["dns"] = {"records": [{"name": "db"}]}
        scenario["clients"][0]["start"] = "db"
    elif mode == "sentinel":
        timeouts = {"down_after": "2s", "failover_timeout": "4s"}
        scenario["sentinel"] = {} if case in HEALTHY else timeouts
    elif mode == "cluster":
        scenario["cluster"] = {}
        scenario["config"] |= {} if case in HEALTHY else {"cluster-node-timeout": "2s"}
        scenario["nodes"] = [{"name": name} for name in "abc"]
        scenario["nodes"] += [{"name": f"{name}2", "replica_of": name} for name in "abc"]
        scenario["network"]["tcp"] = {"mtu": 9001}

    if case == "tls":
        require_passwords(scenario)
    return scenario


def require_passwords(scenario: Json) -> None:
    scenario["config"] |= {"requirepass": True, "primaryauth": True}
    if "sentinel" in scenario:
        scenario["sentinel"]["server_config"] = {"requirepass": "${REBOUND_SENTINEL_PASSWORD}"}


def build_timeline(mode: str, case: str) -> list[Json]:
    primary = primary_of(mode)
    actions = {
        "server-stall": {"pause": {"node": primary, "lasts": f"{STALL_SECONDS}s"}},
        "client-stall": {"pause": {"node": PROGRAM, "lasts": f"{STALL_SECONDS}s"}},
        "herd": {"crash": {"node": primary, "restart_after": f"{HERD_OUTAGE_SECONDS}s"}},
        # On request, these two would end after 12 s, and so release a client that is stuck.
        "frozen-primary": {"pause": {"node": primary, "lasts": "10m"}},
        "partition": {"cut": {"from": "all", "to": primary, "both_ways": True, "lasts": "10m"}},
    }
    if case not in actions:
        return []

    # The delay lets the reply reach the conductor.
    steps: list[Json] = [{"when": {"request": TRIGGER}, "after": "5ms", "do": actions[case]}]
    if mode == "dns" and case not in HEALTHY:
        promote = {"command": {"node": "new", "run": ["REPLICAOF NO ONE"]}}
        point = {"point": {"name": "db", "to": "new"}}
        steps += [
            {"then": True, "after": "2s", "do": promote},
            {"then": True, "wait_for": {"node": "new", "is": "primary"}, "do": point},
        ]
    return steps
