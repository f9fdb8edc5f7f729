"""Sentinel clients that print what they experienced. Arguments: a function and its habits."""

import contextlib
import json
import os
import socket
import sys
import threading
import time
from itertools import pairwise

END = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
SENTINELS = os.environ["REBOUND_SENTINELS"].split(",")
HABITS = sys.argv[2:]
kept = []


def dial(address, timeout=0.5):
    return socket.create_connection(address.split(":"), timeout)


def ask(link, request):
    link.sendall(request.encode() + b"\r\n")
    words = link.recv(9999).decode().split()
    if not words or words[0].startswith("-"):
        raise ConnectionError(words)
    return words


def connect(sentinel=SENTINELS[0], timeout=0.5):
    with dial(sentinel, timeout) as link:
        return dial(":".join(ask(link, "SENTINEL get-master-addr-by-name mymaster")[2::2]))


def give_up(link):
    if "keeps" in HABITS:
        kept.append(link)
    elif link:
        link.close()


def send_all(request, timeout=0.5):
    """Sends numbered requests, each until it is served. Returns the times of the replies."""
    link, served, failures = None, [], 0
    while time.monotonic() < END:
        try:
            link = link or connect(timeout=timeout)
            ask(link, request.format(number=len(served), failures=failures))
            served.append(time.monotonic())
        except OSError:
            give_up(link)
            link, failures = None, failures + 1
        time.sleep(0.2)
    return served


def report(times, **counts):
    gap = max(later - earlier for earlier, later in pairwise([*times, time.monotonic()]))
    print(json.dumps({"gap": gap, **counts}))


def writer():
    if "hung-consumer" in HABITS:
        consumer = connect()
        consumer.sendall(b"BLPOP jobs 0\r\n")
    served = send_all("SET k {number}.{failures}")
    abandoned = [link for link in kept if link]
    if "closes-late" in HABITS:
        for link in abandoned:
            link.close()
        time.sleep(0.1)
    report(served, abandoned=len(abandoned))


def listen(heard):
    while True:
        link = None
        with contextlib.suppress(OSError):
            link = connect()
            words = ask(link, "SUBSCRIBE news")
            while words:
                for word in words:
                    if word.startswith("#"):
                        heard.setdefault(word, time.monotonic())
                try:
                    words = link.recv(99999).decode().split()
                except TimeoutError:
                    if "unsubscribes" in HABITS:
                        link.sendall(b"UNSUBSCRIBE\r\n")
                        time.sleep(999)
                    words = ask(link, "PING") if "pings" in HABITS else ["quiet"]
        if "dies" in HABITS:
            return
        give_up(link)
        time.sleep(1.7)


def subscriber():
    heard = {}
    started = time.monotonic()
    threading.Thread(target=listen, args=[heard], daemon=True).start()
    time.sleep(0.1)
    served = send_all("SET k {number}" if "idle" in HABITS else "PUBLISH news #{number}")
    report([started, *heard.values()], missed=len(served) - len(heard))


def slow_consumer():
    """A consumer that reconnects about a second later than the writer beside it."""
    threading.Thread(target=send_all, args=["SET k {number}"], daemon=True).start()
    served = []
    while time.monotonic() < END:
        with contextlib.suppress(OSError), connect() as link:
            while time.monotonic() < END:
                ask(link, "BLPOP jobs 0.1")
                served.append(time.monotonic())
        time.sleep(max(0, min(5, END - time.monotonic())))
    report(served)


def worker():
    """A worker that records each job. After an error it drops the job, unless it `insists`."""
    link, job, dropped = connect(), None, 0
    ask(link, "RPUSH jobs " + " ".join(map(str, range(500))))
    time.sleep(0.2)
    while time.monotonic() < END:
        try:
            link = link or connect()
            if job is None:
                job = ask(link, "BLPOP jobs 0.1")[-1]
                time.sleep(0.2)
            ask(link, f"SET done:{job} 1")
            job = None
        except OSError:
            link = None
            if job is not None and "insists" not in HABITS:
                job, dropped = None, dropped + 1
            time.sleep(0.2)
    print(json.dumps({"dropped": dropped}))


def first_sentinel():
    """A consumer that knows only the first Sentinel."""
    while time.monotonic() < END:
        with contextlib.suppress(OSError), connect() as link:
            while time.monotonic() < END:
                ask(link, "BLPOP jobs 0.1")
        time.sleep(0.5)


def two_processes():
    """The worker hangs at the primary, and the producer at the first Sentinel."""
    if os.fork():
        threading.Thread(target=send_all, args=["LPUSH log {number}", None], daemon=True).start()
    else:
        link = connect()
        link.sendall(b"BLPOP jobs 0\r\n")
    time.sleep(END - time.monotonic())


globals()[sys.argv[1]]()
