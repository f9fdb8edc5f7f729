"""A client of the control address of `rebound test --on-request`."""

from __future__ import annotations

import contextlib
import os
import socket
import sys
import warnings


class ReboundError(Exception):
    """Rebound has refused a command, or the servers have not recovered."""


def _addresses(variable: str) -> list[tuple[str, int]]:
    parts = (one.rpartition(":") for one in os.environ[variable].split(",") if one)
    return [(host, int(port)) for host, _, port in parts]


def _is_in_event_loop() -> bool:
    # The import is slow, and no loop can run without it.
    if "asyncio" not in sys.modules:
        return False

    try:
        sys.modules["asyncio"].get_running_loop()
    except RuntimeError:
        return False
    return True


class ReboundWarning(UserWarning):
    """A test has passed, although its failover caused harm."""


class Rebound:
    """The addresses of the simulated deployment, and the commands that disturb it."""

    def __init__(self) -> None:
        self._control = _addresses("REBOUND_CONTROL")[0]
        self.mode = os.environ["REBOUND_MODE"]
        self.host, self.port = os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"])
        self.nodes, self.sentinels = _addresses("REBOUND_NODES"), _addresses("REBOUND_SENTINELS")
        self.service = os.environ["REBOUND_SERVICE"]
        self.password = os.environ.get("REBOUND_PASSWORD")

    def send(self, *words: str | bytes) -> None:
        """Sends a command, and waits for its reply."""
        __tracebackhide__ = True
        request = b"*%d\r\n" % len(words)
        for word in words:
            part = word.encode(errors="replace") if isinstance(word, str) else word
            request += b"$%d\r\n%b\r\n" % (len(part), part)

        reply = b""
        with contextlib.closing(self._connect()) as link:
            link.sendall(request)
            while b"\n" not in reply and (received := link.recv(4096)):
                reply += received

        if not reply.startswith(b"+"):
            raise ReboundError(reply.decode().strip().removeprefix("-ERR "))

    def failover(
        self,
        name: str,
        key: str | bytes | None = None,
        *,
        before: str | None = None,
        during: str | None = None,
        after: str | None = None,
    ) -> None:
        """Starts a failover in the shard of `key`, or arms it for a request such as "SET a:*"."""
        __tracebackhide__ = True
        stages = {"BEFORE": before, "DURING": during, "AFTER": after}
        places: list[tuple[str | bytes, ...]] = [] if key is None else [(key,)]
        places += [(stage, pattern) for stage, pattern in stages.items() if pattern is not None]
        if len(places) > 1:
            raise TypeError("failover() takes only one of key, before, during and after")
        self.send("FAILOVER", name, *(places[0] if places else ()))

    def wait_recovered(self) -> None:
        """Blocks in virtual time until the servers can serve again."""
        __tracebackhide__ = True
        if _is_in_event_loop():
            self._report_blocked_loop(
                "wait_recovered() blocks the event loop, so no task meets the outage: "
                "use `await rebound.wait_recovered_async()`"
            )
        self.send("WAIT-RECOVERED")

    async def wait_recovered_async(self) -> None:
        """Waits until the servers can serve again, while asyncio's other tasks run."""
        __tracebackhide__ = True
        import asyncio
        from concurrent.futures import ThreadPoolExecutor

        # The application may need every thread of the default executor, as for its DNS lookups.
        executor = ThreadPoolExecutor(1)
        try:
            await asyncio.wrap_future(executor.submit(self.send, "WAIT-RECOVERED"))
        finally:
            executor.shutdown(wait=False)

    def reset(self) -> None:
        """Ends all faults, and deletes all data."""
        __tracebackhide__ = True
        self.send("RESET")

    def _connect(self) -> socket.SocketType:
        return socket.create_connection(self._control, None)

    def _report_blocked_loop(self, message: str) -> None:
        warnings.warn(message, RuntimeWarning, stacklevel=3)
