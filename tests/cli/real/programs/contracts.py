"""A program with one habit that a contract of `rebound test` must judge."""

import os
import socket
import sys
import time

HABIT = sys.argv[1]
END = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
address = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
link = None
has_failed = False


def call(text):
    global link, has_failed
    try:
        if link is None or (HABIT == "redials" and has_failed):
            timeout = None if HABIT == "hangs" else 3
            link = socket.create_connection(address, timeout).makefile("rwb")
        link.write(f"{text}\r\n".encode())
        link.flush()
        reply = link.readline().decode()
        if reply[:1] in ("", "-") and not reply.startswith("-MOVED"):
            raise ConnectionError(reply)
        if reply[0] == "$" and reply[1] != "-":
            link.readline()
        return reply.strip()
    except OSError:
        link, has_failed = None, True
        raise


def insist(text):
    while True:
        try:
            return call(text)
        except OSError:
            time.sleep(30 if HABIT == "rests" else 0.2)


def request(command):
    host, port = os.environ["REBOUND_CONTROL"].split(":")
    control = socket.create_connection((host, int(port))).makefile("rwb")
    control.write(f"{command}\r\n".encode())
    control.flush()
    control.readline()


def attempt(text):
    try:
        call(text)
    except OSError:
        pass


def work(number):
    if HABIT == "pushes":
        insist(f"RPUSH stats:v2:views {number}")
        insist(f"RPUSH orders {number}")
    elif HABIT == "fills":
        insist(f"SET price:{number} 100 NX")
        insist("GET stock")
    elif HABIT == "caches":
        for copy in range(12):
            insist(f"SET cache:{number}:{copy} 1")
        insist(f"SET order:{number} 1")
    elif HABIT == "loops":
        for _ in range(3):
            attempt(f"SET {{a}}far {number}")
        insist(f"SET {{b}}near {number}")
    else:
        insist(f"SET order:{number} 1")
        insist(f"SET last-order {number}")


if HABIT == "fails-open":
    call("SET price 1")
    request("FAILOVER frozen-primary")
    attempt("GET price")
elif HABIT == "counts-twice":
    if "REBOUND_CONTROL" in os.environ:
        request("FAILOVER lost-reply DURING INCR*")
    attempt("INCR rate:u1")
    attempt("INCR rate:u1")
elif HABIT == "mistypes":
    request("FAILOVER lost-reply DURING 'INCR stock:*'")
    call("INCRBY stock:tea 1")
else:
    turn = 0
    while time.monotonic() < END:
        turn += 1
        work(turn)
        time.sleep(0.5)
