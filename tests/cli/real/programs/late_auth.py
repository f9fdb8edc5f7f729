"""Authenticates only after NOAUTH, and exits when its connection breaks."""

import os
import socket
import time

with socket.create_connection((os.environ["REBOUND_HOST"], 6379)) as link:
    while True:
        link.sendall(b"SET a 1\r\n")
        reply = link.recv(99)
        if reply.startswith(b"-NOAUTH"):
            link.sendall(f"AUTH {os.environ['REBOUND_PASSWORD']}\r\n".encode())
            link.recv(99)
        else:
            assert reply
            time.sleep(0.5)
