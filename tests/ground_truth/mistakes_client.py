"""The program of `mistakes.py`: a correct client for each mode, with a switch for each mistake.

    python3 -S mistakes_client.py MODE MISTAKE WORK FRAMING PERIOD REST SHARDS TRIES

It writes each dial, byte and call to `wire.log`, as lines of `TIME EVENT SUBJECT DETAIL`.
`mistakes_cases.py` describes the mistakes.
"""

import os
import sys
import time

from wire import TAGS, Address, Command, Connection, ErrorReply, key, parse_address

MODE, MISTAKE, WORK, FRAMING = sys.argv[1:5]
PERIOD, REST = map(float, sys.argv[5:7])
SHARDS, TRIES = map(int, sys.argv[7:9])

LOAD_ENDS = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
PASSWORD = os.environ.get("REBOUND_PASSWORD")
ROUNDS_BETWEEN_RESTS = 12
PAUSE_BETWEEN_TRIES = 0.02
# Rebound would read a file that is opened for appending as the program's messages.
LOG = os.open("wire.log", os.O_WRONLY | os.O_CREAT)


def log(event: str, subject: object, detail: object = "-") -> None:
    os.write(LOG, f"{time.monotonic():.6f} {event} {subject} {detail}\n".encode())


def errs(mistake: str) -> bool:
    """Returns whether to take the faulty branch, and logs it if so."""
    if mistake == MISTAKE:
        log("mistake", mistake)
    return mistake == MISTAKE


class LoggedSocket:
    def __init__(self, socket: object, name: str) -> None:
        self.socket = socket
        self.name = name

    def sendall(self, data: bytes) -> None:
        self.socket.sendall(data)
        log("sent", self.name, data.hex())

    def recv(self, size: int) -> bytes:
        data = self.socket.recv(size)
        if data:
            log("received", self.name, data.hex())
        return data


class LoggedConnection(Connection):
    dials = 0

    def __init__(self, address: Address) -> None:
        LoggedConnection.dials += 1
        self.name = LoggedConnection.dials
        log("dial", self.name, "{}:{}".format(*address))
        try:
            super().__init__(address)
        except OSError as error:
            log("unreached", self.name, type(error).__name__)
            raise
        log("connected", self.name, self.node)
        self.plain = self.socket
        self.socket = LoggedSocket(self.plain, self.name)

    def close(self) -> None:
        log("closed", self.name)
        self.plain.close()


class Client:
    def __init__(self) -> None:
        given = "{REBOUND_HOST}:{REBOUND_PORT}".format_map(os.environ)
        variable = {"sentinel": "REBOUND_SENTINELS", "cluster": "REBOUND_NODES"}.get(MODE, "")
        self.seeds = [parse_address(seed) for seed in os.environ.get(variable, given).split(",")]
        self.primaries: dict[int, Address] = {}
        self.pool: dict[Address, LoggedConnection] = {}
        self.is_stale = True
        self.has_failed = False
        self.failed_dials = 0

    def ask(self, seed: Address) -> dict[int, Address]:
        """Returns the primary of each shard, as a Sentinel or a cluster node knows it."""
        connection = LoggedConnection(seed)
        try:
            if MODE == "sentinel":
                host, port = connection.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", os.environ["REBOUND_SERVICE"])
                return {0: (host, int(port))}
            if PASSWORD:
                connection.call("AUTH", PASSWORD)
            return {
                shard: (primary[0], int(primary[1]))
                for first, last, primary, *_ in connection.call("CLUSTER", "SLOTS")
                for shard, (_, slot) in enumerate(TAGS)
                if int(first) <= slot <= int(last)
            }
        finally:
            connection.close()

    def refresh(self, shard: int) -> None:
        if MODE in ("dns", "standalone"):
            self.primaries.setdefault(0, self.seeds[0])
            return
        if self.has_failed and errs("never-refreshes"):
            return
        if self.has_failed and errs("asks-the-dead-node"):
            self.primaries = self.ask(self.primaries[shard])
            return

        for _ in self.seeds:
            try:
                self.primaries = self.ask(self.seeds[0])
                return
            except OSError:
                if errs("one-sentinel"):
                    raise
                self.seeds.append(self.seeds.pop(0))
        raise ConnectionError("no server names a primary")

    def connect(self, address: Address) -> LoggedConnection:
        if address in self.pool:
            return self.pool[address]
        if self.failed_dials >= TRIES and errs("gives-up"):
            raise ConnectionError("the client is closed")

        try:
            connection = LoggedConnection(address)
        except OSError:
            self.failed_dials += 1
            raise
        self.pool[address] = connection

        if PASSWORD and not (self.has_failed and errs("auth-once")):
            connection.call("AUTH", PASSWORD)
        if MODE != "cluster" and not (self.has_failed and errs("select-once")):
            connection.call("SELECT", 1)
        if MODE == "standalone" and not errs("no-capa"):
            connection.call("CLIENT", "CAPA", "redirect")

        if MISTAKE == "no-timeout":
            connection.plain.settimeout(max(1, LOAD_ENDS - time.monotonic()))
        if MISTAKE == "caches-address":
            self.primaries[0] = parse_address(connection.node)
        return connection

    def disconnect(self, address: Address) -> None:
        self.has_failed = True
        self.is_stale = True
        if address in self.pool:
            self.pool.pop(address).close()

    def frame(self, command: Command, is_asked: bool) -> list[Command]:
        commands = [("MULTI",), command, ("EXEC",)] if FRAMING == "transaction" else [command]
        if is_asked and not errs("no-asking"):
            commands.insert(1 if errs("late-asking") else 0, ("ASKING",))
        return commands

    def exchange(self, address: Address, commands: list[Command]) -> object:
        """Returns the first error among the replies, or else the reply of the call."""
        try:
            connection = self.connect(address)
            connection.send(commands)
            replies = [connection.read() for _ in commands]
        except OSError as error:
            if isinstance(error, TimeoutError):
                errs("no-timeout")
            errs("caches-address")
            self.disconnect(address)
            raise

        errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
        if errors:
            return errors[0]
        return replies[-1][-1] if FRAMING == "transaction" else replies[-1]

    def redirect(self, shard: int, asked: Address, reply: str) -> Address:
        """Returns the node that gets the command next."""
        target = parse_address(reply.split()[-1])
        is_unknown = target not in self.primaries.values()
        if reply.startswith("ASK"):
            if is_unknown and errs("only-known-nodes"):
                raise ConnectionError("the node is not in the slot map")
            if errs("ask-refreshes"):
                self.refresh(shard)
                return self.primaries[shard]
            return asked if errs("asks-the-source") else target

        if errs("raises-redirect"):
            raise ConnectionError(reply)
        if errs("retries-in-place"):
            return asked
        if target == asked and not errs("keeps-connection"):
            # The host name has moved to another node.
            self.disconnect(asked)
        self.primaries[shard] = target
        return target

    def execute(self, shard: int, command: Command) -> object:
        """Resends a command only if a reply shows that it has not been executed."""
        if self.is_stale:
            self.refresh(shard)
            self.is_stale = False

        address = self.primaries[shard]
        is_asked = False
        for _ in range(TRIES):
            try:
                reply = self.exchange(address, self.frame(command, is_asked))
            except OSError:
                if errs("resends"):
                    continue
                raise
            if not isinstance(reply, ErrorReply):
                return reply

            code = reply.split()[0]
            if code in ("MOVED", "ASK", "REDIRECT"):
                address = self.redirect(shard, address, reply)
                is_asked = code == "ASK" and MISTAKE != "ask-refreshes"
                time.sleep(PAUSE_BETWEEN_TRIES)
                continue
            if code != "READONLY" or not errs("ignores-readonly"):
                self.disconnect(address)
            break
        raise ConnectionError(reply)


def command_of(shard: int, number: int) -> Command:
    """Each request is unique. Only a new key is redirected with ASK."""
    return {
        "set": ("SET", key(shard, f"cart:{number}"), f"v{number}"),
        "get": ("GET", key(shard, f"price:{number}")),
        "push": ("RPUSH", key(shard, f"jobs:{number}"), f"job-{number}"),
    }[WORK]


def main() -> None:
    log("start", os.environ["REBOUND_SECONDS"])
    client = Client()
    number = 0
    while time.monotonic() < LOAD_ENDS:
        number += 1
        for shard in range(SHARDS):
            log("call", shard)
            try:
                log("served", shard, client.execute(shard, command_of(shard, number)))
            except OSError as error:
                log("failed", shard, f"error: {error}".encode().hex())
                os.write(1, f"error: {error}\n".encode())

        pause = REST if REST and number % ROUNDS_BETWEEN_RESTS == 0 else PERIOD
        time.sleep(max(0, min(pause, LOAD_ENDS - time.monotonic())))
    log("end", "-")


if __name__ == "__main__":
    main()
