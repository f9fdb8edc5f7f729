"""A client of the control address of `rebound test --on-request`."""

from __future__ import annotations

import os
import socket


class ReboundError(Exception):
    """Rebound has refused a command, or the servers have not recovered."""


def _addresses(variable: str) -> list[tuple[str, int]]:
    parts = (one.rpartition(":") for one in os.environ[variable].split(",") if one)
    return [(host, int(port)) for host, _, port in parts]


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
        parts = [it.encode(errors="replace") if isinstance(it, str) else it for it in words]
        request = b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)
        with socket.create_connection(self._control, None) as link, link.makefile("rb") as replies:
            link.sendall(b"*%d\r\n%b" % (len(parts), request))
            reply = replies.readline().decode().strip()
        if not reply.startswith("+"):
            raise ReboundError(reply.removeprefix("-ERR "))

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
        self.send("WAIT-RECOVERED")

    def reset(self) -> None:
        """Ends all faults, and deletes all data."""
        __tracebackhide__ = True
        self.send("RESET")
