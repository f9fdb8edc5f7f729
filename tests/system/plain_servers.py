"""Small deployments of plain servers on the loopback interface, to compare drills with."""

import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

HOST = "127.0.0.1"
# Sentinels find replicas within one INFO period of 10 s, and each other within 2 s.
SETTLE_SECONDS = 14
PATIENCE_SECONDS = 180
# The account of this script. It is given on the command line, so Rebound never sees it.
PROBE_USER = ["--user", "probe", "on", ">probe", "~*", "+@all"]

# The lines to add, by file (`node-0`, `sentinel-2`) or by kind (`node`, `sentinel`).
Case = dict[str, list[str]]


class PlainProcess:
    """A server or Sentinel in a folder of its own."""

    def __init__(self, binary: Path, folder: Path, cleanup: ExitStack) -> None:
        """Reserves its ports until `cleanup` ends, which also kills it."""
        folder.mkdir()
        self.binary, self.folder = binary, folder
        self.port, self.bus_port = reserve_port(cleanup), reserve_port(cleanup)
        # The process rewrites its copy of this file.
        self.original = folder.with_suffix(".conf")
        self.kind = folder.name.split("-")[0]
        self.process: subprocess.Popen[bytes] | None = None
        cleanup.callback(self.kill)

    def configure(self, case: Case, lines: list[str]) -> None:
        """Writes its file from `lines` and those of the case."""
        added = case.get(self.kind, []) + case.get(self.folder.name, [])
        text = "\n".join([f"bind {HOST}", f"port {self.port}", *lines, *added, ""])
        self.original.write_text(text)
        (self.folder / "own.conf").write_text(text)

    def start(self) -> None:
        """Starts it from its current file."""
        has_probe = "user probe" in (self.folder / "own.conf").read_text()
        options = ["--sentinel"] if self.kind == "sentinel" else [] if has_probe else PROBE_USER
        command = [str(self.binary), "own.conf", *options]
        self.process = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.DEVNULL)

    def kill(self) -> None:
        """Sends SIGKILL, and waits for the end."""
        if self.process:
            self.process.kill()
            self.process.wait()

    def ask(self, command: str) -> str:
        """Returns a node's reply, which must be a status or a string."""
        # A Sentinel sends CLIENT KILL when it reconfigures a node.
        with suppress(ConnectionResetError):
            if reply := self._ask_once(command):
                return reply
        return self._ask_once(command)

    def connect(self) -> socket.socket:
        """Opens a connection to it."""
        return socket.create_connection((HOST, self.port), timeout=10)

    def _ask_once(self, command: str) -> str:
        with self.connect() as connection:
            connection.sendall(f"AUTH probe probe\r\n{command}\r\n".encode())
            replies = connection.makefile("rb")
            replies.readline()
            line = replies.readline().decode()
            if line.startswith("-"):
                raise RuntimeError(self.folder.name, command, line)
            return replies.read(int(line[1:])).decode() if line.startswith("$") else line


def wait_until(condition: Callable[[], object]) -> None:
    """Polls a condition, for which a process that does not answer yet counts as false."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError, RuntimeError):
            if condition():
                return
        time.sleep(0.5)
    raise TimeoutError(condition)


def reserve_port(cleanup: ExitStack) -> int:
    """Returns a port that the kernel gives to no other program, even while its server is dead."""
    holder = cleanup.enter_context(socket.socket())
    holder.bind((HOST, 0))
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return int(holder.getsockname()[1])


def start_with_sentinels(case: Case, processes: list[PlainProcess]) -> list[Path]:
    """Starts a primary, its replicas and any Sentinels. Returns the input of `rebound init`."""
    primary = f"{HOST} {processes[0].port}"
    monitor = [f"sentinel monitor shop {primary} 2", "sentinel down-after-milliseconds shop 2000"]
    lines = {"node": [f"replicaof {primary}"], "sentinel": monitor}
    for process in processes:
        process.configure(case, [] if process is processes[0] else lines[process.kind])
        process.start()
        # Sentinels that start together tend to split their votes.
        time.sleep(0.3)
    time.sleep(SETTLE_SECONDS)
    return [process.original for process in processes]


def start_cluster(case: Case, nodes: list[PlainProcess]) -> list[Path]:
    """Starts three primaries with one replica each. Returns the input of `rebound init`."""
    for node in nodes:
        node.configure(case, [f"cluster-port {node.bus_port}", "cluster-node-timeout 2000"])
        node.start()
    time.sleep(3)
    for node, slots in zip(nodes[:3], ["0 5460", "5461 10922", "10923 16383"], strict=True):
        node.ask(f"CLUSTER ADDSLOTSRANGE {slots}")
    for node in nodes[1:]:
        node.ask(f"CLUSTER MEET {HOST} {nodes[0].port} {nodes[0].bus_port}")
    time.sleep(5)
    for primary, replica in zip(nodes[:3], nodes[3:], strict=True):
        replica.ask(f"CLUSTER REPLICATE {primary.ask('CLUSTER MYID')}")
    time.sleep(SETTLE_SECONDS)
    listing = nodes[0].folder / "cluster-nodes.txt"
    listing.write_text(nodes[0].ask("CLUSTER NODES"))
    return [nodes[0].original, listing]


def parse_seconds(duration: str) -> float:
    """Parses a duration of a generated scenario."""
    return float(duration[:-1]) * {"s": 1, "m": 60}[duration[-1]]


def run_rebound(rebound: Path, *arguments: str | Path) -> str:
    """Returns the output of a command that ends with a verdict."""
    ended = subprocess.run([rebound, *arguments], capture_output=True, text=True, check=False)
    if ended.returncode not in {0, 1, 3}:
        raise RuntimeError(ended.stderr)
    return ended.stdout
