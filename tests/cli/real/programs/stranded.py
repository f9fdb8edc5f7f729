"""A consumer that never looks for a job whose reply was lost, and a producer on another connection.

The argument is the consumer's command: `BLPOP` or `XREADGROUP`.
"""

import _thread
import os
import sys
import time

import wire

wire.TIMEOUT = 2
ADDRESS = ("localhost", 6379)
IS_STREAM = sys.argv[1] == "XREADGROUP"
accepted, handled = set(), set()


def take(db):
    if IS_STREAM:
        reply = db.call("XREADGROUP", "GROUP", "g", "c", "BLOCK", 1000, "STREAMS", "events", ">")
        return [number for _, (_, number) in reply[0][1]] if reply else []
    reply = db.call("BLPOP", "events", 1)
    return reply[1:] if reply else []


def consume():
    while True:
        try:
            db = wire.Connection(ADDRESS)
            while True:
                handled.update(map(int, take(db)))
        except OSError:
            time.sleep(0.1)


producer = wire.Connection(ADDRESS)
if IS_STREAM:
    producer.call("XGROUP", "CREATE", "events", "g", "$", "MKSTREAM")
_thread.start_new_thread(consume, ())
for number in range(int(float(os.environ["REBOUND_SECONDS"]) * 2)):
    time.sleep(0.5)
    try:
        command = ("XADD", "events", "*", "n") if IS_STREAM else ("RPUSH", "events")
        producer.call(*command, number)
        accepted.add(number)
    except OSError:
        producer = wire.Connection(ADDRESS)
time.sleep(1)
if accepted - handled:
    sys.exit(f"accepted but never handled: {accepted - handled}")
