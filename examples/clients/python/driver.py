"""Runs the workloads of the scorecard with redis-py or valkey-py.

Usage: driver.py LIBRARY defaults|recipe [WORKLOAD,...]
"""

import importlib
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

PACKAGE = sys.argv[1].removesuffix("-py")
USES_RECIPE = {"defaults": False, "recipe": True}[sys.argv[2]]
CHOSEN = sys.argv[3].split(",") if len(sys.argv) > 3 else []
IS_HEALTHY = CHOSEN == ["healthy"]
START = time.monotonic()

library = importlib.import_module(PACKAGE)
recipe = importlib.import_module(f"recipes.{PACKAGE}_py")


def addresses(variable: str) -> list[tuple[str, int]]:
    pairs = (address.split(":") for address in os.environ[variable].split(","))
    return [(host, int(port)) for host, port in pairs]


def connect() -> Any:
    if os.environ["REBOUND_MODE"] == "sentinel":
        sentinels = addresses("REBOUND_SENTINELS")
        service = os.environ["REBOUND_SERVICE"]
        if USES_RECIPE:
            return recipe.connect_sentinel(sentinels, service)
        return library.Sentinel(sentinels).master_for(service)

    if os.environ["REBOUND_MODE"] == "cluster":
        seeds = addresses("REBOUND_NODES")
        if USES_RECIPE:
            return recipe.connect_cluster(seeds)
        nodes = [library.cluster.ClusterNode(*seed) for seed in seeds]
        return getattr(library, f"{PACKAGE.title()}Cluster")(startup_nodes=nodes)

    build = recipe.connect if USES_RECIPE else getattr(library, PACKAGE.title())
    return build(os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))


def report(workload: str, outcome: str, number: int | bytes, detail: object = "") -> None:
    line = f"EVENT {time.time_ns() // 10**6} {workload} {outcome} {int(number)} {detail}\n"
    os.write(sys.stdout.fileno(), line.encode())


def paced(pause: float) -> Iterator[int]:
    """Yields the numbers of the calls. After 5 s, a healthy run idles and then slows down."""
    for number in itertools.count(1):
        yield number
        elapsed = time.monotonic() - START
        time.sleep(max(17 - elapsed, 1) if IS_HEALTHY and elapsed > 5 else pause)


def call(workload: str, number: int, command: Callable[..., object], *arguments: object) -> None:
    try:
        report(workload, "ok", number, command(*arguments))
    except Exception as error:  # noqa: BLE001 - Every error is a result.
        report(workload, "error", number, repr(error))


def consume(workload: str, step: Callable[[], None]) -> None:
    while True:
        try:
            step()
        except Exception as error:  # noqa: BLE001 - Every error is a result.
            report(workload, "error", 0, repr(error))
            time.sleep(0.25)


def incr(client: Any, key: str) -> object:
    # The method incr() sends INCRBY, but the failovers are armed for INCR.
    return client.execute_command("INCR", key)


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
    consumer = connect()
    handle = partial(report, "worker", "received")

    def pop() -> None:
        if USES_RECIPE:
            recipe.work_once(consumer, "{bar}:jobs", "{bar}:taken", handle)
        elif popped := consumer.blpop("{bar}:jobs", 2):
            handle(popped[1])

    threading.Thread(target=consume, args=("worker", pop)).start()
    for number in paced(0.5):
        call("worker", number, producer.rpush, "{bar}:jobs", number)


def subscriber() -> None:
    producer = connect()
    consumer = connect()
    pubsub = consumer.pubsub(ignore_subscribe_messages=True)

    def receive() -> None:
        if USES_RECIPE:
            for data in recipe.listen(consumer, "{bar}:news"):
                report("subscriber", "received", data)
        elif not pubsub.subscribed:
            pubsub.subscribe("{bar}:news")
        elif message := pubsub.get_message(timeout=1):
            report("subscriber", "received", message["data"])

    threading.Thread(target=consume, args=("subscriber", receive)).start()
    time.sleep(0.4)
    for number in paced(0.5):
        call("subscriber", number, producer.publish, "{bar}:news", number)


def main() -> None:
    workloads = {run.__name__: run for run in (sequential, overlapping, worker, subscriber)}
    for name in workloads if IS_HEALTHY or not CHOSEN else CHOSEN:
        threading.Thread(target=workloads[name], daemon=True).start()

    time.sleep(float(os.environ["REBOUND_SECONDS"]))
    # An orderly exit would wait for calls that are stuck.
    os._exit(0)


if __name__ == "__main__":
    main()
