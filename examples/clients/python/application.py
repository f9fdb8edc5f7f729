"""The application of all Python examples: it issues commands, reports them and checks the replies."""

import asyncio
import contextlib
import itertools
import json
import os
import sys
import time
from collections.abc import Iterator

MODE = os.environ["REBOUND_MODE"]
HOST = os.environ["REBOUND_HOST"]
PORT = int(os.environ["REBOUND_PORT"])
SERVICE = os.environ.get("REBOUND_SERVICE")
INTERVAL = 0.01
CALLS = os.open(os.environ.get("REBOUND_CALLS", os.devnull), os.O_WRONLY | os.O_CREAT | os.O_APPEND)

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
            yield "set", f"key:{number // 2}", f"key:{number // 2}"
        elif number % 2 == 1:
            yield "get", f"key:{number // 2}"


def pauses():
    """Yields the time until the next command is due. Short delays are made up for."""
    due = time.monotonic()
    while True:
        now = time.monotonic()
        due = (due if now - due < 10 * INTERVAL else now) + INTERVAL
        yield max(0, due - now)


def note(**line: object) -> None:
    # Only one call is open at a time, so all can have the same ID.
    os.write(CALLS, json.dumps({"call": 1, **line}).encode() + b"\n")


@contextlib.contextmanager
def reported(kind: str, key: str) -> Iterator[None]:
    note(kind="write" if kind == "set" else "read", key=key)
    try:
        yield
    except Exception as error:
        note(error=code_of(error))
    else:
        note(ok=True)


def check(kind: str, key: str, reply: object) -> None:
    """Exits if a reply is another command's. Rebound judges whether a key may be missing."""
    if reply not in ((True, "OK") if kind == "set" else (key.encode(), None)):
        sys.exit(f"{kind} {key} returned {reply!r}")


def run(client, writes=True):
    pause = pauses()
    for kind, *arguments in commands(writes):
        with reported(kind, arguments[0]):
            check(kind, arguments[0], getattr(client, kind)(*arguments))
        time.sleep(next(pause))


async def run_async(client):
    pause = pauses()
    for kind, *arguments in commands():
        with reported(kind, arguments[0]):
            check(kind, arguments[0], await getattr(client, kind)(*arguments))
        await asyncio.sleep(next(pause))
