#!/usr/bin/env python3
"""Follows runbooks under load, on plain servers that have no configuration file.

Between any two steps, each node and one Sentinel restart. Within a hand-over, the old primary does.
No write may be lost, and the new settings must survive. sim/import/tests/changes/real_servers.rs
writes the cases.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from plain_servers import HOST, PROBE_USER, PlainProcess, wait_until

FOLLOWER = Path(__file__).resolve().parents[1] / "cli/real_servers/follow_runbook.py"
SERVICE = "mymaster"
SLOTS = ["0 5460", "5461 10922", "10923 16383"]


@dataclass
class RunbookCase:
    """A runbook, and the deployment for which it was written."""

    name: str
    steps: list[dict[str, Any]]
    is_cluster: bool
    # The Sentinels that monitor the primary at first. The others of the three are new.
    sentinels: int
    has_new_node: bool
    has_failed_over: bool
    # The values that the last edit of the configuration sets.
    node_settings: dict[str, str]
    sentinel_settings: dict[str, str]
    # True for a mounted file, whose edit takes effect at any restart. A new command needs a replacement.
    edits_apply_at_once: bool
    # True for a control, whose steps are known to be unsafe.
    must_lose: bool


class Container(PlainProcess):
    """A server with only arguments, or a Sentinel whose file is rewritten for each start."""

    def __init__(self, binary: Path, folder: Path, cleanup: ExitStack) -> None:
        """Creates it without settings."""
        super().__init__(binary, folder, cleanup)
        self.settings: dict[str, str] = {}
        # The settings that it gets when it is replaced.
        self.pending: dict[str, str] = {}

    def start(self) -> None:
        """Starts it, and waits until it answers."""
        command = [str(self.binary)]
        if self.kind == "sentinel":
            self.write_sentinel_file()
            command += ["own.conf", "--sentinel"]
        else:
            command += ["--bind", HOST, "--port", str(self.port), *PROBE_USER]
            for name, value in self.settings.items():
                command += [f"--{name}", *value.split()]

        self.process = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.DEVNULL)
        wait_until(lambda: self.ask("PING"))

    def write_sentinel_file(self) -> None:
        """Replaces its file. A new Sentinel has no settings, and keeps what it has saved."""
        settings = dict(self.settings)
        if "monitor" in settings:
            settings["monitor"] += " " + settings.pop("quorum")
            self.configure({}, [f"sentinel {name} {SERVICE} {value}" for name, value in settings.items()])
        elif not self.process:
            self.configure({}, [])

    def restart(self) -> None:
        """Stops it with SIGTERM, and starts it again."""
        if self.process:
            self.process.terminate()
            self.process.wait()
        self.start()

    def fields(self, command: str) -> dict[str, str]:
        """Returns a reply that consists of names and values."""
        with self.connect() as connection:
            connection.sendall(f"{command}\r\n".encode())
            reply = connection.makefile("rb")
            header = reply.readline()
            if not header.startswith(b"*"):
                return {}
            words = [reply.readline().decode().strip() for _ in range(2 * int(header[1:]))][1::2]
        return dict(zip(words[::2], words[1::2], strict=True))


class Deployment:
    """The processes of one case, and the platform that restarts them."""

    def __init__(self, case: RunbookCase, create: Callable[[str], Container]) -> None:
        """Starts three nodes with Sentinels, or three shards of which the first has a replica."""
        self.case = case
        self.nodes = [create(f"node-{index}") for index in range(4 if case.is_cluster else 3)]
        self.sentinels = [] if case.is_cluster else [create(f"sentinel-{index}") for index in range(3)]
        self.shard = [self.nodes[0], self.nodes[3]] if case.is_cluster else list(self.nodes)
        if case.has_new_node:
            self.shard.pop()
        self.gaps: set[int] = set()
        self.primary_address = f"{HOST} {self.nodes[0].port}"

        for node in self.nodes:
            node.settings["repl-diskless-sync-delay"] = "1"
        if case.is_cluster:
            self.start_cluster()
        else:
            self.start_with_sentinels()
        wait_until(self.is_healthy)

        if case.has_failed_over:
            wait_until(lambda: self.sentinels[0].ask(f"SENTINEL FAILOVER {SERVICE}"))
            wait_until(lambda: "role:slave" in self.nodes[0].ask("INFO replication"))
            wait_until(self.is_healthy)

    def start_with_sentinels(self) -> None:
        """Gives the first node the worst priority, so that only the steps fail back to it."""
        self.nodes[0].settings["replica-priority"] = "200"
        for node in self.shard[1:]:
            node.settings["replicaof"] = self.primary_address
        for sentinel in self.sentinels[: self.case.sentinels]:
            sentinel.settings = {
                "monitor": self.primary_address,
                "quorum": "2",
                "down-after-milliseconds": "6000",
                "failover-timeout": "15000",
            }
        for process in self.nodes + self.sentinels:
            process.start()

    def start_cluster(self) -> None:
        """Forms the cluster. Only nodes.conf is written."""
        first = self.nodes[0]
        for node in self.nodes:
            node.settings |= {"cluster-enabled": "yes", "cluster-port": str(node.bus_port)}
            node.start()
        for node, slots in zip(self.nodes, SLOTS, strict=False):
            node.ask(f"CLUSTER ADDSLOTSRANGE {slots}")
        for node in self.nodes[1:]:
            node.ask(f"CLUSTER MEET {self.primary_address} {first.bus_port}")
        for node in self.shard[1:]:
            wait_until(partial(node.ask, f"CLUSTER REPLICATE {first.ask('CLUSTER MYID')}"))

    def is_healthy(self) -> bool:
        """Returns whether there is one primary, which its replicas follow and the Sentinels know."""
        states = {node: node.ask("INFO replication") for node in self.shard}
        primaries = [node for node, state in states.items() if "role:master" in state]
        if len(primaries) != 1:
            return False

        port = primaries[0].port
        del states[primaries[0]]
        if not all(f"master_port:{port}\r\nmaster_link_status:up" in state for state in states.values()):
            return False
        if self.case.is_cluster:
            return all("cluster_state:ok" in node.ask("CLUSTER INFO") for node in self.nodes)

        views = [view for own in self.sentinels if (view := own.fields(f"SENTINEL MASTER {SERVICE}"))]
        return all(
            view["port"] == str(port)
            and view["flags"] == "master"
            and int(view["num-slaves"]) >= len(states)
            and int(view["num-other-sentinels"]) >= len(views) - 1
            for view in views
        )

    def edit(self, step: int) -> None:
        """Changes the configuration, if `step` is the last one that does so."""
        if any(later["on"] == "configuration" for later in self.case.steps[step:]):
            return

        for node in self.nodes:
            node.pending = self.case.node_settings
            if self.case.edits_apply_at_once:
                node.settings |= node.pending
        for sentinel in self.sentinels:
            sentinel.pending = self.case.sentinel_settings

        new = self.nodes[-1]
        if new not in self.shard:
            self.shard.append(new)
            if not self.case.is_cluster:
                new.settings["replicaof"] = self.primary_address

    def handle(self, event: dict[str, Any]) -> None:
        """Acts on an event of the follower. A gap that it passes again has no further restarts."""
        named = [own for own in self.nodes + self.sentinels if own.port == event.get("port")]
        if event["event"] == "edit":
            self.edit(event["step"])
        elif event["event"] == "replace":
            named[0].settings |= named[0].pending
            named[0].restart()
        elif event["step"] not in self.gaps:
            self.gaps.add(event["step"])
            if not named:
                wait_until(self.is_healthy)
            for process in named or self.sentinels[-1:] + self.nodes:
                process.restart()
                wait_until(self.is_healthy)
            # The Sentinels must reconnect to a replica before they can promote it.
            time.sleep(2)

    def has_settings(self) -> bool:
        """Returns whether the processes of the first shard run with the new values."""
        of_nodes = [node.fields("CONFIG GET *") for node in self.shard]
        of_sentinels = [own.fields(f"SENTINEL MASTER {SERVICE}") for own in self.sentinels]
        return all(self.case.node_settings.items() <= shown.items() for shown in of_nodes) and all(
            self.case.sentinel_settings.items() <= shown.items() for shown in of_sentinels
        )


def follow(case: RunbookCase, deployment: Deployment, folder: Path, cleanup: ExitStack) -> dict[str, int]:
    """Returns the writer's own counts after the steps."""
    steps = folder / "steps.json"
    steps.write_text(json.dumps(case.steps))
    variables = {
        "REBOUND_NODES": ",".join(f"{HOST}:{node.port}" for node in deployment.nodes),
        "REBOUND_SENTINELS": ",".join(f"{HOST}:{own.port}" for own in deployment.sentinels),
        "REBOUND_SERVICE": SERVICE,
        "REBOUND_SECONDS": "0",
    }
    command = [sys.executable, str(FOLLOWER), str(steps), "supervised"]
    pipe = subprocess.PIPE
    follower = cleanup.enter_context(subprocess.Popen(command, env=variables, stdin=pipe, stdout=pipe, text=True))
    cleanup.callback(follower.kill)

    for line in follower.stdout or []:
        message: dict[str, Any] = json.loads(line)
        if "event" not in message:
            return message
        deployment.handle(message)
        print(file=follower.stdin, flush=True)
    raise ChildProcessError(sorted(deployment.gaps))


def passes(server: Path, case: RunbookCase) -> bool:
    """Runs a case, and prints its result."""
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        try:
            deployment = Deployment(case, lambda name: Container(server, folder / name, cleanup))
            harm = follow(case, deployment, folder, cleanup)
            has_settings = deployment.has_settings()
        except (OSError, RuntimeError) as error:
            print(f"FAILED {case.name}: {error!r}", flush=True)
            return False

    has_expected_loss = bool(harm["loss"]) if case.must_lose else harm["loss"] == 0
    is_right = has_expected_loss and has_settings and harm["written"] > 0
    print(
        f"{'passed' if is_right else 'FAILED'} {case.name}: lost {harm['loss']} of {harm['written']} writes, "
        f"with restarts in {len(deployment.gaps)} gaps; settings kept: {has_settings}",
        flush=True,
    )
    return is_right


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--jobs", type=int, default=4, help="cases at a time, which mostly wait")
    arguments = parser.parse_args()

    cases = [RunbookCase(**fields) for fields in json.loads(arguments.cases.read_text())]
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(partial(passes, arguments.server.absolute()), cases))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
