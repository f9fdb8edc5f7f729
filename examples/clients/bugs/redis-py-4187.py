"""Two threads that share a Sentinel pool of two connections, which must always be enough."""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import redis

addresses = (address.split(":") for address in os.environ["REBOUND_SENTINELS"].split(","))
sentinel = redis.Sentinel([(host, int(port)) for host, port in addresses], socket_timeout=1)
client = sentinel.master_for(os.environ["REBOUND_SERVICE"], max_connections=2)
deadline = time.monotonic() + float(os.environ["REBOUND_SECONDS"])


def consume(queue: str, delay: float) -> None:
    time.sleep(delay)
    while time.monotonic() < deadline:
        try:
            client.blpop([queue], timeout=0.5)
        except redis.exceptions.MaxConnectionsError:
            raise
        except redis.RedisError:
            time.sleep(0.1)


with ThreadPoolExecutor() as threads:
    list(threads.map(consume, ["a", "b"], [0, 0.25]))
