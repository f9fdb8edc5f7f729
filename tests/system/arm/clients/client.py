"""A redis-py client that writes random values, rarely enough for an emulated machine."""

import os
import time
import uuid

import redis

client = redis.Redis(os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]), socket_timeout=1)
end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
while time.monotonic() < end:
    try:
        client.set(uuid.uuid4().hex, time.time_ns())
    except redis.RedisError as error:
        print(error, flush=True)
    time.sleep(0.5)
