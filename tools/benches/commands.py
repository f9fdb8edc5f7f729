"""Measures each command at a usual size and at ten times that, and prints a Markdown table.

Times are processor seconds on one thread, including child processes, and memory is the peak of the
largest process. The exit code is 1 if a row misses a bound. It needs Linux.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

MAX_GROWTH = 13
# A cluster's bus is a full mesh.
MAX_GROWTH_WITH_NODES = 130

Files = dict[str, str]

WRITER = """
import socket, sys, time
timeout = int(sys.argv[2]) or None
while True:
    try:
        with socket.create_connection(("localhost", 6379), timeout) as server:
            while server.send(b"SET key value\\r\\n") and server.recv(100) == b"+OK\\r\\n":
                time.sleep(1 / int(sys.argv[1]))
    except OSError:
        pass
    time.sleep(0.1)
"""


def bounce(clients: int = 10, steps: int = 2, seconds: int = 8) -> Files:
    """A slow hand-over that bounces its clients. The steps after the first two do not matter."""
    clog = "do: {clog: {from: old, to: new, lasts: 300ms}}"
    timeline = [
        "{at: 2s, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}",
        f"{{when: {{node: old, failover_state: failover-in-progress}}, {clog}}}",
    ]
    for step in range(2, steps):
        at = 3000 + step * 2000 // steps
        timeline.append(f"{{at: {at}ms, do: {{command: {{node: new, run: [SET {step} x]}}}}}}")

    # The primary holds each write, so it takes clients that only read to see a bounce.
    readers = clients // 5
    library = "library: valkey-go-redirect"
    scenario = f"""
        name: bounce
        version: 8.0.0-rc1
        nodes: [{{name: old}}, {{name: new, replica_of: old}}]
        network: {{latency: 1ms}}
        clients:
          - {{name: web, count: {clients - readers}, {library}}}
          - {{name: readers, count: {readers}, {library}, workload: {{mix: {{get: 1}}}}}}
        timeline: [{", ".join(timeline)}]
        phases: {{faults_until: 6s, load_until: {seconds}s}}
    """
    return {"s.yaml": scenario}


def cluster(nodes: int = 6, slots: list[str] | None = None) -> Files:
    """A cluster in which a primary crashes, after it has taken over any `slots`."""
    crash = "do: {crash: {node: shard-1-0}}"
    timeline = f"{{at: 1s, {crash}}}"
    if slots:
        reshard = f"{{from: shard-0-0, to: shard-1-0, slots: {json.dumps(slots)}}}"
        timeline = f"{{at: 1s, do: {{reshard: {reshard}}}}}, "
        timeline += f"{{then: true, wait_for: {{is: accepted}}, {crash}}}"

    scenario = f"""
        name: cluster
        cluster: {{shards: {nodes // 2}, replicas: 1}}
        config: {{cluster-node-timeout: 2s}}
        clients: [{{name: app, count: 10, library: valkey-go-cluster, workload: {{keys: 1000}}}}]
        timeline: [{timeline}]
    """
    return {"s.yaml": scenario}


def sentinel(groups: int = 10, pipeline: int = 1) -> Files:
    """A crash under Sentinel, with groups of one client. Every latency is a random choice."""
    workload = f"workload: {{pipeline: {pipeline}}}"
    clients = ", ".join(f"{{name: app-{group}, {workload}}}" for group in range(groups))
    scenario = f"""
        name: sentinel
        nodes: [{{name: old}}, {{name: new, replica_of: old}}]
        sentinel: {{down_after: 1s}}
        clients: [{clients}]
        timeline: [{{at: 2s, do: {{crash: {{node: old}}}}}}]
    """
    return {"s.yaml": scenario}


def nodes_conf(nodes: int) -> Files:
    """The `nodes.conf` of a cluster with one replica in each shard."""
    shards = nodes // 2
    lines = []
    for shard in range(shards):
        primary, replica = (hashlib.sha1(f"{role}{shard}".encode()).hexdigest() for role in "pr")
        flags = "master" if shard else "myself,master"
        link = f"0 1700000000000 {shard + 1} connected"
        slots = f"{16384 * shard // shards}-{16384 * (shard + 1) // shards - 1}"
        lines.append(f"{primary} 10.0.1.{shard + 1}:6379@16379 {flags} - {link} {slots}")
        lines.append(f"{replica} 10.0.2.{shard + 1}:6379@16379 slave {primary} {link}")
    return {"nodes.conf": "\n".join([*lines, f"vars currentEpoch {shards} lastVoteEpoch 0\n"])}


def entries(count: int) -> Files:
    """Kept seeds of a small scenario, whose results `check --keep` fills in."""
    entry = {"scenario": "../s.yaml", "behaviour": "8.0.0-rc1", "verdict": "clean", "note": ""}
    kept = [{**entry, "seed": str(seed), "findings": [], "trace_hash": ""} for seed in range(count)]
    regressions = {"schema": "rebound.regressions/1", "regressions": kept}
    return {**bounce(clients=5), "scenarios/regressions.json": json.dumps(regressions, indent=2)}


def dial_loop(seconds: int) -> Files:
    """Two clients that dial a full cluster as fast as it refuses them."""
    scenario = f"""
        name: dial-loop
        cluster: {{shards: 3, replicas: 1}}
        config: {{maxclients: 6}}
        network: {{latency: 10us}}
        clients: [{{name: app, count: 2, library: redis-rs-cluster, workload: {{connections: 2}}}}]
        checks: {{stuck-client: {{enabled: false}}}}
        phases: {{load_until: 1s, settle_within: {seconds}s}}
    """
    return {"s.yaml": scenario}


def transactions(size: int) -> Files:
    """A bounce beside clients that send transactions of this size."""
    writers = "{name: web, count: 8, library: valkey-go-redirect"
    workload = f"workload: {{mix: {{multi: 1}}, transaction_size: {size}}}"
    return {"s.yaml": bounce()["s.yaml"].replace(writers, f"{writers}, {workload}")}


def acl_users(count: int) -> Files:
    """The `valkey.conf` of a server with this many ACL users."""
    users = (f"user u{user} on nopass ~app{user}:* +@all\n" for user in range(count))
    return {"valkey.conf": "appendonly yes\n" + "".join(users)}


def readme(clients: int) -> Files:
    """The README's scenario, which has 50 clients."""
    text = (Path(__file__).parents[2] / "README.md").read_text()
    scenario = text.split("```yaml file=failover.yaml")[1].split("```")[0]
    return {"s.yaml": scenario.replace("count: 50", f"count: {clients}")}


class Dimension(NamedTuple):
    """A size that a user can raise, with its usual value and the input files for any value."""

    name: str
    usual: int
    files: Callable[[int], Files]


CLIENTS = Dimension("clients", 50, bounce)
FEW_CLIENTS = Dimension("clients", 5, bounce)
STEPS = Dimension("steps", 100, lambda size: bounce(steps=size))
SECONDS = Dimension("seconds", 20, lambda size: bounce(seconds=size))
NODES = Dimension("nodes", 6, lambda size: cluster(size) | nodes_conf(size))
SLOTS = Dimension("slots", 500, lambda size: cluster(slots=[f"0-{size - 1}"]))
SEPARATE_SLOTS = Dimension(
    "separate slots", 100, lambda size: cluster(slots=[str(2 * slot) for slot in range(size)])
)
GROUPS = Dimension("groups", 20, sentinel)
PIPELINE = Dimension("commands in a pipeline", 5, lambda size: sentinel(pipeline=size))
SEEDS = Dimension("seeds", 20, lambda _: bounce())
ENTRIES = Dimension("entries", 20, entries)
STATES = Dimension("states", 10_000, lambda _: bounce())
DIAL_LOOP = Dimension("seconds of a dial loop", 3, dial_loop)
TRANSACTION = Dimension("commands in a transaction", 10, transactions)
USERS = Dimension("ACL users", 300, acl_users)
README_CLIENTS = Dimension("clients of the README", 5, readme)
REQUESTS = Dimension("requests a second", 10, lambda _: {"writer.py": WRITER})

SIMULATION = "sweep s.yaml --seeds 1..2 -j1 --no-advice -q --json"
SWEEP = "sweep s.yaml --seeds 0..{size} -j1"
SIMULATIONS = f"{SWEEP} --no-advice -q --json"
RUN = "run s.yaml --no-advice"
SHRINK = "shrink s.yaml -j1 -o o.json"
KEEP = "check --keep -j1"
KEEP_ONE = f"{KEEP} s.yaml --seed 1"
TEST = "test --failover crash,silent-host -j1 -- {python} writer.py {size}"


@dataclass
class Row:
    """A command, with `{size}` for the size and `{server}` for the value of `--server`."""

    name: str
    dimension: Dimension
    command: str
    # The command that it is compared with, and the most that it may cost in multiples of that.
    reference: str | None = SIMULATION
    max_ratio: int | None = None
    preparation: tuple[str, ...] = ()
    max_seconds: int | None = None
    max_megabytes: int | None = None


ROWS = [
    *(
        Row("run --no-advice", dimension, RUN, max_ratio=30)
        for dimension in [CLIENTS, GROUPS, NODES, SECONDS, STEPS, SLOTS, SEPARATE_SLOTS]
    ),
    *(Row("run", dimension, "run s.yaml") for dimension in [CLIENTS, NODES, STEPS, PIPELINE]),
    Row("run --no-advice", DIAL_LOOP, RUN, max_megabytes=1000),
    Row("run --html", CLIENTS, f"{RUN} --html r.html", RUN, max_ratio=3),
    Row("run --record", CLIENTS, f"{RUN} --record r.json"),
    Row("run --schedule", CLIENTS, f"{RUN} --schedule r", preparation=(f"{RUN} --record r",)),
    Row("run --history", CLIENTS, f"{RUN} --history h"),
    Row("check-history", CLIENTS, "check-history h", preparation=(f"{RUN} --history h",)),
    *(Row("replay", dimension, "replay s.yaml") for dimension in [CLIENTS, NODES, SLOTS]),
    Row("replay", DIAL_LOOP, "replay s.yaml"),
    Row("replay --all", CLIENTS, "replay s.yaml --all --json"),
    *(Row("cause", dimension, "cause s.yaml -j1") for dimension in [CLIENTS, STEPS]),
    *(Row("shrink", dimension, SHRINK) for dimension in [CLIENTS, GROUPS, SLOTS]),
    Row("bisect --seed", FEW_CLIENTS, "bisect s.yaml --seed 1 -j1"),
    *(Row("check --keep", size, KEEP_ONE, RUN, max_ratio=10) for size in [FEW_CLIENTS, CLIENTS]),
    # That is ten runs, since a flagged run takes at least three simulations.
    Row("check --keep", ENTRIES, KEEP, SIMULATIONS, max_ratio=30),
    Row("check --keep", TRANSACTION, KEEP_ONE, RUN, max_ratio=10),
    Row("check", ENTRIES, "check -j1", SIMULATIONS, max_ratio=5, preparation=(KEEP,)),
    Row("sweep", SEEDS, SWEEP, SIMULATIONS),
    Row("sweep", NODES, "sweep s.yaml --seeds 0..20 -j1", "{command} --no-advice", max_ratio=2),
    Row("sweep --html", SEEDS, f"{SWEEP} --no-advice --html r.html --junit r.xml", SIMULATIONS),
    Row("sweep --swarm", SEEDS._replace(usual=5), f"{SWEEP} --swarm --version 9.1", SIMULATIONS),
    Row("compare", SEEDS, "compare s.yaml --versions 8.0,9.1 --seeds 0..{size} -j1", SIMULATIONS),
    Row("mutate", SEEDS._replace(usual=2), "mutate s.yaml --seeds 0..{size} -j1", SIMULATIONS),
    Row("merge", SEEDS, "merge part", SIMULATIONS, preparation=(f"{SIMULATIONS} --resume part",)),
    Row("report", SEEDS, "report r -o r.html", SIMULATIONS, preparation=(f"{SIMULATIONS} -o r",)),
    Row("init", NODES, "init nodes.conf --drill crash", None),
    Row("init", USERS, "init valkey.conf --drill crash --no-variations", None),
    Row("drill", NODES, "drill nodes.conf -j1", "{command} --no-advice", max_ratio=3),
    Row("explore", STATES, "explore s.yaml --clients 3 --states {size}", None),
    *(
        Row(command, README_CLIENTS, f"{command} s.yaml{jobs}", None, max_seconds=6)
        for command, jobs in [("sweep", " -j1"), ("bisect", " -j1"), ("explore", "")]
    ),
    Row("test", REQUESTS, f"{TEST} 1", None),
    # Without a timeout, the program hangs, so its runs are prolonged and repeated.
    Row("test (failing)", REQUESTS, f"{TEST} 0", f"{TEST} 1"),
    Row("run --server", FEW_CLIENTS, f"{RUN} --server {{server}}"),
    Row("run --server", SLOTS._replace(usual=50), f"{RUN} --server {{server}}"),
    Row("audit", SEEDS._replace(usual=1), "audit --server {server} --seeds 0..{size} -j1", None),
]


class Cost(NamedTuple):
    seconds: float
    megabytes: float


def execute(arguments: list[str], folder: Path) -> Cost:
    """Runs a command in `folder`, and ends the benchmark if the command is refused or breaks."""
    with tempfile.TemporaryFile("w+") as errors:
        process = subprocess.Popen(arguments, cwd=folder, stdout=subprocess.DEVNULL, stderr=errors)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode not in (0, 1, 3):
            errors.seek(0)
            sys.exit(f"{shlex.join(arguments)} exited with {process.returncode}: {errors.read()}")
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def measure(row: Row, size: int, options: argparse.Namespace) -> tuple[Cost, float | None]:
    """Returns the cost of a row at one size, and its ratio to the row's reference."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for path, text in row.dimension.files(size).items():
            (folder / path).parent.mkdir(exist_ok=True)
            (folder / path).write_text(text)

        def run(line: str) -> Cost:
            words = line.replace("{command}", row.command).split()
            values = {"size": size, "server": options.server, "python": sys.executable}
            return execute([options.rebound, *(word.format(**values) for word in words)], folder)

        for line in row.preparation:
            run(line)
        cost = run(row.command)
        return cost, cost.seconds / run(row.reference).seconds if row.reference else None


def report(row: Row, options: argparse.Namespace) -> bool:
    """Measures a row and prints it. Returns whether it meets its bounds."""
    sizes = [row.dimension.usual, 10 * row.dimension.usual]
    (small, small_ratio), (large, large_ratio) = (measure(row, size, options) for size in sizes)
    growths = [large.seconds / small.seconds, large.megabytes / small.megabytes]
    ratios = [ratio for ratio in (small_ratio, large_ratio) if ratio]

    max_growth = MAX_GROWTH_WITH_NODES if row.dimension is NODES else MAX_GROWTH
    misses = []
    if max(growths) > max_growth:
        misses.append(f"growth of {max_growth}")
    if row.max_ratio and max(ratios) > row.max_ratio:
        misses.append(f"ratio of {row.max_ratio}")
    if row.max_seconds and large.seconds > row.max_seconds:
        misses.append(f"{row.max_seconds} s")
    if row.max_megabytes and large.megabytes > row.max_megabytes:
        misses.append(f"{row.max_megabytes} MB")

    cells = [
        f"`{row.name}`",
        f"{sizes[0]:,} / {sizes[1]:,} {row.dimension.name}",
        f"{small.seconds:.2f} / {large.seconds:.2f}",
        f"{small.megabytes:.0f} / {large.megabytes:.0f}",
        f"{growths[0]:.1f}",
        " / ".join(f"{ratio:.1f}" for ratio in ratios),
        ", ".join(misses),
    ]
    print(f"| {' | '.join(cells)} |", flush=True)
    return not misses


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=os.path.abspath, help="the binary")
    parser.add_argument("rows", nargs="?", default="", help="a regex for rows like 'cause, steps'")
    parser.add_argument("--server", type=os.path.abspath, help="adds the rows of real servers")
    options = parser.parse_args()

    rows = [row for row in ROWS if re.search(options.rows, f"{row.name}, {row.dimension.name}")]
    rows = [row for row in rows if options.server or "{server}" not in row.command]
    if not rows:
        parser.error("no row matches")

    print("| Command | Size | Seconds | MB | Growth | Ratio | Missed bound |")
    print("|---|---|--:|--:|--:|--:|---|")
    results = [report(row, options) for row in rows]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
