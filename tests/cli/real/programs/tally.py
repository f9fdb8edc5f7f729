"""Writes twice a second, and prints its own counts as JSON.

    tally.py follows [FAILOVER...]   reconnects after any error, and asks for these failovers
    tally.py stays                   keeps its connection after an error reply
    tally.py waits                   has no timeout
    tally.py quits                   exits after 10 s without service
"""

import json
import os
import socket
import sys
import time

HABIT, *FAILOVERS = sys.argv[1:]
HOME = "{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)


def connect(address, timeout):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout).makefile("rwb")


def call(link, line):
    link.write(line.encode() + b"\r\n")
    link.flush()
    reply = link.readline().decode().strip()
    if not reply:
        raise ConnectionError("closed")
    return reply


def work(seconds, failover=None):
    link = None
    counts = {"gap": 0, "readonly": 0}
    start = served_at = time.monotonic()

    while time.monotonic() < start + seconds:
        if failover and link:
            control = connect(os.environ["REBOUND_CONTROL"], None)
            assert call(control, f"FAILOVER {failover}") == "+OK"
            start = served_at = time.monotonic()
            failover = None

        try:
            link = link or connect(HOME, None if HABIT == "waits" else 0.4)
            reply = call(link, f"SET beat {time.monotonic()}")
        except OSError:
            link = None
            reply = ""

        counts["gap"] = max(counts["gap"], time.monotonic() - served_at)
        counts["readonly"] += reply.startswith("-READONLY")
        if reply == "+OK":
            served_at = time.monotonic()
        elif HABIT != "stays":
            link = None

        if HABIT == "quits" and counts["gap"] > 10:
            sys.exit("out of retries")
        time.sleep(0.5)

    print(json.dumps(counts))


for name in FAILOVERS:
    work(35, name)
if not FAILOVERS:
    work(float(os.environ["REBOUND_SECONDS"]))
