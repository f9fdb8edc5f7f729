#!/usr/bin/env python3
"""Confirms on plain servers what `rebound drill` says about a setting that only one server has.

    tests/system/successors.py REBOUND SERVER

Each case adds one line to the file of the primary or of its replica. Plain servers then go through
two failovers, each followed by a quick restart of the new primary. The line is harmful if they lose
data, do not fail over, or refuse something that the first primary allowed. `drill` must report a
risk that names the setting for exactly those lines. Exits with 1 if a verdict differs.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

from plain_servers import PlainProcess, start_with_sentinels

sys.path.append(str(Path(__file__).resolve().parents[1]))
from decided import has_decided_each

HEALTHY = {
    "node": [
        "appendonly yes",
        "maxmemory 64mb",
        "requirepass secret",
        "masterauth secret",
        "repl-diskless-sync-delay 0",
    ],
    "sentinel": [
        "sentinel auth-pass shop secret",
        # A quick restart must not race with the detection.
        "sentinel down-after-milliseconds shop 5000",
        "sentinel failover-timeout shop 5000",
    ],
}
LINES = [
    "appendonly no",
    "replica-priority 0",
    'masterauth ""',
    "min-replicas-to-write 2",
    "maxmemory 8mb",
    "maxclients 40",
    "databases 4",
    "user app on >app ~* +@all",
    "user app on >app ~* +@read",
    "user app on >other ~* +@all",
    "notify-keyspace-events E$",
    "proto-max-bulk-len 1mb",
    "rename-command STRLEN LENGTH",
    "timeout 3",
    "lazyfree-lazy-user-del no",
    "hz 20",
    'save ""',
    "repl-backlog-size 2mb",
]
# The line that the other node has instead, if it is not the default.
COUNTERPARTS = {
    "user app on >app ~* +@read": "user app on >app ~* +@all",
    "user app on >other ~* +@all": "user app on >app ~* +@all",
}
PARALLEL_CASES = 6
# Sentinel takes about 10 s to demote a primary that returns, and 10 s more after a split vote.
PATIENCE_SECONDS = 45
MEGABYTE = 1_000_000


class HarmError(Exception):
    """The servers have lost data, or no longer do what they did before."""


def expect(condition: Callable[[], object], harm: str) -> None:
    """Polls a condition, and raises the harm if it does not come true."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError, RuntimeError):
            if condition():
                return
        time.sleep(0.5)
    raise HarmError(harm)


def accepts(node: PlainProcess, command: str) -> bool:
    """Returns whether a node executes a command."""
    try:
        return bool(node.ask(command))
    except RuntimeError:
        return False


def accepts_many_clients(node: PlainProcess) -> bool:
    """Returns whether a node serves one more client than a hundred."""
    with ExitStack() as connections, suppress(OSError):
        for _ in range(100):
            connections.enter_context(node.connect())
        return accepts(node, "PING")
    return False


def lets_app_write(node: PlainProcess, password: str) -> bool:
    """Returns whether the user `app` logs in and writes."""
    with node.connect() as connection:
        connection.sendall(f"AUTH app {password}\r\nSET latest 2\r\nQUIT\r\n".encode())
        return connection.makefile("rb").read() == b"+OK\r\n" * 3


def publishes_events(node: PlainProcess) -> bool:
    """Returns whether a subscriber learns of a write."""
    with node.connect() as connection:
        connection.sendall(b"AUTH secret\r\nSUBSCRIBE __keyevent@0__:set\r\n")
        time.sleep(0.5)
        accepts(node, "SET announced 1")
        connection.sendall(b"QUIT\r\n")
        return b"announced" in connection.makefile("rb").read()


def keeps_idle_client(node: PlainProcess) -> bool:
    """Returns whether a connection works after six idle seconds."""
    with node.connect() as connection, suppress(OSError):
        time.sleep(6)
        connection.sendall(b"AUTH probe probe\r\n")
        return bool(connection.recv(1))
    return False


def abilities(node: PlainProcess) -> set[str]:
    """Returns the things that an application can do with a primary."""
    commands = ["SET latest 1", "SELECT 15", "AUTH app app", "STRLEN latest", "LENGTH latest"]
    commands.append(f"SETRANGE large {2 * MEGABYTE} x")
    found = {command for command in commands if accepts(node, command)}
    found |= {f"writes with {word}" for word in ("app", "other") if lets_app_write(node, word)}
    for probe in (publishes_events, keeps_idle_client, accepts_many_clients):
        if probe(node):
            found.add(probe.__name__)
    return found


def await_replication(
    primary: PlainProcess, replica: PlainProcess, sentinels: list[PlainProcess]
) -> None:
    """Waits until the replica is in sync, and all Sentinels know the primary."""
    expect(lambda: "master_link_status:up" in replica.ask("INFO"), "no replica is in sync")
    expect(
        lambda: all(f":{primary.port}," in sentinel.ask("INFO") for sentinel in sentinels),
        "the Sentinels name another primary",
    )
    # The AOF is flushed once a second, and a Sentinel votes again after twice its timeout.
    time.sleep(10)


def fail_over(old: PlainProcess, new: PlainProcess, sentinels: list[PlainProcess]) -> None:
    """Crashes the primary until it is replaced, and then restarts its successor quickly."""
    old.kill()
    expect(lambda: "role:master" in new.ask("INFO"), "no failover")
    old.start()
    await_replication(new, old, sentinels)

    # A full resync leaves a snapshot, so only a later write shows what the restart loses.
    key = f"after-{new.port}"
    if not accepts(new, f"SET {key} 1"):
        raise HarmError("writes are refused")
    time.sleep(2)

    new.kill()
    new.start()
    expect(lambda: "role:master" in new.ask("INFO") and new.ask("DBSIZE"), "no primary")
    await_replication(new, old, sentinels)
    if new.ask(f"EXISTS {key}").strip() != ":1":
        raise HarmError("data is lost")


def exercise(nodes: list[PlainProcess], sentinels: list[PlainProcess]) -> None:
    """Lets each node take over from the other, and raises the first harm."""
    first, second = nodes
    if not accepts(first, "SET latest 0"):
        raise HarmError("writes are refused")
    await_replication(first, second, sentinels)

    # The dataset fills a quarter of the memory that the first primary has.
    limit = int(first.ask("INFO memory").split("\nmaxmemory:")[1].split()[0])
    keys = [f"data-{index}" for index in range(limit // MEGABYTE // 4)]
    for key in keys:
        first.ask(f"SETRANGE {key} {MEGABYTE} x")
    before = abilities(first)
    time.sleep(2)

    for old, new in [(first, second), (second, first)]:
        fail_over(old, new, sentinels)
        if new.ask(f"EXISTS {' '.join(keys)}").strip() != f":{len(keys)}":
            raise HarmError("data is lost")
        if lost := before - abilities(new):
            raise HarmError(f"refused: {', '.join(sorted(lost))}")


def drill_risks(rebound: Path, server: Path | None, files: list[Path]) -> list[str]:
    """Returns the cause of each risk. The server runs the drills that the model cannot."""
    options = ["--drill=crash,quick-restart", "--replicas=1", "--clients=1", "--seeds=1"]
    ended = subprocess.run(
        [rebound, "drill", *files, *options, "--jobs=1", "--no-advice", "--json"],
        cwd=files[0].parent,
        env=os.environ | {"PATH": str(server.parent if server else files[0].parent)},
        stdout=subprocess.PIPE,
        check=False,
    )
    return [risk["why"] for risk in json.loads(ended.stdout)["risks"]]


def check(rebound: Path, server: Path, line: str, changed: str) -> tuple[str, bool]:
    """Returns the verdict of the plain servers, and whether Rebound agrees."""
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        names = ["node-0", "node-1", "sentinel-0", "sentinel-1", "sentinel-2"]
        processes = [PlainProcess(server, folder / name, cleanup) for name in names]
        others = [COUNTERPARTS[line]] if line in COUNTERPARTS else []
        case = HEALTHY | {"node-0": others, "node-1": others} | {changed: [line]}
        files = start_with_sentinels(case, processes)

        harm = None
        try:
            exercise(processes[:2], processes[2:])
        except HarmError as error:
            harm = str(error)
        for process in processes:
            process.kill()

        # A harm must show without a server, whereas its absence counts only if the drills ran.
        risks = drill_risks(rebound, None if harm else server, files)

    setting = line.split(maxsplit=1)[0]
    agrees = any(setting in why for why in risks) if harm else not risks
    print(f"{'ok' if agrees else 'FAILED':8}{changed} {line}: {harm or 'harmless'}", flush=True)
    if not agrees:
        print(f"        drill reports: {risks}")
    return ("harmful" if harm else "harmless"), agrees


def main() -> int:
    """Checks each line on each server."""
    rebound, server = (Path(path).absolute() for path in sys.argv[1:])
    cases = [(line, changed) for line in LINES for changed in ("node-0", "node-1")]
    with ThreadPoolExecutor(PARALLEL_CASES) as pool:
        results = list(pool.map(lambda case: check(rebound, server, *case), cases))

    is_decided = has_decided_each(["harmful", "harmless"], [verdict for verdict, _ in results])
    return 0 if is_decided and all(agrees for _, agrees in results) else 1


if __name__ == "__main__":
    sys.exit(main())
