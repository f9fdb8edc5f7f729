"""Two programs that talk to each other. Usage: peers.py web, or peers.py app.

The program web is paused from 1 s to 2 s, and its host is down from 3 s to 4 s.
"""

import errno
import socket
import sys
import time

PAYLOAD = bytes(range(256)) * 4_096


def serve() -> None:
    with socket.create_server(("", 80)) as public, socket.create_server(("127.0.0.1", 81)):
        while True:
            connection, (peer, _) = public.accept()
            assert peer == socket.gethostbyname("app")
            with connection, connection.makefile("rb") as request:
                connection.sendall(request.read()[::-1])
                connection.shutdown(socket.SHUT_WR)


def exchange() -> float:
    """Returns the time that it took to send the request."""
    start = time.monotonic()
    with socket.create_connection(("web", 80)) as connection:
        connection.sendall(PAYLOAD)
        elapsed = time.monotonic() - start
        connection.shutdown(socket.SHUT_WR)
        assert connection.makefile("rb").read() == PAYLOAD[::-1]
    return elapsed


def call() -> None:
    time.sleep(0.4)
    assert exchange() < 0.1
    for port in (81, 82):
        assert socket.socket().connect_ex(("web", port)) == errno.ECONNREFUSED
    time.sleep(1)
    assert 0.3 < exchange() < 0.7
    forgotten = socket.create_connection(("web", 80))
    time.sleep(1.5)
    # The first SYN is lost.
    assert 1 < exchange() < 1.1
    forgotten.send(b"x")
    time.sleep(0.1)
    assert forgotten.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ECONNRESET
    print("all exchanges succeeded")


{"web": serve, "app": call}[sys.argv[1]]()
