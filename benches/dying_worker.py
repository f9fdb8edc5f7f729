"""A service with two threads, one of which ends at its first error, for failing_test_cost.py."""

import os
import threading
import time

import redis

END = time.time() + float(os.environ["REBOUND_SECONDS"])


def work(key: str, survives_errors: bool) -> None:
    number = 0
    while time.time() < END:
        number += 1
        try:
            host = os.environ["REBOUND_HOST"]
            redis.Redis(host, socket_timeout=1, socket_connect_timeout=1, retry=None).set(key, number)
        except redis.RedisError:
            if not survives_errors:
                return
        time.sleep(0.5)


threading.Thread(target=work, args=("jobs", False)).start()
work("beat", True)
