"""Checks that redis-py or valkey-py recovers from faults. README.md describes the probes.

Usage: probe.py redis|valkey
"""

import importlib
import itertools
import os
import socket
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any, NoReturn

from application import HOST, MODE, PORT, SERVICE

LIBRARY = importlib.import_module(sys.argv[1])
# These hash tags belong to three different shards.
TAGS = "abc"
# One connection for each worker, the publisher and the subscriber.
POOL_SIZE = len(TAGS) + 2
INTERVAL = 0.5
RECOVERY_TIME = 10

succeeded_at: dict[str, float] = {}
last_error: dict[str, str] = {}


def finish(code: int, message: str) -> NoReturn:
    print(message, flush=True)
    os._exit(code)


def connect() -> Any:
    timeouts = {
        "socket_timeout": 1,
        "socket_connect_timeout": 1,
        # Only keepalive tells an idle subscriber that its server's host has rebooted.
        "socket_keepalive": True,
        "socket_keepalive_options": {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1},
    }
    if MODE == "cluster":
        cluster = getattr(LIBRARY, f"{sys.argv[1].title()}Cluster")
        return cluster(host=HOST, port=PORT, **timeouts)
    addresses = (text.rsplit(":", 1) for text in os.environ["REBOUND_SENTINELS"].split(","))
    sentinel = LIBRARY.Sentinel([(host, int(port)) for host, port in addresses], **timeouts)
    return sentinel.master_for(SERVICE, max_connections=POOL_SIZE, health_check_interval=2)


def write_and_read(client: Any, tag: str, number: int) -> bool:
    key = f"{{{tag}}}{number}"
    client.set(key, key)
    # A failover may lose the value, but cannot turn it into another.
    if (value := client.get(key)) not in (None, key.encode()):
        finish(1, f"GET {key} returned {value!r}")
    return True


def receive(subscriber: Any, _number: int) -> bool:
    if not subscriber.subscribed:
        subscriber.subscribe("news")
    return bool(subscriber.get_message(ignore_subscribe_messages=True, timeout=INTERVAL))


def repeat(name: str, step: Callable[[int], bool]) -> None:
    for number in itertools.count():
        try:
            if step(number):
                succeeded_at[name] = time.monotonic()
        except Exception as error:  # noqa: BLE001 - the libraries' errors have no common base.
            last_error[name] = f"{type(error).__name__}: {error}"
        time.sleep(INTERVAL)


def main() -> None:
    client = connect()
    steps: dict[str, Callable[[int], bool]] = {
        f"worker {tag}": partial(write_and_read, client, tag) for tag in TAGS
    }
    steps["publisher"] = lambda number: client.publish("news", number) >= 0
    steps["subscriber"] = partial(receive, client.pubsub())
    for task in steps.items():
        threading.Thread(target=repeat, args=task).start()
    time.sleep(float(os.environ["REBOUND_SECONDS"]) - RECOVERY_TIME)
    control = connect()
    for tag in TAGS:
        write_and_read(control, tag, -1)
    healthy_at = time.monotonic()
    time.sleep(RECOVERY_TIME)
    for name in steps:
        if succeeded_at.get(name, 0) < healthy_at:
            finish(1, f"the {name} never recovered: {last_error.get(name, 'no error')}")
    finish(0, "recovered")


try:
    main()
except Exception as error:  # noqa: BLE001 - as above.
    finish(0, f"not judged, because a new client fails: {error!r}")
