"""A slow link to a healthy server. All connections share its bandwidth for replies."""

import socket
import time
from contextlib import suppress
from threading import Lock, Thread

# The 30 MB of the backlog take 12 s.
BYTES_PER_SECOND = 2_500_000
CHUNK_BYTES = 100_000


class Relay:
    def __init__(self, server: tuple[str, int]) -> None:
        self.server = server
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=512)
        self.port = self.listener.getsockname()[1]
        self.busy_until = 0.0
        self.lock = Lock()
        Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            server = socket.create_connection(self.server)
            Thread(target=self.copy, args=(client, server, False), daemon=True).start()
            Thread(target=self.copy, args=(server, client, True), daemon=True).start()

    def copy(self, source: socket.socket, target: socket.socket, is_slow: bool) -> None:
        with suppress(OSError):
            while chunk := source.recv(CHUNK_BYTES):
                if is_slow:
                    time.sleep(self.reserve(len(chunk)))
                target.sendall(chunk)

        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def reserve(self, size: int) -> float:
        """Queues bytes on the link, and returns the seconds until they have crossed it."""
        with self.lock:
            now = time.monotonic()
            self.busy_until = max(self.busy_until, now) + size / BYTES_PER_SECOND
            return self.busy_until - now
