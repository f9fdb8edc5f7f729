"""Programs that stop trying.

    python3 -S quitter.py rests|stops|abandons|probes
"""

import os
import sys
import time

from wire import Connection, key, parse_address

LOAD_ENDS = time.monotonic() + float(os.environ["REBOUND_SECONDS"])


def rests() -> None:
    """Writes until the load ends or a call fails, rests for 30 s, and writes once more."""
    address = parse_address("{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ))
    connection = Connection(address)
    try:
        while time.monotonic() < LOAD_ENDS:
            connection.call("SET", "k", time.monotonic())
            time.sleep(0.2)
    except OSError:
        connection.socket.close()

    time.sleep(30)
    Connection(address).call("SET", "k", "last")


def stops() -> None:
    """Writes to two shards, and sends nothing more after its first error."""
    nodes = map(parse_address, os.environ["REBOUND_NODES"].split(",")[:2])
    connections = [Connection(node) for node in nodes]
    try:
        while time.monotonic() < LOAD_ENDS:
            for shard, connection in enumerate(connections):
                connection.call("SET", key(shard, "k"), time.monotonic())
            time.sleep(0.5)
    except OSError:
        time.sleep(LOAD_ENDS - time.monotonic())


def dials_once(complains: bool) -> None:
    """Works at the second shard, and dials the first only once, after 1.5 s."""
    first, second, *_ = map(parse_address, os.environ["REBOUND_NODES"].split(","))
    connection = Connection(second)
    is_closed = False
    for number in range(int(2 * float(os.environ["REBOUND_SECONDS"]))):
        connection.call("SET", key(1, "room"), number)
        if number == 3:
            try:
                Connection(first)
            except OSError:
                is_closed = True
        if is_closed and complains:
            print("error: the client is closed", flush=True)
        time.sleep(0.5)


if sys.argv[1] == "rests":
    rests()
elif sys.argv[1] == "stops":
    stops()
else:
    dials_once(complains=sys.argv[1] == "abandons")
