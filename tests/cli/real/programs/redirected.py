"""Follows `MOVED` but not `ASK`, and asks the other primaries in turn while its node is down."""

import itertools
import os
import socket
import sys
import time

nodes = os.environ["REBOUND_NODES"].split(",")
others = itertools.cycle(nodes[1:3])
target = nodes[0]
asks = finished = 0
for _ in range(int(sys.argv[2])):
    request = f"SET {sys.argv[1]}{finished} v\r\n"
    host, port = target.split(":")
    try:
        with socket.create_connection((host, int(port))) as connection:
            connection.sendall(request.encode())
            reply = connection.recv(200).decode()
    except OSError:
        target = next(others)
    else:
        if reply.startswith("-MOVED"):
            target = reply.split()[2]
        finished += reply.startswith(("+OK", "-ASK"))
        asks += reply.startswith("-ASK")
    time.sleep(0.1)
print(f"asks={asks}")
