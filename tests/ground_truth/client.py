"""A Valkey client that logs every request, every attempt to send it, and the final data.

    rebound replay SCENARIO -- python3 client.py STYLE SECONDS INTERVAL [retries] [reads]

Each line of the log is `TRUTH` and a Python tuple. Every write appends a unique value to a list,
so the final lists show how often each write took effect.
"""

import _thread
import os
import sys
import time

from wire import (
    MODE,
    SCRIPT,
    SHARDS,
    TIMEOUT,
    Address,
    Command,
    Connection,
    ErrorReply,
    ask_for_primary,
    key,
    parse_address,
)

STYLE = sys.argv[1]
LOAD_ENDS = time.monotonic() + float(sys.argv[2])
INTERVAL = float(sys.argv[3])
RETRIES = "retries" in sys.argv[4:]
READS = "reads" in sys.argv[4:]

POP_TIMEOUT = 0.2
RETRY_PAUSE = 0.04
REDIRECT_PAUSE = 0.015
MAX_REDIRECTS = 16 if RETRIES else 3

log: list[tuple] = []


class Request:
    """One command or transaction of the application, with all its attempts."""

    def __init__(self, kind: str, value: str, *commands: Command) -> None:
        self.kind = kind
        self.value = value
        self.commands = commands
        self.start = self.end = time.monotonic()
        # The node and the result of each send: served, redirected, rejected or unanswered.
        self.attempts: list[list[str]] = []
        self.reply: object = None

    def count(self, result: str) -> int:
        return sum(attempt[1] == result for attempt in self.attempts)


class Client:
    """The connections and the routing table of one thread."""

    def __init__(self) -> None:
        seeds = os.environ["REBOUND_SENTINELS" if MODE == "sentinel" else "REBOUND_NODES"]
        self.seeds = [parse_address(seed) for seed in seeds.split(",")]
        self.primaries: dict[int, Address] = {}
        self.pool: dict[tuple[Address, int], Connection] = {}
        self.pool_index = 0

    def discover(self, shard: int) -> Address:
        seed = self.seeds.pop(0)
        self.seeds.append(seed)
        return ask_for_primary(seed, shard)

    def connect(self, shard: int) -> Connection:
        if shard not in self.primaries:
            self.primaries[shard] = self.discover(shard)
        entry = self.primaries[shard], self.pool_index
        if entry not in self.pool:
            connection = Connection(self.primaries[shard])
            if MODE == "standalone":
                connection.call("CLIENT", "CAPA", "redirect")
            self.pool[entry] = connection
        return self.pool[entry]

    def disconnect(self, shard: int) -> None:
        address = self.primaries.pop(shard, None)
        for entry in [entry for entry in self.pool if entry[0] == address]:
            self.pool.pop(entry).socket.close()

    def attempt(self, shard: int, requests: list[Request]) -> list[Request]:
        """Sends the requests in one pipeline, and returns those that were redirected."""
        redirected, target = [], None
        try:
            connection = self.connect(shard)
            connection.socket.settimeout(TIMEOUT + POP_TIMEOUT * (requests[0].kind == "pop"))
            connection.send([command for request in requests for command in request.commands])
            for request in requests:
                request.attempts.append([connection.node, "unanswered"])
            for request in requests:
                replies = [connection.read() for _ in request.commands]
                errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
                if not errors:
                    request.attempts[-1][1], request.reply = "served", replies[-1]
                elif errors[0].startswith(("REDIRECT ", "MOVED ")):
                    request.attempts[-1][1] = "redirected"
                    redirected.append(request)
                    target = parse_address(errors[0].split()[-1])
                else:
                    request.attempts[-1][1] = "rejected"
            if any(request.attempts[-1][1] == "rejected" for request in requests):
                self.disconnect(shard)
        except OSError:
            self.disconnect(shard)
        if target:
            self.primaries[shard] = target
        if STYLE == "per-request":
            self.pool.clear()
        for request in requests:
            request.end = time.monotonic()
        return redirected

    def execute(self, shard: int, requests: list[Request], retry_until: float) -> None:
        """Follows redirects, resends after other failures until `retry_until`, and logs."""
        pending = requests
        while pending:
            redirected = self.attempt(shard, pending)
            if time.monotonic() >= retry_until:
                pending = redirected
            pending = [request for request in pending if should_resend(request)]
            if pending and not redirected:
                time.sleep(RETRY_PAUSE)
            elif pending and len(pending[0].attempts) > 1:
                time.sleep(REDIRECT_PAUSE)
        for request in requests:
            times = round(request.start, 6), round(request.end, 6)
            log.append(("request", request.kind, request.value, shard, *times, request.attempts))


def should_resend(request: Request) -> bool:
    # A consumer's next pop is identical, so giving up would be a resend too.
    may_follow = request.kind == "pop" or request.count("redirected") <= MAX_REDIRECTS
    return may_follow and not request.count("served")


def build_writes(shard: int, value: str) -> list[Request]:
    """Returns the pipeline of one round for one shard."""
    journal = key(shard, "journal")
    if STYLE == "publisher":
        return [Request("publish", value, ("PUBLISH", "news", value))]
    if STYLE == "scripts":
        return [Request("write", value, ("EVAL", SCRIPT, 1, journal, value))]
    if STYLE in ("transactions", "producer"):
        # The journal tells a job that was never stored from one that was popped and lost.
        pushes = ("RPUSH", journal, value), ("RPUSH", key(shard, "jobs"), value)
        return [Request("write", value, ("MULTI",), *pushes, ("EXEC",))]
    values = [f"{value}.{index}" for index in range(3 if STYLE == "pipelined" else 1)]
    return [Request("write", value, ("RPUSH", journal, value)) for value in values]


def generate_load(client: Client, thread: int) -> None:
    retry_until = LOAD_ENDS if RETRIES else 0
    number = thread * 10_000
    while time.monotonic() < LOAD_ENDS:
        number += 1
        client.pool_index = number % 3 if STYLE == "pooled" else 0
        for shard in [0] if STYLE == "publisher" else SHARDS:
            client.execute(shard, build_writes(shard, f"{shard}.{number}"), retry_until)
            if READS:
                read = Request("read", "", ("LINDEX", key(shard, "journal"), number))
                client.execute(shard, [read], retry_until)
        time.sleep(INTERVAL)


def start_thread(thread: int) -> _thread.LockType:
    """Starts more load, and returns a lock that is released when the load has ended."""

    def run() -> None:
        time.sleep(thread * INTERVAL / 3)
        generate_load(Client(), thread)
        running.release()

    running = _thread.allocate_lock()
    running.acquire()
    _thread.start_new_thread(run, ())
    return running


def read_back(client: Client) -> None:
    for shard in SHARDS:
        names = ["journal", "jobs"] if STYLE == "producer" else ["journal"]
        reads = [Request("read", name, ("LRANGE", key(shard, name), 0, -1)) for name in names]
        client.execute(shard, reads, time.monotonic() + 2 * TIMEOUT)
        for read in reads:
            log.extend((read.value, value) for value in read.reply or [])


def consume(client: Client) -> None:
    while time.monotonic() < LOAD_ENDS:
        pop = Request("pop", "", ("BLPOP", key(0, "jobs"), POP_TIMEOUT))
        client.execute(0, [pop], LOAD_ENDS)
        if pop.reply:
            log.append(("received", pop.reply[1]))


def subscribe(client: Client) -> None:
    while time.monotonic() < LOAD_ENDS:
        try:
            connection = client.connect(0)
            connection.call("SUBSCRIBE", "news")
            while (remaining := LOAD_ENDS - time.monotonic()) > 0:
                connection.socket.settimeout(min(remaining, 3 * TIMEOUT))
                log.append(("received", connection.read()[2]))
                log.append(("arrival", round(time.monotonic(), 6)))
        except OSError:
            client.disconnect(0)
            time.sleep(3 * RETRY_PAUSE)


def main() -> None:
    client = Client()
    if STYLE == "consumer":
        consume(client)
    elif STYLE == "subscriber":
        subscribe(client)
    else:
        threads = [start_thread(thread) for thread in (1, 2) if STYLE == "threads"]
        generate_load(client, 0)
        for running in threads:
            running.acquire()
        if STYLE != "publisher":
            read_back(client)
    log.append(("end", len(log)))
    sys.stdout.write("".join(f"TRUTH {entry!r}\n" for entry in log))


if __name__ == "__main__":
    main()
