"""A shop that records orders, with a mistake in retrying that write, or with its correction.

    python3 retries_client.py MISTAKE wrong|right PERIOD resends|fails WORK...

Each turn does all WORK in order: `order`, `read`, or a name under which it stores a value. With
`resends`, the connection layer repeats a request once if it can reconnect at once, as many libraries
do, so that the application's retry runs only in a failover. The program exits with 1 unless the
servers have exactly the orders that it has confirmed.
"""

import os
import sys
import time

import wire
from wire import (
    MODE,
    SHARDS,
    Address,
    Connection,
    ErrorReply,
    ask_for_primary,
    key,
    parse_address,
)

MISTAKE, VARIANT, PERIOD, LIBRARY, *WORK = sys.argv[1:]
IS_WRONG = VARIANT == "wrong"
TOTAL = key(0, "total")
ORDERS = key(0, "orders")
BACKOFF = 0.2

# With a short timeout, any stall would reach the retry.
wire.TIMEOUT = 3


class Client:
    def __init__(self) -> None:
        given = "{REBOUND_HOST}:{REBOUND_PORT}".format(**os.environ)
        variable = {"sentinel": "REBOUND_SENTINELS", "cluster": "REBOUND_NODES"}.get(MODE, "")
        self.seeds = [parse_address(seed) for seed in os.environ.get(variable, given).split(",")]
        self.primaries: dict[int, Address] = {}
        self.pool: dict[Address, Connection] = {}
        self.asked_at = 0.0

    def route(self, shard: int) -> Address:
        is_due = MODE == "sentinel" and time.monotonic() > self.asked_at + 0.5
        if shard not in self.primaries or is_due:
            try:
                self.primaries[shard] = ask_for_primary(self.seeds[0], shard)
            except OSError:
                self.seeds.append(self.seeds.pop(0))
                raise
            self.asked_at = time.monotonic()
        return self.primaries[shard]

    def exchange(self, address: Address, command: tuple[object, ...], is_asking: bool) -> object:
        try:
            if address not in self.pool:
                self.pool[address] = Connection(address)
            connection = self.pool[address]
            if is_asking:
                connection.call("ASKING")
            connection.send([command])
            return connection.read()
        except OSError:
            self.forget(address)
            raise

    def forget(self, address: Address) -> None:
        if address in self.pool:
            self.pool.pop(address).socket.close()
        self.primaries.clear()

    def follow(self, shard: int, command: tuple[object, ...]) -> object:
        address, is_asking = self.route(shard), False
        for _ in range(5):
            reply = self.exchange(address, command, is_asking)
            if not isinstance(reply, ErrorReply):
                return reply
            code, *_, last = reply.split()
            if code not in ("MOVED", "ASK"):
                self.seeds.append(self.seeds.pop(0))
                self.forget(address)
                break
            target = parse_address(last)
            if target == address:
                self.forget(address)
            address, is_asking = target, code == "ASK"
            if not is_asking:
                self.primaries[shard] = address
        raise OSError(reply)

    def call(self, *command: object, shard: int = 0) -> object:
        try:
            return self.follow(shard, command)
        except ConnectionError:
            if LIBRARY != "resends":
                raise
            return self.follow(shard, command)

    def insist(self, *command: object, shard: int = 0) -> object:
        while True:
            try:
                return self.call(*command, shard=shard)
            except OSError:
                time.sleep(BACKOFF)


class Shop:
    """Each method that is named after a mistake makes one attempt at the current order."""

    def __init__(self) -> None:
        self.db = Client()
        self.confirmed = 0
        self.number = 0
        self.attempt = 0

    def entry(self, suffix: object = 0) -> str:
        return key(0, f"order:{self.number}:{suffix}")

    def new_id(self) -> None:
        self.db.call("SET", self.entry(self.attempt if IS_WRONG else 0), 1)

    def increments(self) -> None:
        if IS_WRONG:
            self.db.call("INCR", TOTAL)
        else:
            self.db.call("SET", TOTAL, self.number)

    def pushes_again(self) -> None:
        if IS_WRONG:
            self.db.call("RPUSH", ORDERS, f"{self.number}-at-{time.monotonic()}")
        else:
            self.db.call("SET", self.entry(), time.monotonic())

    def reads_again(self) -> None:
        total = int(str(self.db.call("GET", TOTAL) or 0))
        store = self.db.call if IS_WRONG else self.db.insist
        store("SET", TOTAL, total + 1)

    def assumes_success(self) -> None:
        if not (IS_WRONG and self.attempt):
            self.db.call("SET", self.entry(), 1)

    def assumes_failure(self) -> None:
        if IS_WRONG and self.attempt:
            self.confirmed -= 1
        else:
            self.db.call("SET", self.entry(), 1)

    def marks_first(self) -> None:
        marker = key(0, f"seen:{self.number}")
        if IS_WRONG and self.db.call("EXISTS", marker) == "1":
            return
        self.db.call("SET", marker, 1)
        self.db.call("SET", self.entry(), 1)

    def marks_last(self) -> None:
        marker = key(0, f"seen:{self.number}")
        if self.db.call("EXISTS", marker) == "0":
            self.new_id()
            self.db.call("SET", marker, 1)

    def repeats_both(self) -> None:
        self.db.insist("SET", self.entry(self.attempt if IS_WRONG else 0), 1)
        self.db.call("SET", key(0, "latest"), self.number)

    def undoes(self) -> None:
        if IS_WRONG and self.attempt == 1:
            self.db.insist("DECRBY", TOTAL, 1)
        self.increments()

    def order(self) -> None:
        self.number += 1
        self.attempt = 0
        while True:
            try:
                getattr(self, MISTAKE.replace("-", "_"))()
                break
            except OSError:
                self.attempt += 1
                time.sleep(BACKOFF)
        self.confirmed += 1

    def stored(self) -> int:
        total = int(str(self.db.insist("GET", TOTAL) or 0))
        pushed = int(str(self.db.insist("LLEN", ORDERS)))
        # This read reaches the slot's present owner, which `KEYS` needs.
        self.db.insist("GET", self.entry())
        entries = self.db.insist("KEYS", key(0, "order:*"))
        return total + pushed + (len(entries) if isinstance(entries, list) else 0)


def main() -> None:
    shop = Shop()
    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    while time.monotonic() < end:
        for index, work in enumerate(WORK):
            shard = index % len(SHARDS)
            if work == "order":
                shop.order()
            elif work == "read":
                shop.db.insist("GET", key(shard, "price"), shard=shard)
            else:
                shop.db.insist("SET", key(shard, f"{work}:{shop.number}"), 1, shard=shard)
        time.sleep(float(PERIOD))

    stored = shop.stored()
    if stored != shop.confirmed:
        sys.exit(f"the servers have {stored} orders, but {shop.confirmed} were confirmed")


main()
