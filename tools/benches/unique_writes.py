"""A client for programs.py that sends COUNT different writes at an even pace.

python3 unique_writes.py COUNT
"""

import os
import socket
import sys
import time

PIPELINE_LENGTH = 10
# With few keys, the servers' memory does not grow with the number of requests.
KEYS = 1000


def main() -> None:
    count = int(sys.argv[1])
    address = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
    interval = float(os.environ["REBOUND_SECONDS"]) * PIPELINE_LENGTH / count
    with socket.create_connection(address) as connection, connection.makefile("rb") as replies:
        for first in range(0, count, PIPELINE_LENGTH):
            due = time.monotonic() + interval
            values = range(first, first + PIPELINE_LENGTH)
            requests = (b"SET k%d %d\r\n" % (value % KEYS, value) for value in values)
            connection.sendall(b"".join(requests))
            if any(replies.readline() != b"+OK\r\n" for _ in values):
                sys.exit("a write failed")
            time.sleep(max(0.0, due - time.monotonic()))


if __name__ == "__main__":
    main()
