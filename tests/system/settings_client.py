"""A correct client of all four modes, with production settings, for production_settings.py.

    settings_client.py MODE [--tls] [--user NAME] [--replica]

It writes a unique value five times a second, and never resends a write that may have been executed.
With --replica it also reads from a replica, until that fails.
"""

import argparse
import os
import socket
import ssl
import time
from typing import Any

Address = tuple[str, int]

TIMEOUT = 3.0
KEY = "order"

parser = argparse.ArgumentParser()
parser.add_argument("mode")
parser.add_argument("--tls", action="store_true")
parser.add_argument("--user")
parser.add_argument("--replica", action="store_true")
options = parser.parse_args()
MODE = options.mode
context = ssl.create_default_context() if options.tls else None


def parse_address(text: str) -> Address:
    host, _, port = text.rpartition(":")
    return host, int(port)


def seeds() -> list[Address]:
    variable = {"sentinel": "REBOUND_SENTINELS", "cluster": "REBOUND_NODES"}.get(MODE, "")
    given = "{REBOUND_HOST}:{REBOUND_PORT}".format(**os.environ)
    return [parse_address(seed) for seed in os.environ.get(variable, given).split(",")]


class Connection:
    def __init__(self, address: Address, is_sentinel: bool = False) -> None:
        self.address = address
        self.link = socket.create_connection(address, 1.0)
        self.link.settimeout(1.0 if is_sentinel else TIMEOUT)
        if context:
            self.link = context.wrap_socket(self.link, server_hostname=address[0])
        self.replies = self.link.makefile("rb")

        if is_sentinel:
            self.call(f"AUTH {os.environ['REBOUND_SENTINEL_PASSWORD']}")
        elif options.user:
            self.call(f"AUTH {options.user} {os.environ['REBOUND_PASSWORD_' + options.user.upper()]}")
        else:
            self.call(f"AUTH {os.environ['REBOUND_PASSWORD']}")
        if MODE == "standalone":
            self.call("CLIENT CAPA redirect")

    def call(self, request: str) -> Any:
        self.link.sendall(f"{request}\r\n".encode())
        return self.read()

    def read(self) -> Any:
        line = self.replies.readline().decode().strip()
        if not line or line[0] == "-":
            raise ConnectionError(line or "closed")
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "$" and line != "$-1":
            return self.replies.read(int(line[1:]) + 2)[:-2].decode()
        return line[1:]


class Writer:
    def __init__(self) -> None:
        self.seeds = seeds()
        self.connection: Connection | None = None
        self.sentinel: Connection | None = None

    def find_primary(self) -> Address:
        if MODE != "sentinel":
            return self.seeds[0]
        self.sentinel = self.sentinel or Connection(self.seeds[0], is_sentinel=True)
        host, port = self.sentinel.call(f"SENTINEL GET-MASTER-ADDR-BY-NAME {os.environ['REBOUND_SERVICE']}")
        return host, int(port)

    def write(self, value: int) -> None:
        try:
            self.follow_redirects(f"SET {KEY} {value}")
        except OSError:
            self.connection = self.sentinel = None
            self.seeds.append(self.seeds.pop(0))

    def follow_redirects(self, request: str) -> None:
        # Only the Sentinels know that a primary which still accepts writes has been replaced.
        if self.connection and MODE == "sentinel" and self.find_primary() != self.connection.address:
            self.connection = None
        if self.connection is None:
            self.connection = Connection(self.find_primary())
        try:
            self.connection.call(request)
        except ConnectionError as error:
            words = str(error).split()
            code, target = words[0], words[-1]
            if code not in ("-MOVED", "-REDIRECT", "-ASK"):
                raise

            other = Connection(parse_address(target))
            if code == "-ASK":
                other.call("ASKING")
            else:
                self.connection = other
            other.call(request)


def connect_to_replica(primary: Connection) -> Connection:
    fields = primary.call("INFO replication").split("slave0:")[1].split()[0]
    replica = dict(field.split("=") for field in fields.split(","))
    connection = Connection((replica["ip"], int(replica["port"])))
    if MODE in ("cluster", "standalone"):
        connection.call("READONLY")
    return connection


def main() -> None:
    writer = Writer()
    writer.write(0)
    reader = connect_to_replica(writer.connection) if options.replica and writer.connection else None

    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    value = 0
    while time.monotonic() < end:
        value += 1
        writer.write(value)
        if reader:
            try:
                reader.call(f"GET {KEY}")
            except OSError:
                reader = writer.connection
        time.sleep(0.2)


if __name__ == "__main__":
    main()
