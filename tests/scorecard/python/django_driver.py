"""The scorecard's workloads for Django's own cache and for django-redis."""

import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import driving
from django.conf import settings
from django.core.cache import cache
from driving import call, paced, report, reporting_errors

BACKENDS = {
    "django": "django.core.cache.backends.redis.RedisCache",
    "django-redis": "django_redis.cache.RedisCache",
}


def build_cache_settings() -> dict[str, Any]:
    backend = BACKENDS[driving.NAME]
    prefix = f"rediss://:{driving.PASSWORD}@" if driving.PASSWORD else "redis://"
    if driving.MODE != "sentinel":
        host, port = driving.primary_address()
        return {"BACKEND": backend, "LOCATION": f"{prefix}{host}:{port}"}

    options: dict[str, Any] = {
        "CLIENT_CLASS": "django_redis.client.SentinelClient",
        "CONNECTION_FACTORY": "django_redis.pool.SentinelConnectionFactory",
        "SENTINELS": driving.addresses("REBOUND_SENTINELS"),
    }
    if driving.PASSWORD:
        options["PASSWORD"] = driving.PASSWORD
        options["CONNECTION_POOL_KWARGS"] = {"ssl": True}
        options["SENTINEL_KWARGS"] = driving.sentinel_login()
    location = f"redis://{os.environ['REBOUND_SERVICE']}/0"
    return {"BACKEND": backend, "LOCATION": location, "OPTIONS": options}


def count(key: str) -> object:
    cache.set(key, 0)
    return cache.incr(key)


def sequential() -> None:
    for number in paced(0.25):
        call("sequential", number, count, f"sequential:{number}")


def overlapping() -> None:
    threads = ThreadPoolExecutor(32)
    for number in paced(0.25):
        threads.submit(call, "overlapping", number, count, f"overlapping:{number}")


def batch() -> None:
    for number in paced(0.5):
        key = f"batch:{number}"
        with reporting_errors("batch", number):
            cache.get(key)
            # This is the cache's only transaction.
            cache.set_many({key: 0})
            report("batch", "ok", number, cache.incr(key))


def backlog() -> None:
    cache.set("large", driving.BACKLOG_VALUE)
    numbers = range(1, driving.BACKLOG_CALLS + 1)

    # The cache has no pipeline for reads, so a web server's threads share the work.
    with ThreadPoolExecutor(32) as threads:
        for number in numbers:
            threads.submit(call, "backlog", number, lambda: len(cache.get("large", b"")))


def herd_member(index: int) -> None:
    time.sleep(index * driving.HERD_SPACING_SECONDS)
    for number in paced(1):
        call("herd", index, count, f"herd:{index}:{number}")


if __name__ == "__main__":
    module = driving.paste_excerpt(CACHES={"default": build_cache_settings()})
    settings.configure(CACHES=module["CACHES"])

    steady = [sequential, overlapping, batch]
    cases: dict[str, list[Callable[[], None]]] = {
        "steady": steady,
        "idle": steady,
        "backlog": [backlog],
        "herd": [partial(herd_member, index) for index in range(driving.HERD_CLIENTS)],
    }
    driving.run_threads(*cases[driving.CASE])
