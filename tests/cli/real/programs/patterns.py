"""Repeats one pattern of requests, and reconnects after any error other than READONLY."""

import itertools
import os
import socket
import sys
import time

PATTERNS = {
    "plain": ["RPUSH list {}"],
    "pops": ["LPOP jobs"],
    "watches": ["WATCH balance", "MULTI", "SET balance {}", "EXEC"],
    "claims": ["SET claim:{} me NX", "DEL claim:{}"],
    "locks": ["SET lock {} NX", "DEL lock"],
    "counts": ["INCR views"],
    "configures": ["CONFIG SET hz 10", "SET key {}"],
    "listens": ["SUBSCRIBE __keyevent@0__:expired"],
    "scripts": ["EVAL \"return redis.call('set',KEYS[1],ARGV[1])\" 1 key {}"],
}

requests = PATTERNS[sys.argv[1]]
address = os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"])
end = time.time() + float(sys.argv[2] if sys.argv[2:] else os.environ["REBOUND_SECONDS"])
link = None
for number in itertools.takewhile(lambda _: time.time() < end, itertools.count()):
    try:
        if link is None:
            link = socket.create_connection(address, 1)
        for request in requests:
            link.sendall(f"{request.format(number)}\r\n".encode())
            if not link.recv(999):
                raise ConnectionResetError
    except OSError:
        link = None
    time.sleep(0.3)
