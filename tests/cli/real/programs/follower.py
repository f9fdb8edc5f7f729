"""Writes ten times a second in any mode, follows redirects, and moves on after any error.

    follower.py [FAILOVER STAGE AT END]     asks for that failover at second AT, and runs until END
    follower.py locks                       writes only while it holds a lock that lasts 30 s
    follower.py waits|skips                 resends its claim of a lock, and waits for it or not
    follower.py relapses                    writes slowly, at the second node only from 40 to 45 s
"""

import itertools
import os
import socket
import sys
import time

HOME = "{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)
MODE = os.environ["REBOUND_MODE"]
PEERS = os.environ["REBOUND_SENTINELS" if MODE == "sentinel" else "REBOUND_NODES"]
peers = itertools.cycle(PEERS.split(","))


def connect(address):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), 0.5).makefile("rwb")


def read(link):
    line = link.readline().decode().strip()
    if not line:
        raise ConnectionError("closed")
    if line[0] == "*":
        return [read(link) for _ in range(int(line[1:]))]
    if line[0] == "$" and line != "$-1":
        return link.readline().decode().strip()
    return line


def call(link, line):
    link.write(line.encode() + b"\r\n")
    link.flush()
    return read(link)


def discover():
    if MODE == "sentinel":
        return ":".join(call(connect(next(peers)), "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"))
    return next(peers) if MODE == "cluster" else HOME


class Client:
    link = None

    def dial(self, address):
        self.link = connect(address)
        call(self.link, "CLIENT CAPA redirect")

    def send(self, line):
        try:
            if self.link is None:
                self.dial(discover())
            reply = call(self.link, line)
            while reply.startswith(("-REDIRECT", "-MOVED", "-ASK")):
                time.sleep(0.02)
                self.dial(reply.split()[-1])
                if reply.startswith("-ASK"):
                    call(self.link, "ASKING")
                reply = call(self.link, line)
            if not reply.startswith("-"):
                return reply
        except OSError:
            pass
        self.link = None
        return None


def main(arguments):
    client, start = Client(), time.monotonic()
    request = arguments if len(arguments) == 4 else None
    seconds = float(request[3] if request else os.environ["REBOUND_SECONDS"])

    for number in itertools.count():
        elapsed = time.monotonic() - start
        if elapsed > seconds:
            return
        if request and elapsed > float(request[2]):
            control = connect(os.environ["REBOUND_CONTROL"])
            assert call(control, f"FAILOVER {request[0]} {request[1]} SET") == "+OK"
            request = None

        if arguments == ["relapses"]:
            nodes = PEERS.split(",")
            client.dial(nodes[40 < elapsed < 45])
            call(client.link, f"SET {{b}}:{number} paid")
            time.sleep(0.8)
        elif arguments in (["waits"], ["skips"]):
            claim = f"SET lock {number} NX EX 5"
            reply = client.send(claim) or client.send(claim)
            while reply != "+OK" and arguments == ["waits"]:
                time.sleep(0.1)
                reply = client.send(claim)
            if reply == "+OK":
                client.send("DEL lock")
        elif arguments != ["locks"]:
            client.send(f"SET {{b}}:{number} paid")
        elif client.send(f"SET lock {number} NX EX 30") == "+OK":
            client.send(f"RPUSH reports {number}")
            client.send("DEL lock")
        time.sleep(0.1)


if __name__ == "__main__":
    main(sys.argv[1:])
