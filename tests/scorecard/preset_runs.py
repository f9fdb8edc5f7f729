"""The outages of presets in the failovers of the scorecard."""

from __future__ import annotations

import re
import statistics
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

from conductor import Plan
from deployments import Json, build_scenario
from outcome import OVERTIME_SECONDS
from runner import USUAL_BOUND_SECONDS, replay

# Libraries and presets are compared until this long after the servers' recovery.
HORIZON_SECONDS = USUAL_BOUND_SECONDS + OVERTIME_SECONDS
# The outage of a client that was still not served when the run ended.
ENDLESS = float("inf")
# The pause of the drivers' workload `sequential`.
PAUSE_MS = 250
# A shorter wait at the end of a run is a call in progress.
INTERRUPTION_SECONDS = 2
CLIENTS_PER_PRESET = 3
# Counters are numbered from the largest `keys` of any group. This one has the slot of the drivers' keys.
FIRST_COUNTER = 14_998
# The presets of these recipes have the read timeout of a program without blocking calls.
WITH_READ_TIMEOUT = ("redis-py", "valkey-py", "ioredis", "iovalkey")


def policy_of(preset: str) -> Json:
    """Returns the preset with the read timeout that the drivers' BLPOP of 2 s gives its excerpt."""
    if preset.endswith("-recipe") and preset.startswith(WITH_READ_TIMEOUT):
        return {"preset": preset, "command_timeout": "7s"}
    if preset.endswith("-recipe") and preset.startswith("node-redis"):
        return {"preset": preset, "keepalive": {"max_silence": "7s"}}
    return {"preset": preset}


def with_presets(scenario: Json, presets: list[str]) -> Json:
    """Adds a group for each preset. The first group remains that of the program."""
    program = scenario["clients"][0]
    pace = {"closed": {"workers": 1, "think": f"{PAUSE_MS}ms"}}
    workload = {"mix": {"incr": 1}, "keys": 1, "pace": pace}

    groups = [
        program,
        program | {"name": "keys", "workload": {"keys": FIRST_COUNTER, "commands": 1}},
    ]
    for name in presets:
        group = {"name": name, "library": policy_of(name), "count": CLIENTS_PER_PRESET}
        groups.append(program | group | {"workload": workload})
    return scenario | {"clients": groups}


def simulate(rebound: Path, mode: str, failover: str, presets: list[str]) -> dict[str, float]:
    """Returns the median outage of each preset's clients, in seconds, on modelled servers."""
    scenario = with_presets(build_scenario(mode, failover), presets)
    plan = Plan(failover, HORIZON_SECONDS)
    story = replay(rebound, scenario, plan, ["sleep", "3600"], ["--seed=1", "--kind=command,log"])

    outages = longest_outages(story)
    if outages is None:
        raise RuntimeError(f"the servers did not complete {mode}/{failover}")
    return {
        name: statistics.median_low(
            outages[f"{name}/{index}"] for index in range(CLIENTS_PER_PRESET)
        )
        for name in presets
    }


def longest_outages(events: Iterable[Json]) -> dict[str, float] | None:
    """Returns each client's longest time from a call until one was served, if the run completed."""
    longest: dict[str, float] = defaultdict(float)
    waiting_since: dict[str, float] = {}

    for event in events:
        client = event["who"]
        now = event["at_ns"] / 1e9
        if event["words"].startswith("issues INCR"):
            waiting_since.setdefault(client, now)
        elif re.match(r"INCR #\d+ is served", event["words"]):
            longest[client] = max(longest[client], now - waiting_since.pop(client))
        elif re.search(r"MARK \d+ end", event["words"]):
            stuck = [
                name for name, since in waiting_since.items() if now - since > INTERRUPTION_SECONDS
            ]
            return dict(longest) | dict.fromkeys(stuck, ENDLESS)
    return None
