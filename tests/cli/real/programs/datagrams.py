"""Receives a datagram with the calls of Netty's epoll transport, and prints their results."""

import ctypes
import select
import socket

IP_RECVORIGDSTADDR = 20

udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind(("127.0.0.1", 0))
print(udp.getsockopt(socket.IPPROTO_IP, IP_RECVORIGDSTADDR))

udp.sendto(b"answer", udp.getsockname())
select.select([udp], [], [])

libc = ctypes.CDLL(None, use_errno=True)
buffer = ctypes.create_string_buffer(16)
iovec = (ctypes.c_size_t * 2)(ctypes.addressof(buffer), len(buffer))
mmsghdr = (ctypes.c_size_t * 8)(0, 0, ctypes.addressof(iovec), 1)
for _ in range(2):
    count = libc.recvmmsg(udp.fileno(), mmsghdr, 1, socket.MSG_DONTWAIT, None)
    print(count, mmsghdr[7], buffer.value, ctypes.get_errno())
