"""The program of the referee's trials. Each of its writes has a unique value or key.

    python3 -S referee_client.py STYLE OPERATIONS [OPTION=VALUE…] [NODE…]

README.md lists the styles and operations. `failover=NAME` requests that failover, and `assert=once`
makes the program fail if a counter or a claim shows that a write ran twice. If nodes are named, the
program ends by printing its log and the values that their primaries hold.
"""

import _signal
import _thread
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

STYLE = sys.argv[1]
OPERATIONS = sys.argv[2].split(",")
OPTIONS = dict(word.split("=") for word in sys.argv[3:] if "=" in word)
NODES = [word for word in sys.argv[3:] if "=" not in word]
INTERVAL = 0.4 if MODE == "cluster" else 0.25
MAX_REDIRECTS = 3
MAX_RESENDS = 2
LEASE_MILLISECONDS = 3_600_000
RENEWAL = "return redis.call('PEXPIRE', KEYS[1], ARGV[1])"
# The seconds of load around a requested failover. A freeze or a partition lasts for 12 s, and
# Sentinel then takes as long again to demote the old primary.
LOAD_BEFORE_FAILOVER = 2
LOAD_AFTER_FAILOVER = 30 if MODE == "sentinel" else 20
# Every key is new, so these replies show that an earlier attempt has been executed.
REPLIES_TO_REPETITION = {"incr": ("2", "3"), "set-nx": (None,)}

seeds = os.environ["REBOUND_SENTINELS" if MODE == "sentinel" else "REBOUND_NODES"].split(",")
if MODE == "standalone":
    seeds = ["{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)]
connections: dict[int, Connection] = {}
# Python closes a socket when it drops the last reference.
kept_connections: list[Connection] = []
requests: list[list] = []
deliveries: list[tuple[int, float]] = []
resent: list[int] = []
misled: list[int] = []


def find_primary(candidates: list[str], shard: int) -> tuple[str, int]:
    candidates.append(candidates.pop(0))
    return ask_for_primary(parse_address(candidates[-1]), shard)


def connect(address: tuple[str, int]) -> Connection:
    connection = Connection(address)
    if STYLE == "keeps-sockets":
        kept_connections.append(connection)

    connection.socket.settimeout(None if STYLE == "no-timeout" else 1)
    if MODE == "standalone" and STYLE != "ignores-readonly":
        connection.call("CLIENT", "CAPA", "redirect")
    return connection


def attempt(shard: int, command: Command) -> object:
    """Follows redirects, and returns the reply or the `OSError`."""
    try:
        if shard not in connections:
            connections[shard] = connect(find_primary(seeds, shard))
        connection = connections[shard]

        for _ in range(MAX_REDIRECTS):
            connection.send([command])
            reply = connection.read()
            if not isinstance(reply, ErrorReply):
                return reply

            code, *_, target = reply.split()
            if code == "READONLY" and STYLE == "ignores-readonly":
                return reply
            if code not in ("REDIRECT", "MOVED", "ASK"):
                break

            connection = connect(parse_address(target))
            if code == "ASK":
                connection.call("ASKING")
            else:
                connections[shard] = connection
    except OSError as error:
        # The traceback would keep the socket open.
        reply = error.with_traceback(None)

    connections.pop(shard, None)
    return reply


def build_command(operation: str, shard: int, number: int) -> Command:
    item = key(shard, f"item:{number}")
    return {
        "write": ("RPUSH", key(shard, "journal"), number),
        "read": ("LINDEX", key(shard, "journal"), number),
        "incr": ("INCR", item),
        "set": ("SET", item, 1),
        "set-nx": ("SET", item, 1, "NX"),
        "expire": ("PEXPIRE", key(shard, "lease"), LEASE_MILLISECONDS + number),
        "renew": ("EVAL", RENEWAL, 1, key(shard, "lease"), LEASE_MILLISECONDS, number),
        "publish": ("PUBLISH", "news", number),
    }[operation]


def perform(operation: str, shard: int) -> None:
    number = len(requests)
    command = build_command(operation, shard, number)
    requests.append([number, operation, shard, time.monotonic(), None, False])

    reply = attempt(shard, command)
    while STYLE == "resends" and isinstance(reply, OSError) and resent.count(number) < MAX_RESENDS:
        resent.append(number)
        reply = attempt(shard, command)

    requests[-1][-2:] = time.monotonic(), not isinstance(reply, OSError | ErrorReply)
    if reply in REPLIES_TO_REPETITION.get(operation, ()):
        misled.append(number)


def subscribe() -> None:
    """Messages come several times a second, so a correct subscriber reconnects after a silence."""
    candidates = list(seeds)
    while True:
        try:
            connection = Connection(find_primary(candidates, 0))
            connection.call("SUBSCRIBE", "news")
            connection.socket.settimeout(1 if STYLE == "correct" else None)
            while True:
                *_, number = connection.read()
                deliveries.append((int(number), time.monotonic()))
        except OSError:
            connection = None

        if STYLE == "subscribes-once":
            return
        time.sleep(INTERVAL)


def generate_load(seconds: float) -> None:
    load_ends = time.monotonic() + seconds
    # A channel belongs to no shard.
    shards = [0] if "publish" in OPERATIONS else SHARDS
    while time.monotonic() < load_ends:
        for shard in shards:
            for operation in OPERATIONS:
                perform(operation, shard)
        time.sleep(INTERVAL)


def work() -> None:
    if "expire" in OPERATIONS or "renew" in OPERATIONS:
        for shard in SHARDS:
            attempt(shard, ("SET", key(shard, "lease"), 1))
    if "publish" in OPERATIONS:
        _thread.start_new_thread(subscribe, ())
        time.sleep(INTERVAL)

    if "failover" not in OPTIONS:
        generate_load(float(os.environ["REBOUND_SECONDS"]))
        return

    generate_load(LOAD_BEFORE_FAILOVER)
    control = Connection(parse_address(os.environ["REBOUND_CONTROL"]))
    control.socket.settimeout(None)
    # With a key, `lost-reply` would wait for a request with that very key.
    keys = [] if OPTIONS["failover"] == "lost-reply" else [key(0, "journal")]
    control.call("FAILOVER", OPTIONS["failover"], *keys)
    generate_load(LOAD_AFTER_FAILOVER)

    if "assert" in OPTIONS and misled:
        sys.exit(f"the writes {misled} ran twice")


def read_stored(connection: Connection, shard: int) -> list[int]:
    """Returns the number of each write, once for each effect that it has left in the data."""

    def read(*command: object) -> object:
        if MODE == "cluster":
            connection.call("ASKING")
        try:
            return connection.call(*command)
        except ConnectionError as error:
            # During a migration, each of the two nodes reports its own keys.
            if str(error).startswith("ASK "):
                return None
            raise

    stored = [int(value) for value in read("LRANGE", key(shard, "journal"), 0, -1) or []]
    for number, operation, own_shard, *_ in requests:
        if own_shard == shard and operation in ("incr", "set", "set-nx"):
            stored += [number] * int(read("GET", key(shard, f"item:{number}")) or 0)
    return stored


def read_back(node: str) -> None:
    """The referee notices if no node has answered for a shard."""
    try:
        connection = Connection(parse_address(node if ":" in node else f"{node}:6379"))
        if connection.call("ROLE")[0] != "master":
            return
    except OSError:
        return

    for shard in SHARDS:
        try:
            stored = read_stored(connection, shard)
        except OSError:
            # Another node has this shard.
            continue
        report([("shard", shard), *(("stored", node, number) for number in stored)])


def report(entries: list[tuple]) -> None:
    print("".join(f"TRUTH {entry!r}\n" for entry in entries), end="", flush=True)


def main() -> None:
    if not NODES:
        work()
        return

    # A client without a timeout may still be waiting when the run ends.
    _signal.signal(_signal.SIGTERM, lambda *_: sys.exit())
    try:
        work()
    finally:
        report([("end", time.monotonic())])
        report([("request", *entry) for entry in requests])
        report([("delivery", *entry) for entry in deliveries])
        report([("resent", number) for number in resent])
        report([("misled", number) for number in misled])
        for node in NODES:
            read_back(node)
        report([("clock", time.monotonic())])


if __name__ == "__main__":
    main()
