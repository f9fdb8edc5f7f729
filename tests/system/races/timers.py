"""Tests that sleep where they should wait for a server's timer. The argument is the name of one."""

import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path


class Server:
    def __init__(self, port, *arguments):
        folder = Path(str(port))
        folder.mkdir(exist_ok=True)
        command = ["valkey-server", *arguments, "--port", str(port), "--dir", folder]
        self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
        while True:
            try:
                self.stream = socket.create_connection(("127.0.0.1", port)).makefile("rwb")
                return
            except ConnectionRefusedError:
                time.sleep(0.1)

    def ask(self, request):
        words = request.split()
        frame = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        self.stream.write(frame.encode())
        self.stream.flush()
        return self.read()

    def read(self):
        line = self.stream.readline().decode().strip()
        if line[0] == "*":
            return " ".join(self.read() for _ in range(int(line[1:])))
        if line[0] == "$" and line != "$-1":
            return self.stream.read(int(line[1:]) + 2).decode().strip()
        return line

    def await_reply(self, request, expected):
        while expected not in self.ask(request):
            time.sleep(0.1)

    def expect(self, request, expected):
        reply = self.ask(request)
        assert expected in reply, f"{request} returned {reply}"


def start(port, *arguments):
    return Server(port, "--save", "", "--repl-diskless-sync-delay", "0", *arguments)


def start_sentinel(port):
    Path("sentinel.conf").write_text(
        "sentinel monitor shop 127.0.0.1 7001 1\nsentinel down-after-milliseconds shop 1000\n"
    )
    return Server(port, "sentinel.conf", "--sentinel")


def start_cluster(size, slots):
    """Starts nodes that know each other. The first ones have these ranges of slots."""
    options = ["--cluster-enabled", "yes", "--cluster-node-timeout", "1000"]
    nodes = [start(7001 + index, *options) for index in range(size)]
    for index in range(1, size):
        nodes[0].ask(f"CLUSTER MEET 127.0.0.1 {7001 + index}")
    for node, own in zip(nodes, slots, strict=False):
        node.ask(f"CLUSTER ADDSLOTSRANGE {own}")
    for node in nodes:
        node.await_reply("CLUSTER INFO", "cluster_state:ok")
    return nodes


def promotion():
    primary = start(7001)
    start(7002, "--replicaof", "127.0.0.1", "7001")
    primary.await_reply("INFO replication", "state=online")
    sentinel = start_sentinel(7003)
    sentinel.await_reply("SENTINEL REPLICAS shop", "master-link-status ok")
    sentinel.expect("SENTINEL FAILOVER shop", "OK")

    time.sleep(1.03)
    sentinel.expect("SENTINEL GET-PRIMARY-ADDR-BY-NAME shop", "7002")


def detection():
    primary = start(7001)
    sentinel = start_sentinel(7002)
    time.sleep(0.5)
    primary.process.kill()

    time.sleep(1.54)
    sentinel.expect("SENTINEL PRIMARY shop", "s_down")


def election():
    primary, _, _, replica = start_cluster(4, ["0 99", "100 199", "200 16383"])
    replica.expect("CLUSTER REPLICATE " + primary.ask("CLUSTER MYID"), "OK")
    replica.await_reply("ROLE", "connected")
    primary.ask("SET warm{06S} 1")
    primary.ask("WAIT 1 0")
    primary.process.kill()

    time.sleep(1.5)
    replica.expect("ROLE", "master")


def failing_node():
    first, second = start_cluster(2, ["0 16383"])
    second.process.kill()

    time.sleep(1.28)
    first.expect("CLUSTER NODES", "fail")


os.chdir(tempfile.mkdtemp())
globals()[sys.argv[1]]()
