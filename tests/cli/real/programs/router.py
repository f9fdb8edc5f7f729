"""Counts and reads five times a second in any mode. Each argument, as NAME=VALUE, changes a habit.

read       its timeout for a node's reply, or `none`; the default is 3
sentinel   the same for a Sentinel; the default is 0.5
knows      the number of the only Sentinel that it asks
first      the number of the Sentinel that it asks first
replica    it reads from a replica, and after an error `leaves` it for the primary or `stays`
moved      `reuses` keeps a connection whose node redirects to its own address
ask        `follows` follows an ASK, which is otherwise an error
resend     `yes` repeats a write that timed out
pause      the seconds between its rounds; the default is 0.2
library    its LIB-NAME
request    it asks for this failover after 1 s, and runs for 12 s
"""

import itertools
import os
import socket
import sys
import time
from typing import Any

OPTIONS = dict(argument.split("=", 1) for argument in sys.argv[1:])
MODE = os.environ["REBOUND_MODE"]
HOME = "{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)
NODES = os.environ["REBOUND_NODES"].split(",")


def timeout(name: str, default: str) -> float | None:
    value = OPTIONS.get(name, default)
    return None if value == "none" else float(value)


class Link:
    def __init__(self, address: str, limit: float | None) -> None:
        host, port = address.rsplit(":", 1)
        with socket.create_connection((host, int(port)), 0.5) as connection:
            connection.settimeout(limit)
            self.stream = connection.makefile("rwb")
        if "library" in OPTIONS:
            self.call(f"CLIENT SETINFO LIB-NAME {OPTIONS['library']}")

    def read(self) -> Any:
        line = self.stream.readline().decode().strip()
        if not line:
            raise ConnectionError("closed")
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "$" and line != "$-1":
            return self.stream.readline().decode().strip()
        return line

    def call(self, line: str) -> Any:
        self.stream.write(line.encode() + b"\r\n")
        self.stream.flush()
        return self.read()


def ask_sentinels() -> str:
    addresses = os.environ["REBOUND_SENTINELS"].split(",")
    first = int(OPTIONS.get("knows", OPTIONS.get("first", "0")))
    known = addresses[first:] + addresses[:first]

    for address in known[:1] if "knows" in OPTIONS else known:
        try:
            link = Link(address, timeout("sentinel", "0.5"))
            return ":".join(link.call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"))
        except OSError:
            continue
    raise ConnectionError("no Sentinel answers")


class Router:
    def __init__(self) -> None:
        self.links: dict[str, Link] = {}
        self.primary: str | None = None
        # The keys are in the second shard of a cluster, so that a redirect leads there.
        self.replica = NODES[4 if MODE == "cluster" else 1] if "replica" in OPTIONS else None

    def call(self, address: str, line: str) -> str:
        try:
            if address not in self.links:
                self.links[address] = Link(address, timeout("read", "3"))
                is_replica = address == self.replica
                self.links[address].call("READONLY" if is_replica else "CLIENT CAPA redirect")
            return str(self.links[address].call(line))
        except OSError:
            self.links.pop(address, None)
            raise

    def send(self, line: str) -> str:
        address = self.primary or (ask_sentinels() if MODE == "sentinel" else HOME)
        self.primary = None

        for _ in range(5):
            reply = self.call(address, line)
            if reply.startswith("-ASK") and OPTIONS.get("ask") == "follows":
                importer = reply.split()[-1]
                self.call(importer, "ASKING")
                reply = self.call(importer, line)
            if not reply.startswith("-"):
                self.primary = address
                return reply
            if not reply.startswith(("-MOVED", "-REDIRECT")):
                del self.links[address]
                break

            target = reply.split()[-1]
            if target == address and OPTIONS.get("moved") != "reuses":
                del self.links[address]
            address = target
        raise ConnectionError(reply)

    def write(self, line: str) -> str:
        try:
            return self.send(line)
        except TimeoutError:
            if OPTIONS.get("resend") != "yes":
                raise
            del OPTIONS["read"]
            return self.send(line)

    def read(self, line: str) -> str:
        if self.replica is None:
            return self.send(line)
        try:
            return self.call(self.replica, line)
        except OSError:
            if OPTIONS["replica"] == "leaves":
                self.replica = None
            raise


def main() -> None:
    router, start = Router(), time.monotonic()
    request = OPTIONS.get("request")
    seconds = 12 if request else float(os.environ["REBOUND_SECONDS"])
    failed = twice = 0

    for number in itertools.count():
        elapsed = time.monotonic() - start
        if elapsed > seconds:
            break
        if request and elapsed > 1:
            reply = Link(os.environ["REBOUND_CONTROL"], None).call(f"FAILOVER {request}")
            assert reply == "+OK", reply
            request = None

        try:
            twice += router.write(f"INCR {{c}}:{number}") != ":1"
            router.read(f"GET {{c}}:{number}")
        except OSError:
            failed += 1
        time.sleep(float(OPTIONS.get("pause", "0.2")))

    print(f"truth: {failed} rounds were cut short, and {twice} counted twice")


main()
