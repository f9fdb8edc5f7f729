"""Increments a counter at the primary, and fails if it ever goes back.

With arguments, it runs one named client for each in turn.
"""

import os
import random
import socket
import sys
import time

NODES = [address.split(":") for address in os.environ["REBOUND_NODES"].split(",")]


def call(stream, command):
    stream.write(f"{command}\r\n".encode())
    stream.flush()
    return stream.readline().decode().strip()


def increments(name):
    """Yields the result of each attempt, and moves to the next node after a failure."""
    while True:
        for host, port in NODES:
            try:
                with (
                    socket.create_connection((host, int(port)), timeout=0.3) as connection,
                    connection.makefile("rwb") as stream,
                ):
                    call(stream, f"CLIENT SETNAME {name}")
                    while (reply := call(stream, "INCR visits")).startswith(":"):
                        yield int(reply[1:])
            except OSError as error:
                print(type(error).__name__, flush=True)
            yield None


print("<b>token</b> has", len(os.environ.get("TOKEN", "")), "letters", flush=True)
clients = [increments(name) for name in sys.argv[1:] or ["counter"]]
end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
highest = 0
while time.monotonic() < end:
    for value in filter(None, map(next, clients)):
        if value <= highest:
            sys.exit("the counter went back")
        highest = value
    time.sleep(random.uniform(0.04, 0.06))
