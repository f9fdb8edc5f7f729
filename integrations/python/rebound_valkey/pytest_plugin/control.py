"""The plugin's clients of the control address."""

from __future__ import annotations

import json
import socket
from typing import NoReturn

import pytest

from .. import Rebound
from .messages import MessageKind

# pytest-socket, gevent and mocks replace `socket.socket`, but not its base class.
_PlainSocket = socket.SocketType


class PluginControl(Rebound):
    """The client for the plugin's own commands, which works whatever a test has patched."""

    def __init__(self, deployment: Rebound) -> None:
        vars(self).update(vars(deployment))

    def attach(self, kind: MessageKind, value: object) -> None:
        self.send("ATTACH", kind.value + json.dumps(value, default=str))

    def fail(self, message: str) -> NoReturn:
        """Fails the current test, even if the application or a task swallows the exception."""
        __tracebackhide__ = True
        self.send("FAILED", message.partition("\n")[0])
        pytest.fail(message)

    def _connect(self) -> socket.SocketType:
        link = _PlainSocket()
        link.settimeout(None)
        link.connect(self._control)
        return link


class StrictRebound(Rebound):
    """The fixture of a marked test."""

    def __init__(self, deployment: Rebound) -> None:
        vars(self).update(vars(deployment))

    def _report_blocked_loop(self, message: str) -> None:
        __tracebackhide__ = True
        PluginControl(self).fail(message)
