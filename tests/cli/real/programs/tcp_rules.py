"""Checks what a client's sockets see during a fault. Every rule also passed on Linux 7.3.

Usage: tcp_rules.py FAULT. The fault starts at 2 s, and each rule has a thread of its own.

- none, and real for the rules that need a real server
- down: the server's host is silent for good
- cut: all packets are dropped until 5 s
- pause: the server is stopped until 12 s
- crash: the server is killed, and restarts at 5 s
"""

import errno
import os
import socket
import struct
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

ADDRESS = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
START = time.monotonic()
LARGE_SET = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10000\r\n" + b"x" * 10_000 + b"\r\n"


def sleep_until(seconds: float) -> None:
    time.sleep(max(0, START + seconds - time.monotonic()))


def dial(linger: int | None = None) -> socket.socket:
    connection = socket.create_connection(ADDRESS)
    connection.send(b"PING\r\n")
    connection.recv(99)
    if linger is not None:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, linger))
    return connection


def ask(command: bytes) -> bytes:
    with dial() as connection:
        connection.send(command + b"\r\n")
        return connection.recv(9_999)


@contextmanager
def takes(seconds: float, error: int | None = 0) -> Iterator[None]:
    """Checks a duration and an error number. That of Python's own timeout is None."""
    start = time.monotonic()
    found: int | None = 0
    try:
        yield
    except OSError as failure:
        found = failure.errno
    elapsed = time.monotonic() - start
    assert found == error and abs(elapsed - seconds) < 0.3, (found, elapsed)


def count_sends_until_blocked(connection: socket.socket) -> int:
    sleep_until(3)
    connection.settimeout(1)
    count = 0
    with suppress(TimeoutError):
        while count < 1_000:
            connection.sendall(LARGE_SET)
            count += 1
    return count


def none_a_reply_follows_a_half_close() -> None:
    connection = dial()
    connection.send(b"PING\r\n")
    connection.shutdown(socket.SHUT_WR)
    assert connection.makefile("rb").read() == b"+PONG\r\n"


def none_a_half_close_ends_a_blocking_pop() -> None:
    connection = dial()
    connection.send(b"BLPOP jobs 0\r\n")
    sleep_until(1)
    connection.shutdown(socket.SHUT_WR)
    sleep_until(2)
    ask(b"LPUSH jobs job")
    assert (connection.recv(99), ask(b"LLEN jobs")) == (b"", b":1\r\n")


def none_a_lingering_close_returns_at_the_acknowledgement() -> None:
    with takes(0):
        dial(linger=5).close()


def none_a_value_may_exceed_all_buffers() -> None:
    value = b"x" * 5_000_000
    with dial() as connection, connection.makefile("rb") as replies:
        connection.sendall(b"*2\r\n$4\r\nECHO\r\n$5000000\r\n" + value + b"\r\n")
        assert (replies.readline(), replies.readline()) == (b"$5000000\r\n", value + b"\r\n")


def real_a_subscriber_that_does_not_read_overflows_its_output_buffer() -> None:
    ask(b"CONFIG SET client-output-buffer-limit 'pubsub 1mb 0 0'")
    subscriber = dial()
    subscriber.send(b"SUBSCRIBE news\r\n")
    subscriber.recv(99)
    receivers = [ask(b"PUBLISH news " + b"x" * 10_000) for _ in range(900)]
    assert (receivers[10], receivers[-1]) == (b":1\r\n", b":0\r\n")


def down_the_user_timeout_ends_retransmission() -> None:
    connection = dial()
    connection.setsockopt(socket.SOL_TCP, socket.TCP_USER_TIMEOUT, 3_000)
    sleep_until(3)
    connection.send(b"PING\r\n")
    with takes(3.4, errno.ETIMEDOUT):
        connection.recv(1)


def down_the_syn_count_ends_an_attempt() -> None:
    sleep_until(3)
    with socket.socket() as connection, takes(7, errno.ETIMEDOUT):
        connection.setsockopt(socket.SOL_TCP, socket.TCP_SYNCNT, 2)
        connection.connect(ADDRESS)


def down_an_attempt_outlasts_the_send_timeout() -> None:
    sleep_until(3)
    with socket.socket() as connection, takes(1, errno.EINPROGRESS):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 1, 0))
        connection.connect(ADDRESS)


def down_the_send_buffer_fills() -> None:
    assert count_sends_until_blocked(dial()) == 5


def down_a_half_close_gets_no_answer() -> None:
    connection = dial()
    sleep_until(3)
    connection.shutdown(socket.SHUT_WR)
    connection.settimeout(5)
    with takes(5, None):
        connection.recv(1)


def cut_only_a_linger_time_of_zero_discards_a_write() -> None:
    with dial() as plain, dial(linger=0) as aborted:
        sleep_until(3)
        plain.send(b"INCRBY sum 1\r\n")
        aborted.send(b"INCRBY sum 2\r\n")
        sleep_until(4)
    sleep_until(9)
    assert ask(b"GET sum") == b"$1\r\n1\r\n"


def cut_a_lingering_close_waits() -> None:
    connection = dial(linger=1)
    sleep_until(3)
    with takes(1):
        connection.close()


def cut_a_blocked_send_resumes_with_the_retransmission() -> None:
    connection = dial()
    sleep_until(3)
    with takes(3.3):
        connection.sendall(LARGE_SET * 20)


def pause_a_half_close_waits_for_the_server() -> None:
    connection = dial()
    sleep_until(3)
    connection.shutdown(socket.SHUT_WR)
    assert connection.recv(1) == b"" and time.monotonic() > START + 11


def pause_the_receive_window_closes_and_reopens() -> None:
    connection = dial()
    assert 10 < count_sends_until_blocked(connection) < 500
    connection.settimeout(10)
    connection.sendall(LARGE_SET)


def crash_a_refused_socket_connects_after_the_restart() -> None:
    sleep_until(3)
    with socket.socket() as connection:
        assert connection.connect_ex(ADDRESS) == errno.ECONNREFUSED
        sleep_until(9)
        assert [connection.connect_ex(ADDRESS) for _ in range(2)] == [0, errno.EISCONN]


rules = [rule for name, rule in globals().items() if name.startswith(f"{sys.argv[1]}_")]
with ThreadPoolExecutor(len(rules)) as pool:
    for outcome in [pool.submit(rule) for rule in rules]:
        outcome.result()
print("all rules hold")
