"""Applies a whole Python recipe, and sends a command to a port that refuses connections."""

import runpy
import socket
import sys
from collections.abc import Callable
from pathlib import Path

import redis

BACKENDS = {
    "django_cache.py": "django.core.cache.backends.redis.RedisCache",
    "django_redis_cache.py": "django_redis.cache.RedisCache",
}


def prepare_call(recipe: Path, port: int) -> Callable[[], object]:
    url = f"redis://127.0.0.1:{port}/0"
    if recipe.name == "celery_config.py":
        from celery import Celery

        app = Celery(broker=url, backend=url)
        runpy.run_path(str(recipe), {"app": app})
        return lambda: app.AsyncResult("task").state

    if recipe.name in BACKENDS:
        from django.conf import settings
        from django.core.cache import cache

        caches = {"default": {"BACKEND": BACKENDS[recipe.name], "LOCATION": url}}
        runpy.run_path(str(recipe), {"CACHES": caches})
        settings.configure(CACHES=caches)
        return lambda: cache.set("key", 1)

    names = runpy.run_path(str(recipe))
    if sys.argv[2:] == ["cluster"]:
        return lambda: names["connect_cluster"]([("127.0.0.1", port)])
    return lambda: names["connect_url"](url).set("key", 1)


with socket.socket() as reserved:
    reserved.bind(("127.0.0.1", 0))
    try:
        prepare_call(Path(sys.argv[1]), reserved.getsockname()[1])()
    except (redis.ConnectionError, redis.exceptions.RedisClusterException):
        print("the recipe works")
