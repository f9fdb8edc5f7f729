"""A client that handles failovers correctly, with a switch for each classic bug.

    rebound run SCENARIO -- python3 correct.py [calls] [BUG]

With `calls` it writes REBOUND_CALLS. Its last line is `TRIGGERED` if its own observations show that
its bug did harm, and otherwise `UNHARMED`. owners.py lists the bugs.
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
    Connection,
    ErrorReply,
    ask_for_primary,
    key,
    parse_address,
)

OPTIONS = set(sys.argv[1:])
LOAD_ENDS = time.monotonic() + float(os.environ["REBOUND_SECONDS"]) - 0.3
INTERVAL = 0.2
SCRIPT_SHA = "b9705020f551c492b7692cdba607bbdb64837972"
CALLS_PATH = os.environ["REBOUND_CALLS"] if "calls" in OPTIONS else os.devnull
CALLS = os.open(CALLS_PATH, os.O_WRONLY | os.O_CREAT | os.O_APPEND)

# The last time at which the bug did harm. Harm that cannot pass counts until the end.
harmed_at = 0.0


def commits(bug: str, is_final: bool = False) -> bool:
    """Returns whether to take the faulty branch, and notes the harm if so."""
    global harmed_at
    if bug in OPTIONS:
        harmed_at = max(harmed_at, LOAD_ENDS if is_final else time.monotonic())
    return bug in OPTIONS


class Client:
    """The connections and the routing table of one thread."""

    def __init__(self) -> None:
        given = "{REBOUND_HOST}:{REBOUND_PORT}".format(**os.environ)
        variable = {"sentinel": "REBOUND_SENTINELS", "cluster": "REBOUND_NODES"}.get(MODE, "")
        self.seeds = [parse_address(seed) for seed in os.environ.get(variable, given).split(",")]
        self.primaries: dict[int, Address] = {}
        self.pool: dict[Address, Connection] = {}
        self.refreshed_at = 0.0
        self.calls = 0

    def route(self, shard: int) -> Address:
        is_due = MODE == "sentinel" and time.monotonic() > self.refreshed_at + 0.5
        polls = not OPTIONS & {"ignores-switch", "keeps-address", "ignores-readonly"}
        if shard not in self.primaries or (is_due and polls):
            for _ in range(len(self.seeds)):
                try:
                    self.primaries[shard] = ask_for_primary(self.seeds[0], shard)
                    break
                except OSError:
                    self.seeds.append(self.seeds.pop(0))
            self.refreshed_at = time.monotonic()
        if shard not in self.primaries:
            raise ConnectionError("no server names a primary")
        return self.primaries[shard]

    def connect(self, address: Address) -> Connection:
        if address not in self.pool:
            connection = Connection(address)
            if MODE == "standalone" and "ignores-readonly" not in OPTIONS:
                connection.call("CLIENT", "CAPA", "redirect")
            self.pool[address] = connection
        return self.pool[address]

    def disconnect(self, shard: int, address: Address) -> None:
        if address in self.pool:
            self.pool.pop(address).socket.close()
        if not commits("keeps-address"):
            self.primaries.pop(shard, None)

    def exchange(self, address: Address, command: tuple, is_asking: bool) -> object:
        connection = self.connect(address)
        if is_asking and not commits("no-asking", is_final=True):
            connection.call("ASKING")
        connection.send([command])
        while True:
            try:
                return connection.read()
            except TimeoutError:
                if not commits("no-timeout"):
                    raise
                if time.monotonic() > LOAD_ENDS:
                    print("TRIGGERED")
                    sys.exit()

    def execute(self, shard: int, command: tuple) -> object:
        """Resends a command only if a reply shows that it has not been executed."""
        address, is_asking = self.route(shard), False
        for _ in range(5):
            try:
                reply = self.exchange(address, command, is_asking)
            except OSError:
                self.disconnect(shard, address)
                raise
            if not isinstance(reply, ErrorReply):
                return reply
            code = reply.split()[0]
            if code == "NOSCRIPT":
                if self.calls > 2 * len(SHARDS) and commits("no-script-reload"):
                    break
                command = ("EVAL", SCRIPT, *command[2:])
            elif code in ("REDIRECT", "MOVED", "ASK"):
                if commits("ignores-redirects"):
                    break
                target = parse_address(reply.split()[-1])
                if target == address:
                    # The host name has moved to another node.
                    self.disconnect(shard, address)
                address, is_asking = target, code == "ASK"
                if not is_asking:
                    self.primaries[shard] = address
            else:
                if code == "CLUSTERDOWN":
                    # A node in the minority does not learn of a promotion.
                    self.seeds.append(self.seeds.pop(0))
                if code != "READONLY" or not commits("ignores-readonly"):
                    self.disconnect(shard, address)
                break
        raise ConnectionError(reply)

    def call(self, shard: int, name: str, *command: object) -> object:
        """Returns the reply, or the error."""
        self.calls += 1
        os.write(CALLS, f'{{"call": {self.calls}, "kind": "write", "key": "{name}"}}\n'.encode())
        while True:
            try:
                reply, outcome = self.execute(shard, command), '"ok": true'
            except OSError as error:
                if "resends-writes" in OPTIONS and time.monotonic() < LOAD_ENDS:
                    time.sleep(INTERVAL)
                    continue
                if commits("exits-on-error", is_final=True):
                    sys.exit("TRIGGERED")
                is_unsent = isinstance(error, ConnectionRefusedError)
                hides = is_unsent and commits("swallows-errors", is_final=True)
                reply, outcome = error, '"ok": true' if hides else f'"error": "{error}"'
            os.write(CALLS, f'{{"call": {self.calls}, {outcome}}}\n'.encode())
            return reply


def subscribe() -> None:
    client = Client()
    while time.monotonic() < LOAD_ENDS:
        # Any node of a cluster delivers the messages.
        address = client.seeds[0]
        try:
            address = address if MODE == "cluster" else client.route(0)
            connection = Connection(address)
            connection.call("SUBSCRIBE", "news")
            connection.socket.settimeout(4 * TIMEOUT)
            while MODE == "cluster" or client.route(0) == address:
                connection.read()
        except OSError as error:
            if isinstance(error, ConnectionError) and commits("no-resubscribe", is_final=True):
                return
            client.primaries.clear()
            client.seeds.append(client.seeds.pop(0))
        connection = None
        time.sleep(INTERVAL)


def check_data(client: Client, shard: int, acknowledged: dict[str, float]) -> None:
    try:
        journal = client.execute(shard, ("LRANGE", key(shard, "journal"), 0, -1))
    except OSError:
        return
    if len(set(journal)) < len(journal):
        commits("resends-writes", is_final=True)
    lost_at = [at for value, at in acknowledged.items() if value not in journal]
    # Every Sentinel announces a switch within three seconds of the promotion.
    if lost_at and max(lost_at) - min(lost_at) > 6:
        commits("ignores-switch", is_final=True)


def main() -> None:
    client, number = Client(), 0
    acknowledged: list[dict[str, float]] = [{} for _ in SHARDS]
    _thread.start_new_thread(subscribe, ())
    while time.monotonic() < LOAD_ENDS:
        number += 1
        for shard in SHARDS:
            journal, fresh = key(shard, "journal"), key(shard, f"list-{number}")
            if not isinstance(client.call(shard, journal, "RPUSH", journal, number), OSError):
                acknowledged[shard][str(number)] = time.monotonic()
            client.call(shard, fresh, "EVALSHA", SCRIPT_SHA, 1, fresh, number)
        client.call(0, "news", "PUBLISH", "news", number)
        time.sleep(INTERVAL)
    if OPTIONS & {"resends-writes", "ignores-switch"}:
        for shard in SHARDS:
            check_data(client, shard, acknowledged[shard])
    print("TRIGGERED" if harmed_at > LOAD_ENDS - 1 else "UNHARMED")


if __name__ == "__main__":
    main()
