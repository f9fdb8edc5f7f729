"""Small clients with one habit each. The first argument names the function to run."""

import contextlib
import os
import socket
import sys
import threading
import time
from collections.abc import Iterator

END = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
NODES = os.environ["REBOUND_NODES"].split(",")


def call(address: str, request: str, wait: float = 0) -> str:
    """Returns the reply on a new connection, or nothing if that fails."""
    host, port = address.rsplit(":", 1)
    with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as link:
        link.sendall(request.encode() + b"\r\n")
        time.sleep(wait)
        return link.recv(9999).decode()
    return ""


def turns(period: float) -> Iterator[int]:
    number = 0
    while time.monotonic() < END:
        yield (number := number + 1)
        time.sleep(period)


def ask_sentinel() -> str:
    sentinel = os.environ["REBOUND_SENTINELS"].split(",")[0]
    return ":".join(call(sentinel, "SENTINEL get-master-addr-by-name mymaster").split()[2::2])


def primary() -> str:
    return next((node for node in NODES if "master" in call(node, "ROLE")), NODES[0])


def write_to(address: str) -> None:
    print(sum(call(address, f"SETEX k 99 {n}")[:1] != "+" for n in turns(0.5)), "failed")


def asks_once() -> None:
    write_to(ask_sentinel())


def resolves_once() -> None:
    write_to(socket.gethostbyname("db") + ":6379")


def fetches_once() -> None:
    call(NODES[0], "CLUSTER SHARDS")
    for n in turns(0.5):
        call(NODES[0], f"SET b {n}")


def dead_consumer() -> None:
    def consume() -> None:
        while call(ask_sentinel(), "BLPOP jobs 0"):
            pass

    threading.Thread(target=consume, daemon=True).start()
    for n in turns(0.5):
        call(ask_sentinel(), f"LPUSH jobs {n}")


def late_consumer() -> None:
    def consume() -> None:
        while True:
            if not call(ask_sentinel(), "BLPOP jobs 0"):
                time.sleep(13)

    threading.Thread(target=consume, daemon=True).start()
    for n in turns(0.5):
        call(ask_sentinel(), f"LPUSH jobs {n}")


def rare_shard() -> None:
    """Uses the first shard once, and later dials it. With a second argument, that takes a turn."""
    for n in turns(0.5):
        if n == 12:
            call(NODES[3], "SET b 2")
        elif n > 12 and n % 3 == 0 and not call(NODES[0], "PING") and sys.argv[2:]:
            continue
        call(NODES[1], f"SET c {n}")


def fixed_subscriber() -> None:
    host, port = NODES[1].rsplit(":", 1)
    for _ in turns(0.5):
        with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as link:
            link.sendall(b"SUBSCRIBE news\r\n")
            while link.recv(999):
                pass


def keeps_connection() -> None:
    """With a second argument, it exits on its first error."""
    with socket.create_connection(("localhost", 6379)) as link:
        for n in turns(0.5):
            link.sendall(f"SET k {n}\r\n".encode())
            if (reply := link.recv(999).decode())[:1] == "-" and sys.argv[2:]:
                sys.exit(reply)


def script_among_writes() -> None:
    script = call(NODES[0], "SCRIPT LOAD \"return redis.call('INCR',KEYS[1])\"").split()[1]
    for n in turns(0.5):
        call(primary(), f"EVALSHA {script} 1 k {n}" if n % 8 else f"SET other {n}")


def stuck_writer() -> None:
    threading.Thread(target=write_to, args=[NODES[0]], daemon=True).start()
    for _ in turns(0):
        call(primary(), "BLPOP jobs 0.2")


def periodic() -> None:
    """Fails once, and finds the primary at its next turn. A second argument shortens its period."""
    address = NODES[0]
    for n in turns(0):
        is_served = call(address, f"SET k {n}")[:1] == "+"
        time.sleep(0.5 if is_served and sys.argv[2:] else 12)
        address = address if is_served else NODES[1]


def reads_last() -> None:
    write_to(NODES[0])
    call(NODES[0], "GET k")


def script_in_transaction() -> None:
    script = call(NODES[0], "SCRIPT LOAD \"return redis.call('INCR',KEYS[1])\"").split()[1]
    request = f"MULTI\r\nEVALSHA {script} 1 k\r\nEXEC"
    print(sum("NOSCRIPT" in call(primary(), request, 0.01) for _ in turns(0.5)), "failed")


def retries() -> None:
    """Sends the second argument, and sends it again after the third in seconds if it fails."""
    for n in turns(0.1):
        while not call(NODES[0], sys.argv[2].format(n)):
            time.sleep(float(sys.argv[3]))


def retries_at_primary() -> None:
    """Sends the second argument, and sends it to the current primary again if it fails."""
    address = NODES[0]
    for n in turns(0.1):
        while not call(address, sys.argv[2].format(n)):
            time.sleep(0.2)
            address = primary()


def two_keys() -> None:
    with open(os.environ["REBOUND_CALLS"], "a", buffering=1) as calls:
        for n in turns(0.5):
            print('{"call": 1, "kind": "write"}', file=calls)
            reply = call(NODES[0], f"SET broken {n}")
            call(primary(), "GET healthy")
            outcome = '"ok": true' if reply[:1] == "+" else '"error": "no"'
            print(f'{{"call": 1, {outcome}}}', file=calls)


globals()[sys.argv[1]]()
