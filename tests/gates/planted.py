"""The programs of exit_codes_test.py. Each logs its own count of the harm that it has met.

`habits.txt` has words such as `role=writer backoff=15`, which select a program and plant its mistakes.
"""

import binascii
import os
import sys
import time

import wire

with open("habits.txt") as file:
    HABITS = dict(word.split("=") for word in file.read().split())
END = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
PAUSE = float(HABITS.get("pause", 0.5))
REDELIVERY_SECONDS = 20
wire.TIMEOUT = float(HABITS.get("timeout", wire.TIMEOUT))
COUNTS = dict.fromkeys(("lost", "down", "twice", "failed", "gap", "bounces"), 0.0)


def random_id() -> str:
    """Returns an ID in URL-safe Base64, or one that has only letters."""
    if HABITS.get("ids") == "letters":
        return "".join(chr(ord("a") + byte % 26) for byte in os.urandom(20))
    text = binascii.b2a_base64(os.urandom(18), newline=False).decode()
    return text.replace("+", "-").replace("/", "_")


class Client:
    """A client of the name `db`, which reconnects after each error."""

    def __init__(self) -> None:
        self.address = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
        self.connection: wire.Connection | None = None
        self.has_failed = False
        self.served_at = time.monotonic()

    def call(self, *command: object) -> object:
        try:
            self.connection = self.connection or wire.Connection(self.address)
            if "clings" in HABITS:
                self.address = wire.parse_address(self.connection.node)
            reply = self.connection.call(*command)
        except OSError:
            self.connection = None
            self.has_failed = True
            time.sleep(float(HABITS.get("backoff", 0.1)))
            raise

        COUNTS["gap"] = max(COUNTS["gap"], time.monotonic() - self.served_at)
        self.served_at = time.monotonic()
        return reply

    def attempt(self, *command: object) -> object:
        """Returns None after an error."""
        try:
            return self.call(*command)
        except OSError:
            return None

    def values(self, key: str) -> list[str]:
        values = self.attempt("LRANGE", key, 0, -1)
        return values if isinstance(values, list) else []


def writer() -> None:
    """Appends unique items to the carts of six sessions."""
    client = Client()
    carts = [f"cart:{random_id()}" for _ in range(6)]
    done: list[str] = []

    number = 0
    while time.monotonic() < END:
        number += 1
        time.sleep(PAUSE)
        if client.has_failed and "quits" in HABITS:
            continue
        if client.has_failed and "sulks" in HABITS:
            COUNTS["failed"] += 1
            print("error: cannot process the order", flush=True)

        write = ("RPUSH", carts[number % len(carts)], f"item-{number}")
        is_done = client.attempt(*write) or ("resends" in HABITS and client.attempt(*write))
        if is_done and HABITS.get("waits") == "1":
            is_done = client.attempt("WAIT", 1, 2000) == "1"
        if is_done:
            done.append(write[2])
        elif "fragile" in HABITS:
            COUNTS["failed"] += 1
            finish("cannot process the order")

    COUNTS["down"] = time.monotonic() - client.served_at > 5
    if not COUNTS["down"]:
        stored = [item for cart in carts for item in client.values(cart)]
        COUNTS["lost"] = len(set(done) - set(stored))
        COUNTS["twice"] = len(stored) - len(set(stored))


def popper() -> None:
    """Pops jobs and records them. It retries a job that it cannot record, unless it `drops` that."""
    client = Client()
    client.call("RPUSH", "jobs", *range(200))

    job = None
    while time.monotonic() < END:
        job = job or client.attempt("LPOP", "jobs")
        time.sleep(PAUSE)
        if job and client.attempt("SET", f"done:{job}", 1):
            job = None
        elif job and "drops" in HABITS:
            COUNTS["lost"] += 1
            job = None


def worker() -> None:
    """Moves each job to a second list while it works, and finally checks that all were done."""
    client = Client()
    accepted: set[object] = set()
    done: set[object] = set()

    number = 0
    while time.monotonic() < END:
        number += 1
        if client.attempt("RPUSH", "jobs", f"job-{number}"):
            accepted.add(f"job-{number}")
        while job := client.attempt("LMOVE", "jobs", "working", "LEFT", "RIGHT"):
            if not (client.has_failed and "discards" in HABITS):
                done.add(job)
            client.attempt("SET", f"seen:{job}", 1)
        time.sleep(PAUSE)

    time.sleep(float(HABITS.get("lingers", 0)))
    deadline = time.monotonic() + float(HABITS.get("patience", 0))
    while accepted - done and time.monotonic() < deadline:
        time.sleep(1)
        if time.monotonic() > END + REDELIVERY_SECONDS and "strands" not in HABITS:
            done.update(client.values("working"))

    COUNTS["lost"] = len(accepted - done)
    if lost := len(accepted - done):
        place = f"{time.time():.0f} line {HABITS.get('line', 7)}, instance {random_id()}"
        finish(f"{place}: {lost} of {len(accepted)} jobs were lost")


def reader() -> None:
    """Reads in transactions from a cluster. `asking` says how it begins one after ASK."""
    opening = {"before": "ASKING MULTI", "late": "MULTI ASKING", "absent": "MULTI"}
    owner = os.environ["REBOUND_NODES"].split(",")[0]
    connections: dict[str, wire.Connection] = {}

    number = 0
    while time.monotonic() < END:
        number += 1
        node, words, asked = owner, "MULTI", []
        while time.monotonic() < END:
            if node not in connections:
                connections[node] = wire.Connection(wire.parse_address(node))
            commands: list[wire.Command] = [(word,) for word in words.split()]
            commands += [("GET", wire.key(0, f":{number}")), ("EXEC",)]
            connections[node].send(commands)
            replies = [str(connections[node].read()) for _ in commands]

            COUNTS["bounces"] += node in asked
            asked.append(node)
            redirects = [reply.split() for reply in replies if reply.startswith(("ASK", "MOVED"))]
            if not redirects:
                break
            code, _, node = redirects[0]
            owner, words = (node, "MULTI") if code == "MOVED" else (owner, opening[HABITS["asking"]])
            time.sleep(0.05)
        time.sleep(PAUSE)


def finish(error: str | None = None) -> None:
    print("COUNTS", *(f"{name}={count:.1f}" for name, count in COUNTS.items()), flush=True)
    sys.exit(error)


if "logs-id" in HABITS:
    print("instance", random_id())
{"writer": writer, "popper": popper, "worker": worker, "reader": reader}[HABITS["role"]]()
finish()
