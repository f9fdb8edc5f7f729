"""The application of all Python examples: it issues commands, and prints what it saw."""

import asyncio
import collections
import contextlib
import itertools
import json
import os
import time

MODE = os.environ["REBOUND_MODE"]
HOST = os.environ["REBOUND_HOST"]
PORT = int(os.environ["REBOUND_PORT"])
SERVICE = os.environ.get("REBOUND_SERVICE")
INTERVAL = 0.01

# Rebound's code for an error whose class or message contains these words. The first match counts.
CODES = {
    "REDIRECT": ["redirect", "moved", "ttl exhausted"],
    "READONLY": ["read only", "now a slave"],
    "CLUSTERDOWN": ["clusterdown"],
    "TIMEOUT": ["timeout"],
    "UNREACHABLE": ["connecting to", "refused", "notfound"],
    "DISCONNECTED": ["connectionerror"],
}


def address(text):
    host, port = text.rsplit(":", 1)
    return host, int(port)


def sentinels():
    return [address(text) for text in os.environ["REBOUND_SENTINELS"].split(",")]


def code_of(error):
    text = f"{type(error).__name__}: {error}"
    matches = (code for code, words in CODES.items() if any(w in text.lower() for w in words))
    return next(matches, text)


def commands(writes=True):
    """Yields SET and GET in turn, or only GET, until the time is up. No two are the same."""
    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    for number in itertools.count():
        if time.monotonic() >= end:
            return
        if writes and number % 2 == 0:
            yield "set", f"key:{number // 2}", "value"
        elif number % 2 == 1:
            yield "get", f"key:{number // 2}"


def pauses():
    """Yields the time until the next command is due. Short delays are made up for."""
    due = time.monotonic()
    while True:
        now = time.monotonic()
        due = (due if now - due < 10 * INTERVAL else now) + INTERVAL
        yield max(0, due - now)


class Tally:
    """An outage lasts from the issue of a command until one of the same kind is served."""

    def __init__(self):
        self.served = 0
        self.errors = collections.Counter()
        self.waiting_since = {}
        self.outage = 0

    @contextlib.contextmanager
    def counting(self, kind):
        since = self.waiting_since.setdefault(kind, time.monotonic())
        try:
            yield
        except Exception as error:
            self.errors[code_of(error)] += 1
        else:
            self.served += 1
            del self.waiting_since[kind]
        self.outage = max(self.outage, time.monotonic() - since)

    def __str__(self):
        outage = round(self.outage * 1000)
        return json.dumps({"served": self.served, "errors": self.errors, "outage_ms": outage})


def run(client, writes=True):
    tally, pause = Tally(), pauses()
    for kind, *arguments in commands(writes):
        with tally.counting(kind):
            getattr(client, kind)(*arguments)
        time.sleep(next(pause))
    print(tally)


async def run_async(client):
    tally, pause = Tally(), pauses()
    for kind, *arguments in commands():
        with tally.counting(kind):
            await getattr(client, kind)(*arguments)
        await asyncio.sleep(next(pause))
    print(tally)
