#!/usr/bin/env python3
"""Says the requests of these dialogues to real servers, and writes their replies between them.

    record.py SERVER...

`a> GET k` is a request on the connection `a`, as one types it. `a< ...` is what arrives there
before the next request; it begins with versions in brackets if servers differ. Connections `r...` go
to a replica, `s...` to a Sentinel, all others to the primary. Ports 7379 to 7381 must be free.
"""

import contextlib
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import time

PORTS = {"r": 7380, "s": 7381}
PRIMARY = 7379
SETTINGS = {"password": "requirepass secret", "cluster": "cluster-enabled yes"}
# The patch release, the connection's id and the modules are a real server's own.
GREETING = re.compile(rb"(.\d+)\r\n\$6\r\nserver\r\n.*\nmode\r\n(.*)\$7\r\nmodules.*", re.DOTALL)


@contextlib.contextmanager
def servers(binary, dialogue):
    setting = SETTINGS.get(dialogue)
    configs = {PRIMARY: setting or "repl-diskless-sync-delay 0"}
    if not setting:
        configs[PORTS["r"]] = f"replicaof 127.0.0.1 {PRIMARY}"
        configs[PORTS["s"]] = f"sentinel monitor mymaster 127.0.0.1 {PRIMARY} 1"
    with contextlib.ExitStack() as stack:
        for port, config in configs.items():
            folder = stack.enter_context(tempfile.TemporaryDirectory())
            pathlib.Path(folder, "conf").write_text(f"bind 127.0.0.1\nport {port}\n{config}\n")
            command = [binary, "conf"] + ["--sentinel"] * (port == PORTS["s"])
            server = subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL)
            stack.callback(stack.enter_context(server).kill)
            time.sleep(0.5)
        if dialogue == "cluster":
            operator = stack.enter_context(socket.create_connection(("127.0.0.1", PRIMARY)))
            operator.sendall(b"CLUSTER ADDSLOTSRANGE 0 16383\r\n")
        time.sleep(2.5)
        yield


def replies(lines):
    """For each line, what each connection receives after it."""
    connections = {}
    for line in lines:
        received = {}
        if request := re.fullmatch(r"(\w+)> (.*)", line):
            name, text = request.groups()
            if name not in connections:
                address = ("127.0.0.1", PORTS.get(name[0], PRIMARY))
                connections[name] = socket.create_connection(address)
            connections[name].sendall(text.replace(r"\r\n", "\r\n").encode() + b"\r\n")
            time.sleep(0.04)
            for name, connection in connections.items():
                with contextlib.suppress(OSError):
                    received[name] = connection.recv(1 << 16, socket.MSG_DONTWAIT)
        yield received


def record(path, binaries):
    lines = [line for line in path.read_text().splitlines() if not re.match(r"\w+< ", line)]
    heard = [{} for _ in lines]
    for binary in binaries:
        version = re.search(r"v=(\S+)", subprocess.check_output([binary, "-v"], text=True))[1]
        with servers(binary, path.stem):
            for after, received in zip(heard, replies(lines)):
                for name, reply in received.items():
                    reply = GREETING.sub(rb"<HELLO \1 \2>", reply)
                    text = reply.decode("latin1").encode("unicode_escape").decode()
                    after.setdefault((name, text.replace(str(PRIMARY), "6379")), []).append(version)
    with path.open("w") as file:
        for line, after in zip(lines, heard):
            print(line, file=file)
            for (name, text), versions in after.items():
                only = "" if len(versions) == len(binaries) else f"[{' '.join(versions)}] "
                if text:
                    print(f"{name}< {only}{text}", file=file)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    for dialogue in sorted(pathlib.Path(__file__).parent.glob("*.txt")):
        record(dialogue, sys.argv[1:])
