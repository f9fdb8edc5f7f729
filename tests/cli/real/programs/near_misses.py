"""Programs whose traffic resembles that of another mistake.

    python3 -S near_misses.py PROGRAM
"""

import os
import sys
import time
from collections.abc import Iterator
from contextlib import suppress

from wire import Address, Connection, ErrorReply, ask_for_primary, key, parse_address

START = parse_address("{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ))
SEEDS = [parse_address(text) for text in os.environ["REBOUND_NODES"].split(",")]
LOAD_ENDS = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
KEY = key(0, "cart")


def ticks(period: float = 0.5) -> Iterator[int]:
    number = 0
    while time.monotonic() < LOAD_ENDS:
        yield number
        number += 1
        time.sleep(period)


def exchange(connection: Connection, *command: object) -> object:
    """Returns an error reply like any other."""
    connection.send([command])
    return connection.read()


def leaves_handshake() -> None:
    """After its first failure, begins a handshake, closes that connection and rests."""
    connection = Connection(START)
    with suppress(OSError):
        for number in ticks():
            connection.call("SET", KEY, number)
        return

    connection.socket.close()
    time.sleep(3)
    connection = Connection(START)
    connection.send([("CLIENT", "SETNAME", "app")])
    connection.socket.close()

    time.sleep(14)
    connection = Connection(START)
    for number in ticks():
        connection.call("SET", KEY, number)


def selects_once(*command: object) -> None:
    connection = Connection(START)
    connection.call("SELECT", 1)
    for _ in ticks():
        try:
            connection = connection or Connection(START)
            connection.call(*command)
        except OSError:
            connection = None


def reads_replica(repeats_readonly: bool) -> None:
    """Follows each redirect, and goes back to the replica for its next read."""
    ranges = Connection(SEEDS[0]).call("CLUSTER", "SLOTS")
    [nodes] = [nodes for first, _, *nodes in ranges if first == "0"]
    address: Address = (nodes[1][0], int(nodes[1][1]))
    replica = Connection(address)
    replica.call("READONLY")

    for _ in ticks():
        try:
            if not replica:
                replica = Connection(address)
                if repeats_readonly:
                    replica.call("READONLY")
            reply = exchange(replica, "GET", KEY)
            if isinstance(reply, ErrorReply) and reply.startswith("MOVED"):
                Connection(parse_address(reply.split()[2])).call("GET", KEY)
        except OSError:
            replica = None


def bounces(ends_at_owner: bool) -> None:
    """Sends one write to a wrong node six times."""
    wrong = Connection(ask_for_primary(SEEDS[0], 1))
    for _ in range(6):
        exchange(wrong, "SET", KEY, 1)
    if ends_at_owner:
        Connection(ask_for_primary(SEEDS[0], 0)).call("SET", KEY, 1)
    time.sleep(3)


def loads_late() -> None:
    """Fails ten calls of a script, and loads it for the eleventh."""
    connection = Connection(START)
    digest = connection.call("SCRIPT", "LOAD", "return 1")
    connection.call("SCRIPT", "FLUSH")
    for number in range(11):
        time.sleep(0.1)
        reply = exchange(connection, "EVALSHA", digest, 1, KEY, number)
    assert reply.startswith("NOSCRIPT")
    connection.call("EVAL", "return 1", 1, KEY, number)


def asks_each_time() -> None:
    """Asks a Sentinel for the primary before each write."""
    sentinel = parse_address(os.environ["REBOUND_SENTINELS"].split(",")[0])
    for number in ticks(0.2):
        with suppress(OSError):
            connection = Connection(ask_for_primary(sentinel, 0))
            exchange(connection, "SET", KEY, number)
            connection.socket.close()


PROGRAMS = {
    "asks-each-time": asks_each_time,
    "leaves-handshake": leaves_handshake,
    "pops-elsewhere": lambda: selects_once("BLPOP", "jobs", 0.2),
    "writes-elsewhere": lambda: selects_once("SET", KEY, 1),
    "readonly-once": lambda: reads_replica(repeats_readonly=False),
    "readonly-always": lambda: reads_replica(repeats_readonly=True),
    "bounces-and-gives-up": lambda: bounces(ends_at_owner=False),
    "bounces-and-arrives": lambda: bounces(ends_at_owner=True),
    "loads-late": loads_late,
}
PROGRAMS[sys.argv[1]]()
