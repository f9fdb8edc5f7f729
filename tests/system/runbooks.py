#!/usr/bin/env python3
"""Follows runbooks under load, on plain servers that start as containers do.

In most cases, each node and one Sentinel restart beside each step that changes something. Within a
hand-over, the old primary does. The others replace whole pods, or begin with a node that is down or has no data.
No write may be lost. After a further restart of every process, the changed settings must be the new
ones, and all others as before. A replica must then take over when the primary is killed.
sim/deployments/import/tests/changes/real_servers.rs writes the cases.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from plain_servers import HOST, PROBE_USER, PlainProcess, reserve_port, wait_until

FOLLOWER = Path(__file__).resolve().parents[1] / "cli/real/real_servers/follow_runbook.py"
MODULE = FOLLOWER.with_name("module.c")
SERVICE = "mymaster"
SLOTS = ["0 5460", "5461 10922", "10923 16383"]
# The longest pause of writes that a runbook states, in milliseconds.
STATED_PAUSE = 25_000
# The settings of a node that state its role, which the steps may change.
ROLE_SETTINGS = {"replicaof", "slaveof"}
# The settings of a Sentinel that the steps can change.
SENTINEL_SETTINGS = ["quorum", "down-after-milliseconds", "failover-timeout", "parallel-syncs"]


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
    # "restarts" between the steps, "none", "node-down" or "unsynced". The last two must stop the steps.
    trouble: str
    # True if each node shares a pod with a Sentinel, and the pod has no volume before the steps.
    has_sidecars: bool
    # True if each node has a writable file from the start, and its role in an argument.
    has_files: bool
    # True if the edit gives each node a writable file.
    saves_roles: bool
    # True if the image adds a module.
    has_module: bool
    # True for a control, whose steps are known to be unsafe.
    must_fail: bool


class Container(PlainProcess):
    """A server with only arguments, or a Sentinel whose file is rewritten for each start."""

    def __init__(self, binary: Path, folder: Path, cleanup: ExitStack) -> None:
        """Creates it without settings."""
        super().__init__(binary, folder, cleanup)
        self.settings: dict[str, str] = {}
        # The settings that it gets when it is replaced.
        self.pending: dict[str, str] = {}
        # The arguments that the entry point of its image appends.
        self.image_arguments: list[str] = []
        # The names of the settings that are in its file, where a rewrite can change them for good.
        self.file_settings: list[str] = []
        # The commands with which it prepares that file.
        self.start_script: list[str] = []

    def start(self) -> None:
        """Starts it, and waits until it answers."""
        command = [str(self.binary)]
        if self.kind == "sentinel":
            self.write_sentinel_file()
            command += ["own.conf", "--sentinel"]
        else:
            settings = dict(self.settings)
            if not self.file_settings:
                command += PROBE_USER
            else:
                lines = [f"{name} {settings.pop(name)}" for name in self.file_settings if name in settings]
                command.append(self.prepare_file(lines))
            command += ["--bind", HOST, "--port", str(self.port)]
            for name, value in settings.items():
                command += [f"--{name}", *value.split()]
            command += self.image_arguments

        self.process = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.DEVNULL)
        wait_until(lambda: self.ask("PING"))

    def prepare_file(self, lines: list[str]) -> str:
        """Creates the file if it is missing, runs the printed commands on it, and returns its name."""
        file = self.folder / "own.conf"
        if not file.exists():
            file.write_text("\n".join([" ".join(PROBE_USER).removeprefix("--"), *lines, ""]))
        for command in self.start_script:
            subprocess.run(["sh", "-ec", command.replace("<file>", file.name)], cwd=self.folder, check=True)
        return file.name

    def write_sentinel_file(self) -> None:
        """Replaces its file. A new Sentinel has no settings, and keeps what it has saved."""
        settings = dict(self.settings)
        if "monitor" in settings:
            settings["monitor"] += " " + settings.pop("quorum")
            self.configure({}, [f"sentinel {name} {SERVICE} {value}" for name, value in settings.items()])
        elif not self.process:
            self.configure({}, [])

    def restart(self, *, keeps_files: bool = True) -> None:
        """Stops it with SIGTERM, and starts it again."""
        if self.process:
            self.process.terminate()
            self.process.wait()
        if not keeps_files:
            shutil.rmtree(self.folder)
            self.folder.mkdir()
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

    def running_settings(self) -> dict[str, str]:
        """Returns its settings, apart from its role. A Sentinel that monitors nothing has none."""
        if self.kind == "sentinel":
            shown = self.fields(f"SENTINEL MASTER {SERVICE}")
            return {name: shown[name] for name in SENTINEL_SETTINGS if name in shown}
        return {name: value for name, value in self.fields("CONFIG GET *").items() if name not in ROLE_SETTINGS}


class Deployment:
    """The processes of one case, and the platform that restarts them."""

    def __init__(self, case: RunbookCase, folder: Path, server: Path, cleanup: ExitStack) -> None:
        """Starts three nodes with Sentinels, or three shards of which the first has a replica."""
        def create(name: str) -> Container:
            return Container(server, folder / name, cleanup)

        self.case = case
        self.cleanup = cleanup
        self.replacements: Counter[Container] = Counter()
        self.nodes = [create(f"node-{index}") for index in range(4 if case.is_cluster else 3)]
        self.sentinels = [] if case.is_cluster else [create(f"sentinel-{index}") for index in range(3)]
        self.shard = [self.nodes[0], self.nodes[3]] if case.is_cluster else list(self.nodes)
        if case.has_new_node:
            self.shard.pop()
        self.gaps: set[int] = set()
        self.primary_address = f"{HOST} {self.nodes[0].port}"

        for node in self.nodes:
            node.settings["repl-diskless-sync-delay"] = "1"
            if case.has_files:
                node.file_settings = ["replica-priority"]
        if case.has_module:
            module = folder / "module.so"
            subprocess.run(["cc", "-shared", "-fPIC", "-o", module, MODULE], check=True)
            for node in self.nodes:
                node.image_arguments = ["--loadmodule", str(module)]
        if case.is_cluster:
            self.start_cluster()
        else:
            self.start_with_sentinels()
        wait_until(self.is_healthy)
        self.first_settings = {own: own.running_settings() for own in self.nodes + self.sentinels}

        if case.has_failed_over:
            wait_until(lambda: self.sentinels[0].ask(f"SENTINEL FAILOVER {SERVICE}"))
            wait_until(lambda: "role:slave" in self.nodes[0].ask("INFO replication"))
            wait_until(self.is_healthy)

    def cause_trouble(self) -> None:
        """Leaves the last node of the first shard down, or empty and waiting for its first sync."""
        if self.case.trouble == "node-down":
            self.shard[-1].kill()
        elif self.case.trouble == "unsynced":
            self.primary().ask("CONFIG SET repl-diskless-sync-delay 600")
            self.shard[-1].kill()
            (self.shard[-1].folder / "dump.rdb").unlink(missing_ok=True)
            self.shard[-1].start()

    def repair(self) -> None:
        """Ends that trouble."""
        if self.case.trouble in {"node-down", "unsynced"}:
            self.primary().ask("CONFIG SET repl-diskless-sync-delay 1")
            self.shard[-1].restart()

    def primary(self) -> Container:
        """Returns the first running node of the shard that has this role."""
        running = [node for node in self.shard if node.process and node.process.poll() is None]
        for node in running:
            if "role:master" in node.ask("INFO replication"):
                return node
        raise ConnectionError

    def fails_over(self) -> bool:
        """Kills the primary with its pod, and returns whether a replica takes over with the data."""
        wait_until(self.is_healthy)
        # The Sentinels must reconnect to a replica before they can promote it.
        time.sleep(2)
        old = self.primary()
        length = old.ask("LLEN {bar}log")
        old.kill()
        if self.case.has_sidecars:
            self.sentinels[self.nodes.index(old)].kill()

        try:
            wait_until(lambda: self.primary().ask("LLEN {bar}log") == length)
        except TimeoutError:
            return False
        return True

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
        """Changes the configuration, if `step` is the last one that does so before any restart."""
        for later in self.case.steps[step:]:
            if any(action["action"] == "restart" for action in later["actions"]):
                break
            if later["on"] == "configuration":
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

    def replace(self, process: Container) -> None:
        """Starts it with its new settings. A sidecar returns with a new address and a new ID."""
        self.replacements[process] += 1
        process.settings |= process.pending
        if self.case.saves_roles:
            process.file_settings = ["replica-priority", "replicaof"]
            process.start_script = re.findall(r"`(sed [^`]+)`", json.dumps(self.case.steps))
        if not self.case.has_sidecars:
            process.restart()
            return

        sidecar = self.sentinels[self.nodes.index(process)]
        sidecar.kill()
        process.restart(keeps_files=False)
        sidecar.port = reserve_port(self.cleanup)
        sidecar.settings |= sidecar.pending
        sidecar.start()

    def is_new_gap(self, step: int) -> bool:
        """Returns whether restarts before `step` show anything new. Between two checks they do not."""
        neighbours = self.case.steps[step - 2 : step]
        changes = [
            own["on"] == "configuration" or action["action"] in {"run", "restart"}
            for own in neighbours
            for action in own["actions"]
        ]
        return step not in self.gaps and any(changes)

    def handle(self, event: dict[str, Any]) -> None:
        """Acts on an event of the follower. A gap that it passes again has no further restarts."""
        named = [own for own in self.nodes + self.sentinels if own.port == event.get("port")]
        if event["event"] == "edit":
            self.edit(event["step"])
        elif event["event"] == "replace":
            self.replace(named[0])
        elif self.case.trouble == "restarts" and self.is_new_gap(event["step"]):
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

    def check_restarts(self) -> list[str]:
        """Restarts the Sentinels and the first shard, and describes each setting that is then wrong."""
        found = []
        for process in self.sentinels + self.shard:
            process.restart()
            shown = process.running_settings()
            changed = self.case.sentinel_settings if process.kind == "sentinel" else self.case.node_settings
            intended = self.first_settings[process] | changed
            intended |= {alias: changed[name] for alias, name in former_names(changed).items() if alias in shown}
            found += [
                f"{process.folder.name} restarts with {name} {shown.get(name)} instead of {value}"
                for name, value in intended.items()
                if shown.get(name) != value
            ]
            wait_until(self.is_healthy)
        return found


def former_names(settings: dict[str, str]) -> dict[str, str]:
    """Maps the aliases under which CONFIG GET repeats these settings to their names."""
    return {name.replace("replica", "slave"): name for name in settings}


def follow(case: RunbookCase, deployment: Deployment, folder: Path, cleanup: ExitStack) -> dict[str, Any]:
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
            follower.kill()
            return message
        deployment.handle(message)
        print([own.port for own in deployment.sentinels], file=follower.stdin, flush=True)
    raise ChildProcessError(sorted(deployment.gaps))


def problems_of(case: RunbookCase, deployment: Deployment, harm: dict[str, Any]) -> list[str]:
    """Returns the promises that the steps have broken."""
    must_stop = case.trouble in {"node-down", "unsynced"}
    restarts = max(deployment.replacements.values(), default=0)
    is_undisturbed = case.trouble == "none"

    holds = {"no write is lost": harm["loss"] == 0 and harm["written"] > 0}
    if must_stop:
        holds["the steps stop"] = harm["stopped_at"] is not None
        holds["no process restarts"] = restarts == 0
        holds["the primary stays"] = deployment.primary() is deployment.nodes[0]
        deployment.repair()
    else:
        holds["the steps end"] = harm["stopped_at"] is None
        holds["the settings last"] = deployment.has_settings()
        holds |= dict.fromkeys(deployment.check_restarts(), False)
    if is_undisturbed:
        holds["each process restarts at most once"] = restarts <= 1
        holds["the pause is as stated"] = harm["outage"] <= STATED_PAUSE

    if case.saves_roles:
        # A failover rewrites the files, and each node must still start.
        holds["a replica takes over"] = deployment.fails_over()
        deployment.primary().restart()
    elif harm["loss"] == 0:
        holds["a replica takes over"] = deployment.fails_over()
    return [promise for promise, is_kept in holds.items() if not is_kept]


def passes(server: Path, case: RunbookCase) -> bool:
    """Runs a case, and prints its result."""
    harm: dict[str, Any] = {}
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        deployment = None
        try:
            deployment = Deployment(case, folder, server, cleanup)
            deployment.cause_trouble()
            harm = follow(case, deployment, folder, cleanup)
            problems = problems_of(case, deployment, harm)
        except (OSError, RuntimeError) as error:
            problems = [repr(error)]

    # A control counts only if its steps were followed.
    is_right = bool(problems and harm) if case.must_fail else not problems
    gaps = len(deployment.gaps) if deployment else 0
    print(
        f"{'passed' if is_right else 'FAILED'} {case.name}: {harm}, restarts in {gaps} gaps, broken: {problems}",
        flush=True,
    )
    return is_right


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", type=Path)
    parser.add_argument("server", type=Path)
    parser.add_argument("--jobs", type=int, default=8, help="cases at a time, which mostly wait")
    parser.add_argument("--only", default="", help="a regular expression for the names of the cases")
    arguments = parser.parse_args()

    cases = [RunbookCase(**fields) for fields in json.loads(arguments.cases.read_text())]
    cases = [case for case in cases if re.search(arguments.only, case.name)]
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(partial(passes, arguments.server.absolute()), cases))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
