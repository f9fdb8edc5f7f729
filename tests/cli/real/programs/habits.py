"""Pairs of clients that differ in one habit. The arguments name a function, and its arguments.

Each client prints its own counts, with which the tests compare Rebound's result.
"""

import contextlib
import io
import itertools
import os
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

END = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
HOST = f"{os.environ['REBOUND_HOST']}:{os.environ['REBOUND_PORT']}"
NODES = os.environ["REBOUND_NODES"].split(",")

# A hash tag for each shard of the built-in cluster, with its slot.
SLOTS = {"b": 3300, "c": 7365, "a": 15495}


class Link:
    """A connection that is opened when it is needed, and closed after a network error."""

    def __init__(self, address: str, timeout: float | None = 1) -> None:
        self.address = address
        self.timeout = timeout
        self.stream: Any = None
        self.replies: Any = None

    def call(self, request: str) -> Any:
        """Returns the reply, or "-NETWORK"."""
        try:
            if self.stream is None:
                host, port = self.address.rsplit(":", 1)
                with socket.create_connection((host, int(port)), self.timeout) as connection:
                    self.stream = connection.makefile("rwb", buffering=0)
                # An unbuffered `readline` takes one system call for each byte.
                self.replies = io.BufferedReader(self.stream)
            self.stream.write(f"{request}\r\n".encode())
            return self.read()
        except OSError:
            self.close()
            return "-NETWORK"

    def read(self) -> Any:
        line = self.replies.readline().decode().strip()
        if not line:
            raise ConnectionResetError
        if line in ("*-1", "$-1"):
            return None
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "$":
            return self.replies.readline().decode().strip()
        return int(line[1:]) if line[0] == ":" else line

    def close(self) -> None:
        if self.stream is not None:
            self.stream.close()
        self.stream = None


class Cluster:
    """A client that fetches the slot map again after each error."""

    def __init__(self) -> None:
        self.links = {node: Link(node) for node in NODES}
        self.owners = dict(zip(SLOTS, NODES, strict=False))

    def call(self, tag: str, request: str) -> str:
        reply = str(self.links[self.owners[tag]].call(request))
        if reply.startswith("-"):
            self.refresh()
        return reply

    def refresh(self) -> None:
        time.sleep(0.02)
        for first, last, (host, port, *_), *_ in self.links[NODES[1]].call("CLUSTER SLOTS"):
            for tag, slot in SLOTS.items():
                if first <= slot <= last:
                    self.owners[tag] = f"{host}:{port}"


def turns(period: float) -> Iterator[int]:
    for number in itertools.takewhile(lambda _: time.monotonic() < END, itertools.count()):
        yield number
        time.sleep(period)


def in_background(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


def control(request: str) -> None:
    assert Link(os.environ["REBOUND_CONTROL"], None).call(request) == "+OK"


def moved(habit: str, failover: str = "") -> None:
    """Refreshes its slot map after MOVED, and then `resends` the request or `drops` it."""
    cluster = Cluster()
    dropped = 0
    for number in itertools.islice(turns(0.2), 40 if failover else None):
        if failover and number == 5:
            control(f"FAILOVER {failover} {{b}}")

        request = f"SET {{b}}{number} v"
        reply = cluster.call("b", request)
        if reply.startswith("-MOVED") and habit == "resends":
            reply = cluster.call("b", request)
        dropped += reply.startswith("-MOVED")
    print(f"dropped={dropped}")


def asks_neighbour(habit: str) -> None:
    """Has no slot map. If the target of MOVED is down, it `gives_up` or `asks_again`."""
    links = {node: Link(node) for node in NODES}
    repeats = 0
    for number in turns(0.2):
        request = f"SET {{b}}{number} v"
        while (reply := links[NODES[1]].call(request)).startswith("-MOVED"):
            if links[reply.split()[2]].call(request) == "+OK" or habit == "gives_up":
                break
            repeats += 1
            time.sleep(0.2)
    print(f"repeats={repeats}")


def redials(pause: str) -> None:
    link = Link(HOST)
    for number in turns(0.2):
        while link.call(f"SET k {number}") != "+OK":
            time.sleep(float(pause))


def two_workers(timeout: str) -> None:
    """One worker has a timeout, and the other has this one."""

    def keep_alive() -> None:
        link = Link(HOST)
        for number in turns(0.5):
            link.call(f"SET alive {number}")

    in_background(keep_alive)
    link = Link(HOST, float(timeout) or None)
    replies = (link.call(f"SETEX k 99 {number}") for number in turns(0.5))
    served = [time.monotonic() for reply in replies if reply == "+OK"]
    print(f"gap={max(b - a for a, b in itertools.pairwise(served)):.0f}")


def dies() -> None:
    """One of two workers ends at its first error."""

    def work(key: str, survives_errors: bool) -> None:
        for number in turns(0.5):
            with contextlib.closing(Link(HOST)) as link:
                if link.call(f"SET {key} {number}") != "+OK" and not survives_errors:
                    return

    in_background(lambda: work("jobs", survives_errors=False))
    work("beat", survives_errors=True)


def sleeps(occasion: str, pool: str) -> None:
    """Sleeps for 15 s after its first `error`, or after its first `batch` in any case."""

    def ping() -> None:
        link = Link(HOST)
        for _ in turns(0.5):
            link.call("PING")

    if pool == "pool":
        in_background(ping)

    link = Link(HOST)
    has_slept = False
    for number in turns(0.2):
        has_failed = link.call(f"SET k {number}") != "+OK"
        is_due = has_failed if occasion == "error" else number == 8
        if is_due and not has_slept:
            has_slept = True
            time.sleep(15)


def other_shards(habit: str) -> None:
    """Avoids the last shard for 7 s: because of its `keys`, or because it `skips` those calls."""
    cluster = Cluster()
    shuffled = itertools.cycle("acbaacaca" + "cb" * 7)
    skips_until = 0.0
    for number in turns(0.5):
        tag = next(shuffled) if habit == "keys" else "acb"[number % 3]
        if tag == "a" and time.monotonic() < skips_until:
            continue
        if tag == "a":
            cluster.refresh()

        has_failed = cluster.call(tag, f"SET {{{tag}}}k {number}") != "+OK"
        if has_failed and habit == "skips":
            skips_until = time.monotonic() + 9


def probes() -> None:
    """Asks whether its server is a cluster, and then keeps its connection."""
    link = Link(HOST)
    link.call("CLUSTER SLOTS")
    for number in turns(0.5):
        link.call(f"SET k {number}")


def first_error(failover: str, pause: str) -> None:
    """A test that fails at its first error."""
    link = Link(HOST)
    control("TEST first")
    link.call("SET k 1")
    control(f"FAILOVER {failover}")
    control("WAIT-RECOVERED")
    time.sleep(float(pause))
    if (reply := link.call("SET k 2")) != "+OK":
        control(f"FAILED {reply.split()[0]}")


def expects_error() -> None:
    """A test that provokes an error, and writes again much later."""
    link = Link(HOST)
    link.call("SET k 1")
    control("FAILOVER crash")
    time.sleep(0.1)
    assert link.call("SET k 2") == "-NETWORK"
    control("WAIT-RECOVERED")
    time.sleep(15)
    assert link.call("SET k 3") == "+OK"


def queue(design: str) -> None:
    """Every element of `wake` is the same. The design says whether it is a job."""
    done = 0

    def work() -> None:
        nonlocal done
        link = Link(HOST, None)
        while True:
            popped = link.call("BZPOPMIN wake 1" if design == "marker" else "BLPOP wake 1")
            is_woken = isinstance(popped, list)
            if design in ("marker", "drains"):
                while link.call("LMOVE jobs done LEFT RIGHT") not in (None, "-NETWORK"):
                    done += 1
            elif is_woken:
                link.call("LMOVE jobs done LEFT RIGHT" if design == "counts" else "INCR done")
                done += 1

    in_background(work)
    added = 0
    for number in range(12):
        with contextlib.closing(Link(HOST)) as link:
            added += isinstance(link.call(f"RPUSH jobs {number}"), int)
            link.call("ZADD wake 0 0" if design == "marker" else "RPUSH wake 0")
        time.sleep(0.25)
    time.sleep(1.5)
    print(f"missing={added - done}")


globals()[sys.argv[1]](*sys.argv[2:])
