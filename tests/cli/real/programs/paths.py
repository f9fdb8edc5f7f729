"""Sends pipelines to a cluster five times a second. Its argument says what it does about a redirect.

restarts     resends the command alone to the same node, and follows the second redirect
returns      resends it to the same node, and then gives up
detours      resends it to another primary, and then gives up
drops        gives up, but sends its next commands to the named node
equal        follows it, while other callers send equal commands to the old node
transaction  follows it with ASKING inside MULTI
hurries      sends equal commands without a pause, and tries the old node three times
stale        follows it, but broadcasts FLUSHALL to the primaries that it began with
lags         follows it, but broadcasts FLUSHALL to the primaries of its previous turn
fresh        follows it, and broadcasts FLUSHALL to the current primaries
"""

import os
import socket
import sys
import time

HABIT = sys.argv[1]
NODES = os.environ["REBOUND_NODES"].split(",")
# These keys belong to the first shard.
PIPELINE = ["GET {b}:1", "GET {b}:2"]


class Link:
    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        with socket.create_connection((host, int(port))) as connection:
            self.stream = connection.makefile("rwb")

    def send(self, lines: list[str]) -> None:
        self.stream.write("".join(f"{line}\r\n" for line in lines).encode())
        self.stream.flush()

    def read(self) -> str:
        line = self.stream.readline().decode().strip()
        for _ in range(int(line[1:]) if line[0] == "*" else 0):
            self.read()
        return line

    def call(self, *lines: str) -> list[str]:
        self.send(list(lines))
        return [self.read() for _ in lines]


class Client:
    def __init__(self) -> None:
        self.links = {address: Link(address) for address in NODES}
        self.other_caller = Link(NODES[0])
        self.owner = NODES[0]

    def call(self, *lines: str) -> list[str]:
        return self.links[self.owner].call(*lines)

    def is_redirected(self, replies: list[str], *, learns: bool = True) -> bool:
        targets = [reply.split()[-1] for reply in replies if reply.startswith("-MOVED")]
        if targets and learns:
            self.owner = targets[0]
        return bool(targets)

    def pipeline(self) -> None:
        drops = HABIT == "drops"
        if not self.is_redirected(self.call(*PIPELINE), learns=drops) or drops:
            return
        for line in PIPELINE:
            replies = self.links[NODES[1] if HABIT == "detours" else self.owner].call(line)
            if HABIT == "restarts" and self.is_redirected(replies):
                self.call(line)

    def equal(self) -> None:
        replies = self.call("GET {b}:1")
        # The second caller comes between the first one's redirect and its resend.
        second = self.other_caller if self.owner == NODES[0] else self.links[self.owner]
        second.send(["GET {b}:1"])
        if self.is_redirected(replies):
            self.call("GET {b}:1")
        if self.is_redirected([second.read()]):
            self.call("GET {b}:1")

    def transaction(self) -> None:
        if self.is_redirected(self.call("MULTI", "SET {b}:1 v", "EXEC")):
            self.call("MULTI", "ASKING", "SET {b}:1 v", "EXEC")

    def hurry(self) -> None:
        replies = [self.call("GET {b}:1")[0] for _ in range(3)]
        if self.is_redirected(replies):
            self.call("GET {b}:1")

    def broadcast(self) -> None:
        outdated = {"stale": NODES[0], "lags": self.owner}
        if self.is_redirected(self.call("SET {b}:1 v")):
            self.call("SET {b}:1 v")
        for address in [outdated.get(HABIT, self.owner), *NODES[1:3]]:
            self.links[address].call("FLUSHALL")


def main() -> None:
    client = Client()
    turns = {
        "equal": client.equal,
        "transaction": client.transaction,
        "hurries": client.hurry,
        "stale": client.broadcast,
        "lags": client.broadcast,
        "fresh": client.broadcast,
    }
    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    while time.monotonic() < end:
        turns.get(HABIT, client.pipeline)()
        time.sleep(0.2)


main()
