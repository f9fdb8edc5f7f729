"""Runs a folder of configuration files on plain servers, and prints what fails, if anything does.

    unshare --net --pid --kill-child --mount-proc python3 namespaced_servers.py SERVER FOLDER

The file `KIND-N.conf` runs on the host 10.0.0.N, which is a network namespace. The client is another
host. The deployment must serve it and copy its writes, at first, after a crash, and after a failback.
"""

import itertools
import re
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from io import BufferedReader
from pathlib import Path

PATIENCE_SECONDS = 60
ACCOUNT = "user probe on >probe ~* &* +@all"
# With three primaries, each has one of these keys.
KEYS = ("b", "c", "a")

Address = tuple[str, int]
VALUES = itertools.count()


class BrokenError(Exception):
    """The deployment does not work, or not yet."""


def read_reply(replies: BufferedReader) -> list[str]:
    """Returns the texts in one reply, without its nesting."""
    line = replies.readline().decode().rstrip()
    if line.startswith("*"):
        return [text for _ in range(int(line[1:])) for text in read_reply(replies)]
    if line.startswith("$") and line != "$-1":
        return [replies.read(int(line[1:]) + 2).decode()[:-2]]
    if not line or line.startswith("-"):
        raise BrokenError(line)
    return [line[1:]]


def ask(address: Address, *commands: str) -> list[str]:
    """Returns the reply to the last command."""
    try:
        with socket.create_connection(address, timeout=2) as connection:
            connection.sendall("\r\n".join(["AUTH probe probe", *commands, ""]).encode())
            replies = connection.makefile("rb")
            return [read_reply(replies) for _ in range(len(commands) + 1)][-1]
    except OSError as error:
        raise BrokenError(f"{address}: {error}") from error


def wait_for(stage: str, check: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            check()
        except BrokenError as error:
            if time.monotonic() > deadline:
                raise BrokenError(f"{stage}: {error}") from error
            time.sleep(1)
        else:
            return


def require(condition: bool, failure: str) -> None:
    if not condition:
        raise BrokenError(failure)


def create_host(number: int) -> int:
    """Returns the ID of a process that holds the host's namespace."""
    holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep inf"], stdout=subprocess.PIPE)
    assert holder.stdout
    holder.stdout.readline()

    script = f"""
        ip link add name host{number} type veth peer name eth netns {holder.pid}
        ip link set host{number} master switch up
        nsenter --net --target {holder.pid} sh -ec '
            ip address add 10.0.0.{number}/24 dev eth; ip link set eth up; ip link set lo up'
    """
    subprocess.run(["sh", "-ec", script], check=True)
    return holder.pid


class Process:
    def __init__(self, binary: str, file: Path, hosts: dict[int, int]) -> None:
        self.kind, number = file.stem.split("-")
        self.folder = file.with_suffix("")
        self.folder.mkdir()
        text = file.read_text()
        (self.folder / "own.conf").write_text(f"{text}{ACCOUNT}\n")

        self.address = (f"10.0.0.{number}", int(re.findall(r"^port (\d+)", text, re.MULTILINE)[0]))
        self.command = ["nsenter", "--net", "--target", str(hosts[int(number)]), binary, "own.conf"]
        if self.kind == "sentinel":
            self.command.append("--sentinel")
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(
            self.command, cwd=self.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )

    def role(self) -> str:
        return ask(self.address, "ROLE")[0]


class SentinelDeployment:
    def __init__(self, processes: list[Process]) -> None:
        self.servers = [process for process in processes if process.kind == "server"]
        self.sentinels = [process.address for process in processes if process.kind == "sentinel"]

    def form(self) -> None:
        """Does nothing, because the files have the roles."""

    def service(self) -> str:
        return ask(self.sentinels[0], "SENTINEL MASTERS")[1]

    def check_served(self) -> None:
        for sentinel in self.sentinels:
            reply = ask(sentinel, f"SENTINEL GET-MASTER-ADDR-BY-NAME {self.service()}")
            require(len(reply) == 2, "a Sentinel lacks the service")
            ask((reply[0], int(reply[1])), "SET served 1")

    def check_healthy(self) -> None:
        self.check_served()
        primaries = [server for server in self.servers if server.role() == "master"]
        require(len(primaries) == 1, f"{len(primaries)} primaries")

        value = str(next(VALUES))
        ask(primaries[0].address, f"SET copied {value}")
        time.sleep(0.5)
        for server in self.servers:
            require(ask(server.address, "GET copied") == [value], "a replica lacks a write")

        for sentinel, kind in itertools.product(self.sentinels, ["REPLICAS", "SENTINELS"]):
            fields = itertools.pairwise(ask(sentinel, f"SENTINEL {kind} {self.service()}"))
            flags = [value for name, value in fields if name == "flags"]
            reached = [value for value in flags if not re.search("s_down|disconnected", value)]
            require(len(reached) >= 2, f"a Sentinel has {flags} in {kind}")

    def fail_back(self) -> None:
        ask(self.servers[0].address, "CONFIG SET replica-priority 1")
        time.sleep(11)
        wait_for("failback", lambda: ask(self.sentinels[0], f"SENTINEL FAILOVER {self.service()}"))


class ClusterDeployment:
    def __init__(self, processes: list[Process]) -> None:
        self.servers = processes

    def form(self) -> None:
        first_host, first_port = self.servers[0].address
        for index, slots in enumerate(["0 5460", "5461 10922", "10923 16383"]):
            ask(self.servers[index].address, f"CLUSTER ADDSLOTSRANGE {slots}")
        for server in self.servers[1:]:
            ask(server.address, f"CLUSTER MEET {first_host} {first_port}")

        def assign_replicas() -> None:
            for primary, replica in zip(self.servers[:3], self.servers[3:], strict=True):
                ask(replica.address, f"CLUSTER REPLICATE {ask(primary.address, 'CLUSTER MYID')[0]}")

        wait_for("formation", assign_replicas)

    def check_served(self) -> None:
        for server, key in itertools.product(self.servers[1:], KEYS):
            try:
                ask(server.address, f"SET {key} 1")
            except BrokenError as error:
                if not (target := re.match(r"-MOVED \d+ (.*):(\d+)", str(error))):
                    raise
                ask((target[1], int(target[2])), f"SET {key} 1")

    def check_healthy(self) -> None:
        self.check_served()
        for server in self.servers:
            table = ask(server.address, "CLUSTER NODES")[0]
            require(table.count(" connected") == len(self.servers), "a node lacks a link")
            require(not re.search("[ ,]fail[? ]|handshake", table), "a node has failed")
            require("link_status:down" not in ask(server.address, "INFO replication")[0], "a replica has no link")

            # A client that reads from replicas uses every address of the table.
            for node, host, port in re.findall(r"^(\w+) (.*?):(\d+)@", table, re.MULTILINE):
                require(ask((host, int(port)), "CLUSTER MYID") == [node], "an address leads to another node")

    def fail_back(self) -> None:
        def take_over() -> None:
            if self.servers[0].role() != "master":
                ask(self.servers[0].address, "CLUSTER FAILOVER")
                time.sleep(6)
            require(self.servers[0].role() == "master", "the first primary is a replica")

        wait_for("failback", take_over)


def try_deployment(binary: str, folder: Path) -> None:
    script = "ip link add name switch type bridge; ip address add 10.0.0.200/24 dev switch; ip link set switch up"
    subprocess.run(["sh", "-ec", script], check=True)
    hosts = {number: create_host(number) for number in range(1, 7)}

    files = sorted(folder.glob("*.conf"), key=lambda file: (file.name.startswith("sentinel"), file.name))
    processes = []
    for file in files:
        processes.append(Process(binary, file, hosts))
        time.sleep(0.4)

    time.sleep(2)
    require(all(process.process.poll() is None for process in processes), "a process has exited")
    is_cluster = processes[0].kind == "node"
    deployment = ClusterDeployment(processes) if is_cluster else SentinelDeployment(processes)
    deployment.form()
    wait_for("start", deployment.check_healthy)
    time.sleep(5)
    wait_for("start", deployment.check_healthy)

    first = processes[0]
    first.process.kill()
    wait_for("crash", deployment.check_served)
    first.start()
    wait_for("return", deployment.check_healthy)

    deployment.fail_back()
    wait_for("failback", lambda: require(first.role() == "master", "the first primary is a replica"))
    wait_for("failback", deployment.check_healthy)


if __name__ == "__main__":
    try:
        try_deployment(sys.argv[1], Path(sys.argv[2]))
    except BrokenError as failure:
        print(f"fail, {failure}")
