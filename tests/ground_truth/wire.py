"""The connections and keys of the ground-truth clients.

The clients import only built-in modules: `socket`, `threading` and `json` would cost more
processor time than the rest of a run.
"""

import _socket
import os

Address = tuple[str, int]
Command = tuple[object, ...]

MODE = os.environ["REBOUND_MODE"]
TIMEOUT = 0.25
# A hash tag and its slot for each third of the slots.
TAGS = [("b", 3300), ("c", 7365), ("a", 15495)]
SHARDS = range(3 if MODE == "cluster" else 1)
SCRIPT = "return redis.call('RPUSH', KEYS[1], ARGV[1])"


def parse_address(text: str) -> Address:
    host, port = text.rsplit(":", 1)
    return host, int(port)


def key(shard: int, name: str) -> str:
    return f"{{{TAGS[shard][0]}}}{name}"


class ErrorReply(str):
    """The text of a RESP error."""


class Connection:
    """A RESP2 connection. Every network failure is an `OSError`."""

    def __init__(self, address: Address) -> None:
        self.buffer = b""
        self.socket = _socket.socket()
        self.socket.settimeout(TIMEOUT)
        self.socket.setsockopt(_socket.IPPROTO_TCP, _socket.TCP_NODELAY, 1)
        self.socket.connect((address[0].encode(), address[1]))
        self.node = "{}:{}".format(*self.socket.getpeername())

    def send(self, commands: list[Command]) -> None:
        lines = []
        for command in commands:
            lines.append(f"*{len(command)}\r\n")
            lines.extend(f"${len(str(word))}\r\n{word}\r\n" for word in command)
        self.socket.sendall("".join(lines).encode())

    def read_line(self) -> str:
        while b"\r\n" not in self.buffer:
            received = self.socket.recv(65536)
            if not received:
                raise ConnectionError("closed by the server")
            self.buffer += received
        line, self.buffer = self.buffer.split(b"\r\n", 1)
        return line.decode()

    def read(self) -> object:
        line = self.read_line()
        marker, rest = line[0], line[1:]
        if line in ("$-1", "*-1"):
            return None
        if marker == "$":
            # No value of this client contains a line break.
            return self.read_line()
        if marker == "*":
            return [self.read() for _ in range(int(rest))]
        return ErrorReply(rest) if marker == "-" else rest

    def call(self, *command: object) -> object:
        self.send([command])
        reply = self.read()
        if isinstance(reply, ErrorReply):
            raise ConnectionError(reply)
        return reply


def ask_for_primary(seed: Address, shard: int) -> Address:
    """Asks a Sentinel or a cluster node. A standalone node redirects its client later."""
    if MODE == "standalone":
        return seed
    if MODE == "sentinel":
        service = os.environ["REBOUND_SERVICE"]
        host, port = Connection(seed).call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", service)
        return host, int(port)
    for first, last, primary, *_ in Connection(seed).call("CLUSTER", "SLOTS"):
        if int(first) <= TAGS[shard][1] <= int(last):
            return primary[0], int(primary[1])
    raise ConnectionError("the slot has no owner")
