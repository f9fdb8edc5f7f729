"""A client with production settings, which increments a counter and prints each kind of outcome."""

import argparse
import hashlib
import os
import socket
import ssl
import time

parser = argparse.ArgumentParser()
parser.add_argument("--plain", action="store_true")
parser.add_argument("--tls12", action="store_true")
parser.add_argument("--verify-afterwards", action="store_true", help="as Node.js does")
parser.add_argument("--reconnect", action="store_true", help="for each call")
parser.add_argument("--ca")
parser.add_argument("--host", default=os.environ["REBOUND_HOST"])
parser.add_argument("--login", help="the words after AUTH")
parser.add_argument("--sentinel-login", help="the same for a Sentinel")
parser.add_argument("--timeout", type=float, default=1)
parser.add_argument("--calls", type=int)
parser.add_argument("--pause", type=float, default=0.25, help="the seconds between calls")
options = parser.parse_args()

context = ssl.create_default_context(cafile=options.ca) if not options.plain else None
if context and options.tls12:
    context.maximum_version = ssl.TLSVersion.TLSv1_2
if context and options.verify_afterwards:
    context.check_hostname = False


class Connection:
    def __init__(self, host: str, port: int, login: str | None) -> None:
        self.link = socket.create_connection((host, port), options.timeout)
        if context:
            self.link = context.wrap_socket(self.link, server_hostname=host)
            names = (self.link.getpeercert() or {})["subjectAltName"]
            if all(name[1] != host for name in names):
                self.link.close()
                raise ConnectionError("wrong name")
            binding = hashlib.sha256(self.link.get_channel_binding() or b"").hexdigest()[:8]
            report(f"{self.link.version()} with {host}", binding)
        self.replies = self.link.makefile("rb")
        self.call(f"AUTH {login}" if login else "PING")

    def call(self, request: str) -> list[str]:
        self.link.sendall(f"{request}\r\n".encode())
        return self.read()

    def read(self) -> list[str]:
        line = self.replies.readline().decode().strip()
        if not line or line[0] == "-":
            raise ConnectionError(line or "closed")
        if line[0] == "*":
            return [word for _ in range(int(line[1:])) for word in self.read()]
        return [self.replies.readline().decode().strip()] if line[0] == "$" else [line]


reported: set[str] = set()


def report(outcome: str, detail: str = "") -> None:
    if outcome not in reported:
        reported.add(outcome)
        print(outcome, detail)


def find_primary() -> tuple[str, int]:
    if os.environ["REBOUND_MODE"] != "sentinel":
        return options.host, 6379
    sentinel = Connection("localhost", 26379, options.sentinel_login)
    host, port = sentinel.call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")
    return host, int(port)


print("starts")
end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
connection = None
redirect = None
calls = 0
while time.monotonic() < end and calls != options.calls:
    calls += 1
    try:
        connection = connection or Connection(*(redirect or find_primary()), options.login)
        connection.call("CLIENT CAPA redirect")
        connection.call(f"SET order:{calls} paid")
        report("served again" if any("failed" in line for line in reported) else "served")
        if options.reconnect:
            connection = None
    except OSError as error:
        report(f"failed: {error}")
        connection = None
        if str(error).startswith("-REDIRECT"):
            host, _, port = str(error).split()[1].partition(":")
            redirect = host, int(port)
    time.sleep(options.pause)
