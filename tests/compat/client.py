"""A client that follows every redirect, for a release's session and its runs of a program."""

import os
import socket
import time


def connect(address: str) -> socket.SocketIO:
    host, port = address.rsplit(":", 1)
    connection = socket.create_connection((host, int(port))).makefile("rwb", 0)
    for command in (b"CLIENT SETNAME mine\r\n", b"CLIENT CAPA redirect\r\n"):
        connection.write(command)
        connection.readline()
    return connection


connections = {address: connect(address) for address in os.environ["REBOUND_NODES"].split(",")}
node = next(iter(connections))
end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
key = 0
while time.monotonic() < end:
    connections[node].write(b"GET key:%d\r\n" % key)
    reply = connections[node].readline()
    if reply.startswith(b"-REDIRECT"):
        node = reply.split()[1].decode()
    else:
        key += 1
        time.sleep(0.005)
