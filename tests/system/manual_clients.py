"""A writing client, and a relay that stalls a hand-over, for the tests of the procedures."""

import itertools
import socket
import threading
from contextlib import ExitStack, suppress
from typing import Literal

from plain_servers import HOST, PlainProcess

# The hash tag of all keys. Its slot belongs to the first primary of a cluster.
TAG = "{b}"


class Writer:
    """Offers new keys to every server, so that any second primary gets writes too."""

    def __init__(self, servers: list[PlainProcess]) -> None:
        self.servers = servers
        self.acknowledged: list[str] = []
        self.numbers = itertools.count()
        self.stopped = threading.Event()

    def start(self) -> None:
        """Writes in the background, until `stop`."""
        self.stopped = threading.Event()
        for server in self.servers:
            threading.Thread(target=self._run, args=(server, self.stopped), daemon=True).start()

    def stop(self) -> None:
        """Sends no further write. One that a server has paused can still be acknowledged."""
        self.stopped.set()

    def write(self, server: PlainProcess) -> None:
        """Offers one key."""
        key = f"{TAG}{next(self.numbers)}"
        # There is no timeout, because a paused write counts once it is acknowledged.
        with socket.create_connection((HOST, server.port)) as connection:
            connection.sendall(f"AUTH probe probe\r\nSET {key} 1\r\n".encode())
            with connection.makefile("rb") as replies:
                replies.readline()
                if replies.readline().startswith(b"+OK"):
                    self.acknowledged.append(key)

    def count_missing(self, server: PlainProcess) -> int:
        """Returns the number of acknowledged keys that the server lacks."""
        keys = list(self.acknowledged)
        batches = [keys[start : start + 1000] for start in range(0, len(keys), 1000)]
        found = [server.ask(f"EXISTS {' '.join(batch)}") for batch in batches]
        return len(keys) - sum(int(reply.removeprefix(":")) for reply in found)

    def find_missing(self, server: PlainProcess) -> set[str]:
        """Returns the acknowledged keys that the server lacks."""
        return {key for key in list(self.acknowledged) if server.ask(f"EXISTS {key}").startswith(":0")}

    def _run(self, server: PlainProcess, stopped: threading.Event) -> None:
        while not stopped.wait(0.1):
            with suppress(OSError):
                self.write(server)


class HandOverRelay:
    """Forwards connections to a replica, but drops `PSYNC … FAILOVER` or the replies to it."""

    def __init__(self, port: int, drops: Literal["request", "reply"], cleanup: ExitStack) -> None:
        self.target_port, self.drops = port, drops
        self.has_dropped = threading.Event()
        self.listener = cleanup.enter_context(socket.create_server((HOST, 0)))
        self.port = int(self.listener.getsockname()[1])
        cleanup.callback(self.listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        is_cut = threading.Event()
        address = (HOST, self.target_port)
        with suppress(OSError), client, socket.create_connection(address) as server:
            threading.Thread(target=self._reply, args=(server, client, is_cut), daemon=True).start()
            while data := client.recv(65536):
                if b"FAILOVER" in data:
                    is_cut.set()
                    self.has_dropped.set()
                if self.drops == "reply" or not is_cut.is_set():
                    server.sendall(data)
            server.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def _reply(server: socket.socket, client: socket.socket, is_cut: threading.Event) -> None:
        with suppress(OSError):
            while data := server.recv(65536):
                if not is_cut.is_set():
                    client.sendall(data)
            if not is_cut.is_set():
                client.shutdown(socket.SHUT_RDWR)
