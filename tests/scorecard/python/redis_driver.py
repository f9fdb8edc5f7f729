"""The scorecard's workloads for redis-py and valkey-py."""

import importlib
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import driving
from driving import call, paced, report, reporting_errors

PACKAGE = driving.NAME.removesuffix("-py")
library = importlib.import_module(PACKAGE)
recipe = driving.paste_excerpt()


def connect() -> Any:
    extra: dict[str, Any] = {}
    if driving.PASSWORD:
        extra = {"ssl": True, "password": driving.PASSWORD}

    if driving.MODE == "sentinel":
        sentinels = driving.addresses("REBOUND_SENTINELS")
        service = os.environ["REBOUND_SERVICE"]
        if driving.PASSWORD:
            extra["sentinel_kwargs"] = driving.sentinel_login()
        if driving.USES_RECIPE:
            return recipe["connect_sentinel"](sentinels, service, **extra)
        return library.Sentinel(sentinels, **extra).master_for(service)

    if driving.MODE == "cluster":
        seeds = driving.addresses("REBOUND_NODES")
        if driving.USES_RECIPE:
            return recipe["connect_cluster"](seeds, **extra)
        nodes = [library.cluster.ClusterNode(*seed) for seed in seeds]
        return getattr(library, f"{PACKAGE.title()}Cluster")(startup_nodes=nodes, **extra)

    build = recipe["connect"] if driving.USES_RECIPE else getattr(library, PACKAGE.title())
    return build(*driving.primary_address(), **extra)


def start_consumer(workload: str, step: Callable[[], None]) -> None:
    def consume() -> None:
        while True:
            with reporting_errors(workload, 0):
                while True:
                    step()
            time.sleep(0.25)

    threading.Thread(target=consume).start()


def incr(client: Any, key: str) -> object:
    # The method incr() sends INCRBY, but the failovers are armed for INCR.
    return client.execute_command("INCR", key)


def pop(client: Any, timeout: int) -> None:
    if popped := client.blpop("{bar}:jobs", timeout):
        report("worker", "received", popped[1])


def sequential() -> None:
    client = connect()
    for number in paced(0.25):
        call("sequential", number, incr, client, f"{{bar}}:sequential:{number}")


def overlapping() -> None:
    client = connect()
    threads = ThreadPoolExecutor(32)
    for number in paced(0.25):
        threads.submit(call, "overlapping", number, incr, client, f"{{bar}}:overlapping:{number}")


def worker() -> None:
    producer = connect()
    start_consumer("worker", partial(pop, connect(), 2))
    for number in paced(0.5):
        call("worker", number, producer.rpush, "{bar}:jobs", number)


def subscriber() -> None:
    producer = connect()
    consumer = connect()
    pubsub = consumer.pubsub(ignore_subscribe_messages=True)

    def receive() -> None:
        if not pubsub.subscribed:
            pubsub.subscribe("{bar}:news")
        elif message := pubsub.get_message(timeout=1):
            report("subscriber", "received", message["data"])

    start_consumer("subscriber", receive)
    time.sleep(0.4)
    for number in paced(0.5):
        call("subscriber", number, producer.publish, "{bar}:news", number)


def batch() -> None:
    client = connect()
    has_transactions = PACKAGE == "redis" or driving.MODE != "cluster"

    for number in paced(0.5):
        key = f"{{bar}}:batch:{number}"
        is_transaction = has_transactions and number % 2 == 0
        with reporting_errors("batch", number):
            pipeline = client.pipeline(transaction=is_transaction)
            pipeline.get(key)
            pipeline.incrby(key, 1)
            report("batch", "ok", number, pipeline.execute()[1])


def backlog() -> None:
    client = connect()
    client.set("{bar}:large", driving.BACKLOG_VALUE)

    numbers = range(1, driving.BACKLOG_CALLS + 1)
    pipeline = client.pipeline(transaction=False)
    for _ in numbers:
        pipeline.get("{bar}:large")

    with reporting_errors("backlog", *numbers):
        for number, value in zip(numbers, pipeline.execute(), strict=True):
            report("backlog", "ok", number, len(value))


def endless() -> None:
    producer = connect()
    start_consumer("worker", partial(pop, connect(), 0))
    for number, pause in enumerate(driving.ENDLESS_PAUSES, 1):
        time.sleep(pause)
        call("worker", number, producer.rpush, "{bar}:jobs", number)


def herd_member(index: int) -> None:
    time.sleep(index * driving.HERD_SPACING_SECONDS)
    client = connect()
    for number in paced(1):
        call("herd", index, incr, client, f"{{bar}}:herd:{index}:{number}")


if __name__ == "__main__":
    steady = [sequential, overlapping, worker, subscriber, batch]
    cases: dict[str, list[Callable[[], None]]] = {
        "steady": steady,
        "idle": steady,
        "backlog": [backlog],
        "endless": [endless],
        "herd": [partial(herd_member, index) for index in range(driving.HERD_CLIENTS)],
    }
    driving.run_threads(*cases[driving.CASE])
