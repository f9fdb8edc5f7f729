"""Prints socket options and states that must be the same on Linux and on the simulated kernel."""

import errno
import select
import socket
import struct
from collections.abc import Callable


def show(call: Callable[..., object], *arguments: object) -> None:
    try:
        print(call.__name__, call(*arguments))
    except OSError as error:
        print(call.__name__, errno.errorcode[error.errno or 0])


listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[0])
near = socket.socket()
show(near.shutdown, socket.SHUT_RDWR)
near = socket.create_connection(listener.getsockname())
far, _ = listener.accept()
show(near.connect, listener.getsockname())
show(far.connect, listener.getsockname())

for level, name, value in (
    (socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 30, 500_000)),
    (socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)),
    (socket.SOL_SOCKET, socket.SO_SNDBUF, struct.pack("i", 10_000)),
    (socket.SOL_SOCKET, socket.SO_SNDBUF, struct.pack("i", 1)),
    (socket.SOL_TCP, socket.TCP_USER_TIMEOUT, struct.pack("i", 30_000)),
    (socket.SOL_TCP, socket.TCP_USER_TIMEOUT, struct.pack("i", -1)),
    (socket.SOL_TCP, socket.TCP_SYNCNT, struct.pack("i", 2)),
    (socket.SOL_TCP, socket.TCP_SYNCNT, struct.pack("i", 0)),
    (socket.SOL_IP, socket.IP_TTL, struct.pack("i", 9)),
):
    show(near.setsockopt, level, name, value)
    show(near.getsockopt, level, name, 32)

near.send(b"a")
select.select([far], [], [])
poller = select.poll()
poller.register(far, select.POLLRDNORM | select.POLLWRNORM)
print([events for _, events in poller.poll(0)])
show(far.getsockopt, socket.SOL_TCP, socket.TCP_INFO, 1)
show(far.recv, 1)
# The linger time of zero turns this into a reset.
near.close()
show(far.recv, 1)
show(far.getsockopt, socket.SOL_TCP, socket.TCP_INFO, 1)
show(far.shutdown, socket.SHUT_RDWR)
