"""The program of the referee's trials, which appends unique values to one list per shard.

    python3 -S referee_client.py STYLE KINDS [NODE…]

STYLE is `correct`, `no-timeout` or `ignores-readonly`. KINDS is `write` or `write,read`. If nodes
are named, the program ends by printing its log and the values that their primaries hold.
"""

import _signal
import os
import sys
import time

from wire import (
    MODE,
    SHARDS,
    Command,
    Connection,
    ErrorReply,
    ask_for_primary,
    key,
    parse_address,
)

STYLE, KINDS, *NODES = sys.argv[1:]
INTERVAL = 0.4 if MODE == "cluster" else 0.25
MAX_REDIRECTS = 3

seeds = os.environ["REBOUND_SENTINELS" if MODE == "sentinel" else "REBOUND_NODES"].split(",")
if MODE == "standalone":
    seeds = ["{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)]
connections: dict[int, Connection] = {}
log: list[list] = []


def connect(address: tuple[str, int]) -> Connection:
    connection = Connection(address)
    connection.socket.settimeout(None if STYLE == "no-timeout" else 1)
    if MODE == "standalone" and STYLE != "ignores-readonly":
        connection.call("CLIENT", "CAPA", "redirect")
    return connection


def execute(shard: int, command: Command) -> bool:
    """Returns whether the command was served. Only a redirected command is sent again."""
    try:
        if shard not in connections:
            seeds.append(seeds.pop(0))
            connections[shard] = connect(ask_for_primary(parse_address(seeds[-1]), shard))
        connection = connections[shard]
        for _ in range(MAX_REDIRECTS):
            connection.send([command])
            reply = connection.read()
            if not isinstance(reply, ErrorReply):
                return True
            code, *_, target = reply.split()
            if code == "READONLY" and STYLE == "ignores-readonly":
                return False
            if code not in ("REDIRECT", "MOVED", "ASK"):
                break
            connection = connect(parse_address(target))
            if code == "ASK":
                connection.call("ASKING")
            else:
                connections[shard] = connection
    except OSError:
        pass
    connections.pop(shard, None)
    return False


def generate_load() -> None:
    load_ends = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    while time.monotonic() < load_ends:
        for shard in SHARDS:
            for kind in KINDS.split(","):
                number, name = len(log), "RPUSH" if kind == "write" else "LINDEX"
                log.append([number, kind, shard, time.monotonic(), None, False])
                served = execute(shard, (name, key(shard, "journal"), number))
                log[-1][-2:] = time.monotonic(), served
        time.sleep(INTERVAL)


def read_back(node: str) -> None:
    try:
        connection = Connection(parse_address(node if ":" in node else f"{node}:6379"))
        if connection.call("ROLE")[0] != "master":
            return
        for shard in SHARDS:
            if MODE == "cluster":
                connection.call("ASKING")
            connection.send([("LRANGE", key(shard, "journal"), 0, -1)])
            values = connection.read()
            if not isinstance(values, ErrorReply):
                report([("shard", shard), *(("stored", int(value)) for value in values)])
    except OSError:
        # The referee notices if no node has answered for a shard.
        pass


def report(entries: list[tuple]) -> None:
    print("".join(f"TRUTH {entry!r}\n" for entry in entries), end="", flush=True)


def main() -> None:
    if not NODES:
        generate_load()
        return
    # A client without a timeout may still be waiting when the run ends.
    _signal.signal(_signal.SIGTERM, lambda *_: sys.exit())
    try:
        generate_load()
    finally:
        report([("request", *entry) for entry in log])
        for node in NODES:
            read_back(node)
        report([("clock", time.monotonic())])


if __name__ == "__main__":
    main()
