"""A client of one address whose settings are its arguments, as NAME=VALUE.

library   its LIB-NAME, and `version` its LIB-VER
keepalive it turns on TCP keepalive
read      its read timeout, and `connect` its connect timeout
block     it also pops from `queue`, with this limit
retries   it exits after this many failures in a row
resend    `eof` repeats a write after an orderly close, as Lettuce does
backoff   it waits this long after each failure
also      it sends this request too, on a connection that it never replaces
overlap   it sends without waiting for replies
"""

import contextlib
import itertools
import os
import socket
import sys
import time

OPTIONS = dict(argument.split("=", 1) for argument in sys.argv[1:])
ADDRESS = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
QUEUE = OPTIONS.get("queue", "jobs")


def seconds(name):
    return float(OPTIONS[name]) if name in OPTIONS else None


def call(link, line):
    link.sendall(line.encode() + b"\r\n")
    if "overlap" in OPTIONS:
        return ""
    reply = link.recv(4096).decode().strip()
    if not reply:
        raise EOFError
    if reply.startswith("-"):
        raise ConnectionError(reply)
    return reply


def connect():
    link = socket.create_connection(ADDRESS, seconds("connect"))
    link.settimeout(seconds("read"))
    if "keepalive" in OPTIONS:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 2)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
    call(link, f"CLIENT SETINFO LIB-NAME {OPTIONS.get('library', 'own')}")
    if "version" in OPTIONS:
        call(link, f"CLIENT SETINFO LIB-VER {OPTIONS['version']}")
    return link


def main():
    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    link = None
    kept = connect() if "also" in OPTIONS else None
    failures = 0

    for number in itertools.count():
        if time.monotonic() > end:
            return
        if kept:
            with contextlib.suppress(ConnectionError):
                call(kept, OPTIONS["also"])
        try:
            link = link or connect()
            call(link, f"INCR visits:{number}")
            if "block" in OPTIONS:
                call(link, f"RPUSH {QUEUE} {number}")
                call(link, f"BLPOP {QUEUE} {OPTIONS['block']}")
            failures = 0
        except (OSError, EOFError) as error:
            if link:
                link.close()
            link = None
            if isinstance(error, EOFError) and OPTIONS.get("resend") == "eof":
                print("the counter is", call(connect(), f"INCR visits:{number}"), flush=True)
            failures += 1
            if failures == seconds("retries"):
                sys.exit("gave up")
            time.sleep(seconds("backoff") or 0)
        time.sleep(0.3)


main()
