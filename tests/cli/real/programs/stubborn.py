"""Writes to its first address whatever happens, over a new connection each time."""

import contextlib
import os
import socket
import time

address = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
end = time.time() + float(os.environ["REBOUND_SECONDS"])
value = 0
while time.time() < end:
    with contextlib.suppress(OSError), socket.create_connection(address, 0.2) as connection:
        connection.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\n%04d\r\n" % value)
        connection.recv(999)
    value += 1
    time.sleep(0.05)
