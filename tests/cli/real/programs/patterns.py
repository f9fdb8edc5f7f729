"""Repeats one pattern of requests, and reconnects after any error other than READONLY."""

import itertools
import os
import socket
import sys
import time

# The number of connections, and the requests. The connections take turns.
PATTERNS = {
    "plain": (1, ["RPUSH list {}"]),
    "pops": (1, ["LPOP jobs"]),
    "watches": (1, ["WATCH balance", "MULTI", "SET balance {}", "EXEC"]),
    "claims": (1, ["SET claim:{} me NX", "DEL claim:{}"]),
    "locks": (1, ["SET lock {} NX", "DEL lock"]),
    "pool": (2, ["SET result:{} 1"]),
    "counts": (1, ["INCR views"]),
    "configures": (1, ["CONFIG SET hz 10", "SET key {}"]),
    "listens": (1, ["SUBSCRIBE __keyevent@0__:expired"]),
    "scripts": (1, ["EVAL \"return redis.call('set',KEYS[1],ARGV[1])\" 1 key {}"]),
}

size, requests = PATTERNS[sys.argv[1]]
address = os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"])
end = time.time() + float(sys.argv[2] if sys.argv[2:] else os.environ["REBOUND_SECONDS"])
links = {}
for number in itertools.takewhile(lambda _: time.time() < end, itertools.count()):
    turn = number % size
    try:
        if turn not in links:
            links[turn] = socket.create_connection(address, 1)
        for request in requests:
            links[turn].sendall(f"{request.format(number)}\r\n".encode())
            if not links[turn].recv(999):
                raise ConnectionResetError
    except OSError:
        links.pop(turn, None)
    time.sleep(0.3)
