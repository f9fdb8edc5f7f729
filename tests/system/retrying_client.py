"""A client of `dns` mode whose reaction to a refusal is given by its arguments, for busy_loops.py.

It counts the refusals that one thread gets in a row without a pause, and prints them as
`STREAK {"count": …, "seconds": …, "command": …, "error": …}` after each 500.
"""

import argparse
import itertools
import json
import os
import socket
import threading
import time
from typing import BinaryIO

parser = argparse.ArgumentParser()
parser.add_argument("--command", required=True, help="a write, to which a unique value is added")
parser.add_argument("--threads", type=int, default=1)
parser.add_argument("--think", type=float, default=0.2, help="the seconds between two calls")
parser.add_argument("--backoff", type=float, default=0, help="the seconds before a retry")
parser.add_argument("--burst", type=int, default=1, help="the attempts before each back-off")
parser.add_argument("--keeps-address", action="store_true", help="never looks the name up again")
parser.add_argument("--keeps-connection", action="store_true", help="even after an error reply")
parser.add_argument("--reconnects-after", type=int, help="this many errors on one connection")
options = parser.parse_args()

END = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
HOST = os.environ["REBOUND_HOST"]
ADDRESS = (socket.gethostbyname(HOST) if options.keeps_address else HOST, int(os.environ["REBOUND_PORT"]))
values = itertools.count()


class Worker:
    def __init__(self) -> None:
        self.link: socket.socket | None = None
        self.replies: BinaryIO | None = None

    def attempt(self) -> str | None:
        """Returns the code of the error, if there is one."""
        try:
            if self.link is None or self.replies is None:
                self.link = socket.create_connection(ADDRESS, 1)
                self.replies = self.link.makefile("rb")
            self.link.sendall(f"{options.command} {next(values)}\r\n".encode())
            reply = self.replies.readline().decode()
        except OSError as error:
            self.link = None
            return "refused" if isinstance(error, ConnectionRefusedError) else "lost"

        if reply and reply[0] != "-":
            return None
        if not reply or not options.keeps_connection:
            self.link = None
        return reply[1:].split()[0] if reply else "lost"

    def call(self) -> None:
        streak, since = 0, time.monotonic()
        while time.monotonic() < END and (error := self.attempt()):
            if streak == 0:
                since = time.monotonic()
            streak += 1

            if streak % 500 == 0:
                seconds = time.monotonic() - since
                command = options.command.split()[0]
                counts = {"count": streak, "seconds": seconds, "command": command, "error": error}
                os.write(1, f"STREAK {json.dumps(counts)}\n".encode())
            if streak == options.reconnects_after:
                self.link = None
            if options.backoff and streak % options.burst == 0:
                time.sleep(options.backoff)
                streak = 0

    def work(self, delay: float) -> None:
        time.sleep(delay)
        while time.monotonic() < END:
            self.call()
            if options.think:
                time.sleep(options.think)


for index in range(options.threads):
    threading.Thread(target=Worker().work, args=(index * options.think / options.threads,)).start()
