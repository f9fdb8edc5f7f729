"""Writes to its first address whatever happens, and prints how often each failure occurred."""

import collections
import os
import socket
import time


def write(value: int) -> str:
    """Sends one SET over a new connection, and returns its outcome."""
    address = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
    try:
        with socket.create_connection(address, 0.2) as connection:
            connection.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\n%04d\r\n" % value)
            return connection.recv(999).decode()[1:].partition(" ")[0].strip()
    except OSError as error:
        return type(error).__name__


def main() -> None:
    end = time.time() + float(os.environ["REBOUND_SECONDS"])
    outcomes: collections.Counter[str] = collections.Counter()
    while time.time() < end:
        outcomes[write(outcomes.total())] += 1
        time.sleep(0.05)
    for outcome, count in outcomes.items():
        print(f"{outcome}={count}")


main()
