"""Fixtures for the tests of the installed plugin, which `tests/system/runners/run.sh` runs."""

import socket
import sys

import pytest

# An application that is cheaper to import than a client library.
SHOP = """
import os, socket

def call(command):
    with socket.create_connection((os.environ["REBOUND_HOST"], 6379)) as link:
        link.sendall(command.encode() + b"\\r\\n")
        return link.recv(1000).decode().strip()

def survive(rebound, failover="crash"):
    rebound.failover(failover)
    rebound.wait_recovered()
    assert call("SET order 1") == "+OK"
"""


@pytest.fixture
def run(pytester, monkeypatch):
    """Runs pytest on the source of a test module, with the model and only the named plugins."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv("CI", raising=False)
    pytester.makepyfile(shop=SHOP)

    def run(source, *options, plugins=(), settings=""):
        loaded = " ".join(f"-p {name}" for name in ("rebound", *plugins))
        pytester.makeini(
            f"[pytest]\naddopts = {loaded} -ra --strict-markers --strict-config --junitxml=j.xml\n"
            f"rebound_args = --version 9.1 --seed 2\n{settings}"
        )
        pytester.makepyfile(test_shop=f"import os, time, pytest, shop\n{source}")
        return pytester.run(sys.executable, "-m", "pytest", *options)

    return run


@pytest.fixture
def real_server():
    """A listener outside the simulation."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setblocking(False)
        yield listener
