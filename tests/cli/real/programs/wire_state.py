"""Programs whose failures follow from the state of their connections, or from their slot maps.

    python3 -S wire_state.py PROGRAM

Each function in PROGRAMS imitates the conduct of a library or of an application.
"""

import _socket
import os
import sys
import time
from collections.abc import Iterator

from wire import (
    TAGS,
    Address,
    Connection,
    ErrorReply,
    ask_for_primary,
    key,
    parse_address,
)

START = parse_address("{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ))
SEEDS = [parse_address(text) for text in os.environ["REBOUND_NODES"].split(",")]
LOAD_ENDS = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
KEY = key(0, "cart")


def ticks(period: float = 0.2) -> Iterator[int]:
    number = 0
    while time.monotonic() < LOAD_ENDS:
        yield number
        number += 1
        time.sleep(period)


def exchange(connection: Connection, *command: object) -> object:
    """Returns an error reply like any other."""
    connection.send([command])
    return connection.read()


def recovers_late() -> None:
    """Keeps dialling its dead primary for 34 s, which is longer than the load of a first run."""
    connection = Connection(START)
    first_address = parse_address(connection.node)
    failed_at = None
    for number in ticks():
        try:
            is_patient = failed_at and time.monotonic() < failed_at + 34
            connection = connection or Connection(first_address if is_patient else START)
            connection.call("SET", KEY, number)
        except OSError:
            connection = None
            failed_at = failed_at or time.monotonic()


def uses_sessions() -> None:
    """Reads each key for 8 s. After a failure, it takes the next key ahead of its time."""
    connection = None
    session, reads = 0, 0
    for _ in ticks(period=0.5):
        try:
            connection = connection or Connection(START)
            connection.call("GET", f"session:{min(session, 2)}")
            reads += 1
        except OSError:
            connection, reads = None, 16
        if reads == 16:
            session, reads = session + 1, 0


def announces_once() -> None:
    """Sends `CLIENT CAPA redirect` only on its first connection, and renews that after an error."""
    connection = Connection(START)
    connection.socket.settimeout(None)
    connection.call("CLIENT", "CAPA", "redirect")
    for number in ticks():
        if isinstance(exchange(connection, "SET", KEY, number), ErrorReply):
            connection = Connection(START)


def spins_by_the_byte() -> None:
    connection = Connection(START)

    def read_line() -> bytes:
        line = b""
        while not line.endswith(b"\n"):
            line += connection.socket.recv(1)
        return line

    connection.socket.settimeout(None)
    for _ in ticks(0.1):
        connection.send([("INCR", "n")])
        while read_line().startswith(b"-"):
            connection.send([("INCR", "n")])


def reads_without_readonly() -> None:
    """Takes back its `READONLY` when its replica is promoted, and never repeats it."""
    writer = Connection(ask_for_primary(SEEDS[1], 0))
    [replica] = [
        Connection((nodes[1][0], int(nodes[1][1])))
        for first, _, *nodes in writer.call("CLUSTER", "SLOTS")
        if first == "0"
    ]
    replica.call("READONLY")

    is_readonly = True
    for _ in ticks(0.5):
        if is_readonly and replica.call("ROLE")[0] == "master":
            replica.call("READWRITE")
            is_readonly = False
        reply = exchange(replica, "GET", KEY)
        if isinstance(reply, ErrorReply):
            print("error:", reply)


def refreshes_rarely() -> None:
    """Looks up its seeds once, and then dials the addresses of a map that it renews every 15 s.
    A dial in the background is still unanswered when it ends."""
    nodes = [Connection(seed).socket.getpeername() for seed in SEEDS]
    connection = owner = background = None
    refreshed_at = -100.0

    for number in ticks():
        if time.monotonic() > refreshed_at + 15:
            nodes, new_owner = fetch_slots(nodes)
            refreshed_at = time.monotonic()
            if owner and new_owner != owner:
                background = owner
            owner = new_owner
        if background and time.monotonic() > LOAD_ENDS - 3:
            dial = _socket.socket()
            dial.setblocking(False)
            dial.connect_ex(background)
            background = None
        try:
            connection = connection or Connection(owner)
            reply = exchange(connection, "SET", KEY, number)
            if isinstance(reply, ErrorReply):
                connection = None
        except OSError:
            connection = None


def fetch_slots(nodes: list[Address]) -> tuple[list[Address], Address]:
    """Returns all nodes, and the owner of the key."""
    for node in nodes:
        try:
            ranges = Connection(node).call("CLUSTER", "SLOTS")
        except OSError:
            continue
        listed = [(entry[0], int(entry[1])) for _, _, *entries in ranges for entry in entries]
        [owner] = [entries[0] for first, _, *entries in ranges if first == "0"]
        return listed, (owner[0], int(owner[1]))
    sys.exit("no node answers")


def goes_by_shards() -> None:
    """Asks for `CLUSTER SHARDS` after each error, and keeps its node if that lists no owner."""
    owner = ask_for_primary(SEEDS[1], 0)
    connection = None
    for number in ticks(0.5):
        try:
            connection = connection or Connection(owner)
            connection.call("SET", KEY, number)
        except OSError:
            connection = None
            owner = find_in_shards() or owner


def find_in_shards() -> Address | None:
    def fields(items: list) -> dict:
        return dict(zip(items[::2], items[1::2], strict=True))

    for shard in map(fields, Connection(SEEDS[1]).call("CLUSTER", "SHARDS")):
        if shard["slots"] and int(shard["slots"][0]) <= TAGS[0][1] <= int(shard["slots"][1]):
            for node in map(fields, shard["nodes"]):
                if node["role"] == "master" and node["health"] == "online":
                    return node["ip"], int(node["port"])
    return None


PROGRAMS = {
    "recovers-late": recovers_late,
    "uses-sessions": uses_sessions,
    "announces-once": announces_once,
    "spins-by-the-byte": spins_by_the_byte,
    "reads-without-readonly": reads_without_readonly,
    "refreshes-rarely": refreshes_rarely,
    "goes-by-shards": goes_by_shards,
}
PROGRAMS[sys.argv[1]]()
