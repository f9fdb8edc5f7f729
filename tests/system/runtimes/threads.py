"""Four threads that share one connection pool, and sleep for random times."""

import contextlib
import os
import random
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import redis

addresses = (text.split(":") for text in os.environ["REBOUND_SENTINELS"].split(","))
sentinel = redis.Sentinel([(host, int(port)) for host, port in addresses])
client = sentinel.master_for(os.environ["REBOUND_SERVICE"], socket_timeout=0.5)
end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])


def work(number):
    while time.monotonic() < end:
        with contextlib.suppress(redis.RedisError):
            client.set(f"key:{number}", uuid.uuid4().hex)
        time.sleep(random.uniform(0, 0.1))


with ThreadPoolExecutor(4) as pool:
    list(pool.map(work, range(4)))
