#!/usr/bin/env python3
"""Shows that `rebound cause` names the request of a test that races against a server's timer, and
the event that the request did not wait for.

Usage: timer_races.py REBOUND SERVER [--seeds N] [--only PATTERN]

Each test sleeps where it should wait, or waits for the wrong thing. Its first N failed seeds are
explained.
An answer is wrong if it names another request or event, or blames a delay. It is also wrong if its
command does not pass, or if it takes more than 30 runs.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from delay_causes import RACES, failed_seeds, run

MOST_RUNS = 30
LEAST_NAMED = 0.8
INTERPRETERS = {".sh": "bash", ".py": "python3", ".tcl": "tclsh"}


@dataclass(frozen=True)
class TimerRace:
    file: str
    name: str
    request: str
    port: int
    # What the server on that port had yet to do, according to Valkey's source.
    event: str

    @property
    def command(self) -> list[str]:
        return [INTERPRETERS[Path(self.file).suffix], self.file, self.name]

    def is_request(self, race: dict[str, Any]) -> bool:
        is_at_server = race["server"].endswith(f":{self.port}")
        return bool(is_at_server and race["request"].startswith(self.request))


ALL_RACES = [
    TimerRace("timers.sh", "quorum", "SENTINEL CKQUORUM", 7002, r"\+sentinel "),
    TimerRace("timers.sh", "first_sync", "GET stock", 7002, "Finished with success|Done loading"),
    TimerRace("timers.sh", "silent_replica", "INFO", 7001, "Disconnecting timedout replica"),
    # The node logs nothing when a PONG on the cluster bus ends its handshake.
    TimerRace("timers.sh", "unknown_primary", "CLUSTER REPLICATE", 7002, "read .* port 7001"),
    TimerRace("timers.py", "promotion", "SENTINEL GET-PRIMARY-ADDR", 7003, r"\+promoted-slave"),
    TimerRace("timers.py", "detection", "SENTINEL PRIMARY", 7002, r"\+sdown"),
    TimerRace("timers.py", "election", "ROLE", 7004, "election won|Setting myself to primary"),
    TimerRace("timers.py", "failing_node", "CLUSTER NODES", 7001, "failing"),
    TimerRace("timers.tcl", "second_shard", "SET foo", 7002, "Cluster state changed: ok"),
    TimerRace("timers.tcl", "reconnect", "INFO", 7002, "(?i)partial resynchronization[. ]"),
    TimerRace("readiness.sh", "third_node", "SET foo", 22062, "Cluster state changed: ok"),
    TimerRace("readiness.sh", "no_good_replica", "SENTINEL FAILOVER", 22052, "INFO.* port 22051"),
]


def passes(rebound: Path, command: str) -> bool:
    words = [str(rebound), *shlex.split(command)[1:]]
    return subprocess.run(words, cwd=RACES, capture_output=True, check=False).returncode == 0


def classify(rebound: Path, known: TimerRace, answer: dict[str, Any]) -> str:
    race = answer.get("race")
    if answer["runs"] > MOST_RUNS or answer["needed"]:
        return "WRONG"
    if race is None:
        return "unnamed"
    if not known.is_request(race):
        return "WRONG"
    if race["event"] is None or race["hold"] is None:
        return "unnamed"

    is_event = re.search(known.event, race["event"]["words"])
    return "named" if is_event and passes(rebound, race["hold"]["command"]) else "WRONG"


def processor_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def judge(rebound: Path, known: TimerRace, seed: str) -> str:
    start = processor_seconds()
    answer = json.loads(run(rebound, known, "cause", "--seed", seed, "--json").stdout)["delays"]
    seconds = processor_seconds() - start
    result = classify(rebound, known, answer)

    print(f"{known.name}, seed {seed}: {result} in {answer['runs']} runs, {seconds:.1f} s")
    for part in [answer.get("race"), *answer["needed"]]:
        if part:
            print(f"    {part['words']}", flush=True)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    os.environ["PATH"] = f"{options.server.resolve().parent}:{os.environ['PATH']}"
    rebound = options.rebound.resolve()

    results: Counter[str] = Counter()
    for known in ALL_RACES:
        if re.search(options.only, known.name):
            seeds = failed_seeds(rebound, known, options.seeds)
            if not seeds:
                print(f"{known.name}: no seed fails")
                results["unnamed"] += 1
            results.update(judge(rebound, known, seed) for seed in seeds)

    print(f"{results['named']} of {results.total()} named, {results['WRONG']} wrong")
    sys.exit(int(results["WRONG"] > 0 or results["named"] < max(1, LEAST_NAMED * results.total())))


if __name__ == "__main__":
    main()
