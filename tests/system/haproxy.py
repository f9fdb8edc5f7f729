#!/usr/bin/env python3
"""Compares the reader of haproxy.cfg with HAProxy, on generated configurations.

Each directive gets a random section and order. Unless `rebound init` reports an unknown, its scenario
must predict which servers get connections, the settings of their checks, and when a connection to a
frozen server is closed.
"""

import argparse
import csv
import json
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from plain_servers import HOST, PlainProcess, reserve_port, run_rebound, wait_until

DIRECTIVES = json.loads(Path(__file__).with_name("haproxy.json").read_text())
# The seconds after which a connection counts as never closed.
PATIENCE = 8
# HAProxy uses a server until it has failed its first checks.
FIRST_CHECKS_SECONDS = 4


def generate(rng: random.Random, port: int, nodes: list[PlainProcess]) -> str:
    """Returns a configuration that ends with its global section."""
    frontend, backend = rng.choice([("listen db", "listen db"), ("frontend in", "backend db")])
    sections: dict[str, list[str]] = {name: [] for name in ("defaults a", "defaults b", frontend, backend)}
    sections[frontend] += [f"bind {HOST}:{port}", *["default_backend db"] * (frontend != backend)]
    options = rng.sample(DIRECTIVES["server"], 3)
    for node in nodes:
        own = [*options, *rng.choices(DIRECTIVES["server"], k=rng.random() < 1 / 4)]
        sections[backend].append(f"server {node.port} {HOST}:{node.port} {' '.join(own)}")
    sections[backend].append("\n".join(f"tcp-check {rule}" for rule in rng.choice(DIRECTIVES["rules"])))
    defaults = [f"default-server {option}" for option in rng.sample(DIRECTIVES["server"], 2)]
    for line in [*rng.sample(DIRECTIVES["timing"], 6), *rng.sample(DIRECTIVES["other"], 8), *defaults]:
        sections[rng.choice(list(sections))].append(line)
    text = "defaults base\noption tcp-check\ntimeout connect 100\ndefault-server check inter 200\n"
    for name, lines in sections.items():
        rng.shuffle(lines)
        parent = "from base" if name.startswith("defaults") else rng.choice(["", "from a"])
        text += "\n".join([f"{name} {parent}", *lines, ""])
    return text + "global\n"


def ask_role(port: int, cleanup: ExitStack) -> tuple[bool, socket.socket]:
    """Returns whether a new connection leads to the primary, and that connection."""
    connection = cleanup.enter_context(socket.create_connection((HOST, port), PATIENCE))
    connection.sendall(b"ROLE\r\n")
    return b"master" in connection.recv(999), connection


def seconds(text: str) -> float:
    """Parses a duration of a scenario."""
    number = text.rstrip("hms")
    return float(number) * {"ms": 0.001, "s": 1, "m": 60, "h": 3600}[text.removeprefix(number)]


def measure(name: dict[str, Any], port: int, nodes: list[PlainProcess], cleanup: ExitStack) -> str:
    """Returns the first difference between a scenario's proxy and the one at `port`."""
    check = name.get("health_check") or {}
    targets = [target.endswith(f":{nodes[0].port}") for target in name["leads_to"]]
    expected = {True} if check.get("only_primary") else set(targets[: 1 if check.get("only_first") else 2])
    connections = [ask_role(port, cleanup) for _ in range(8)]
    if {is_primary for is_primary, _ in connections} != expected:
        return "other servers get the connections"
    if not check:
        return ""
    with socket.socket(socket.AF_UNIX) as admin:
        admin.connect(str(nodes[0].folder / "admin"))
        admin.sendall(b"show stat -1 4 -1\n")
        for row in csv.DictReader(admin.makefile()):
            if any(row[f"check_{key}"] != str(check[key]) for key in ("rise", "fall")):
                return "rise or fall differs"
    for process in filter(None, (node.process for node in nodes)):
        process.send_signal(signal.SIGSTOP)
    began = time.monotonic()
    with suppress(OSError):
        connections[-1][1].sendall(b"PING\r\n")
        connections[-1][1].recv(99)
    waited = time.monotonic() - began
    period = seconds(check["every"]) + seconds(check.get("timeout") or check["every"])
    marked_down = check["fall"] * period if check["closes_connections"] else PATIENCE
    predicted = min(PATIENCE, marked_down, seconds(check.get("idle_timeout") or "1h"))
    return f"closed after {waited:.1f} s, not {predicted:.1f} s" if abs(waited - predicted) > 1 else ""


def compare(rebound: Path, server: Path, seed: int) -> str:
    """Returns the result for one configuration, and prints any difference."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        nodes = [PlainProcess(server, Path(folder, f"node-{index}"), cleanup) for index in range(2)]
        port, file = reserve_port(cleanup), Path(folder, "haproxy.cfg")
        file.write_text(generate(random.Random(seed), port, nodes) + f"stats socket {nodes[0].folder}/admin\n")
        if subprocess.run(["haproxy", "-c", "-f", file], capture_output=True, check=False).returncode:
            return "invalid"
        options = ["--drill=silent-host", "--clients=1", "--no-variations"]
        scenario = json.loads(run_rebound(rebound, "init", file, *options))
        if "unknowns" in scenario:
            return "unknown"
        for node, lines in zip(nodes, [[], [f"replicaof {HOST} {nodes[0].port}"]], strict=True):
            node.configure({}, lines)
            node.start()
            wait_until(partial(node.ask, "PING"))
        proxy = cleanup.enter_context(subprocess.Popen(["haproxy", "-q", "-db", "-f", file]))
        cleanup.callback(proxy.kill)
        wait_until((nodes[0].folder / "admin").exists)
        time.sleep(FIRST_CHECKS_SECONDS)
        if difference := measure(scenario["names"][0], port, nodes, cleanup):
            print(f"seed {seed}: {difference}\n{scenario['names']}\n{file.read_text()}", flush=True)
        return "different" if difference else "equal"


def main() -> int:
    """Compares the configurations, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--cases", type=int, default=100)
    arguments = parser.parse_args()
    work = partial(compare, arguments.rebound.absolute(), arguments.server.absolute())
    with ThreadPoolExecutor(12) as pool:
        results = list(pool.map(work, range(arguments.cases)))
    print({result: results.count(result) for result in sorted(results)})
    # A reader that understands too little must not pass.
    return int("different" in results or 4 * results.count("equal") < len(results))


if __name__ == "__main__":
    sys.exit(main())
