"""Follows the steps of a runbook while it writes, and prints its own count of the harm.

Usage: follow_runbook.py STEPS.json [proxy]. The servers are those of the REBOUND_* variables.
"""

import itertools
import json
import os
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

# In a cluster, the first shard has this key.
KEY = "{bar}log"
WARM_UP_SECONDS = 3


class RefusalError(Exception):
    """An error reply."""


def addresses(variable):
    """Parses a list of addresses."""
    pairs = (entry.split(":") for entry in os.environ.get(variable, "").split(",") if entry)
    return [(host, int(port)) for host, port in pairs]


NODES = addresses("REBOUND_NODES")
SENTINELS = addresses("REBOUND_SENTINELS")
SERVICE = os.environ.get("REBOUND_SERVICE")
PASSWORD = os.environ.get("REBOUND_PASSWORD", "")


def read_reply(stream):
    """Returns a string, a list or None."""
    line = stream.readline().decode().rstrip()
    if not line:
        raise ConnectionResetError
    if line[0] == "-":
        raise RefusalError(line)
    if line[1:] == "-1":
        return None
    if line[0] == "*":
        return [read_reply(stream) for _ in range(int(line[1:]))]
    if line[0] == "$":
        return stream.read(int(line[1:]) + 2).decode().rstrip()
    return line[1:]


def send(stream, command):
    """Returns the reply to a command."""
    stream.write(f"{command}\r\n".encode())
    stream.flush()
    return read_reply(stream)


def connect(address):
    """Returns a stream that has logged in."""
    with socket.create_connection(address, timeout=1) as connection:
        stream = connection.makefile("rwb")
    if PASSWORD and address not in SENTINELS:
        send(stream, f"AUTH {PASSWORD}")
    return stream


def ask(address, command):
    """Sends a command on a connection of its own."""
    with connect(address) as stream:
        return send(stream, command)


def replication(node, field):
    """Returns a field of INFO."""
    return ask(node, "INFO replication").split(f"\n{field}:")[1].split()[0]


def wait_until(condition):
    """Polls for up to 30 s."""
    for _ in range(150):
        with suppress(OSError, RefusalError):
            if condition():
                return
        time.sleep(0.2)
    raise TimeoutError


def named_primary(sentinels):
    """Returns the first answer of these Sentinels, if any."""
    for sentinel in sentinels:
        with suppress(OSError):
            if reply := ask(sentinel, f"SENTINEL GET-MASTER-ADDR-BY-NAME {SERVICE}"):
                return reply[0], int(reply[1])
    return None


class Writer(threading.Thread):
    """Appends ten numbers a second to a list."""

    def __init__(self, proxy):
        """Behind a proxy, it keeps a connection that answers with errors, as most libraries do."""
        super().__init__(daemon=True)
        self.proxy = proxy
        self.numbers = itertools.count()
        self.acknowledged = {}

    def run(self):
        """Looks for the primary again after each failure."""
        for node in itertools.cycle(NODES):
            address = self.proxy or named_primary(SENTINELS) or node
            with suppress(OSError, RefusalError), connect(address) as stream:
                self.write(stream)
            time.sleep(0.2)

    def write(self, stream):
        """Writes until the connection fails."""
        for number in self.numbers:
            try:
                send(stream, f"RPUSH {KEY} {number}")
                self.acknowledged[str(number)] = time.monotonic()
            except RefusalError:
                if not self.proxy:
                    raise
            time.sleep(0.1)

    def harm(self):
        """Returns the lost writes, which are None without a primary, and the longest gap."""
        written = dict(self.acknowledged)
        times = [*written.values(), time.monotonic()]
        outage = max(later - earlier for earlier, later in itertools.pairwise(times))

        lost = None
        primary = named_primary(SENTINELS)
        for node in [primary] if primary else NODES:
            with suppress(OSError, RefusalError):
                lost = len(written.keys() - ask(node, f"LRANGE {KEY} 0 -1"))
                break
        return {"written": len(written), "loss": lost, "outage": round(outage * 1000)}


def fill_in(text):
    """Replaces the placeholders of a step."""
    primary = NODES[0]
    values = {
        "<primary-ip>": lambda: primary[0],
        "<primary-port>": lambda: primary[1],
        "<primary-id>": lambda: ask(primary, "CLUSTER MYID"),
        "<new-primary-ip>": lambda: named_primary(SENTINELS)[0],
        "<new-primary-port>": lambda: named_primary(SENTINELS)[1],
        "<password>": lambda: PASSWORD,
    }
    for placeholder, value in values.items():
        if placeholder in text:
            text = text.replace(placeholder, str(value()))
    return text


def perform(action, process):
    """Does what an action tells an operator to do."""
    match action:
        case {"action": "run", "command": command}:
            ask(process, fill_in(command))
        case {"action": "await", "command": command, "shows": texts}:
            wait_until(lambda: all(fill_in(text) in ask(process, command) for text in texts))
        case {"action": "await-catch-up"}:
            offset = replication(NODES[0], "master_repl_offset")
            wait_until(lambda: replication(process, "master_repl_offset") == offset)
        case {"action": "await-new-primary", "command": command}:
            wait_until(lambda: ask(process, command) != [str(part) for part in NODES[0]])
        case {"action": "sleep", "seconds": seconds}:
            time.sleep(seconds)
        case {"action": "restart"}:
            # The caller starts a process that has shut down.
            with suppress(OSError):
                ask(process, "SHUTDOWN")
            wait_until(lambda: ask(process, "PING"))
        case _:
            raise ValueError(action)


def follow(steps):
    """Performs all steps except the edits of files and manifests."""
    replicas = [node for node in NODES if replication(node, "role") == "slave"]
    targets = {
        "each-node": replicas + [node for node in NODES if node not in replicas],
        "each-replica": replicas,
        "one-replica": replicas[:1],
        "old-primary": NODES[:1],
        "new-node": NODES[-1:],
        "each-sentinel": SENTINELS,
        "one-sentinel": SENTINELS[:1],
        "new-sentinel": [sentinel for sentinel in SENTINELS if not named_primary([sentinel])],
        "configuration": [],
    }
    for step in steps:
        for process, action in itertools.product(targets[step["on"]], step["actions"]):
            perform(action, process)


def main():
    """Prints the harm after the steps, and again at the end."""
    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    proxy = None
    if "proxy" in sys.argv[2:]:
        proxy = os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"])
    writer = Writer(proxy)
    writer.start()

    time.sleep(WARM_UP_SECONDS)
    follow(json.loads(Path(sys.argv[1]).read_text()))
    print(json.dumps(writer.harm()), flush=True)

    time.sleep(end - time.monotonic())
    print(json.dumps(writer.harm()), flush=True)


main()
