"""Writes twenty times a second through Sentinel with redis-py. The argument is `tls` or `plain`."""

import contextlib
import os
import sys
import time

import redis

OPTIONS = {"ssl": sys.argv[1] == "tls", "socket_timeout": 3, "socket_connect_timeout": 1}


def main() -> None:
    addresses = [text.split(":") for text in os.environ["REBOUND_SENTINELS"].split(",")]
    sentinels = [(host, int(port)) for host, port in addresses]
    sentinel = redis.Sentinel(sentinels, sentinel_kwargs=OPTIONS, **OPTIONS)
    client = sentinel.master_for(os.environ["REBOUND_SERVICE"])

    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    while time.monotonic() < end:
        with contextlib.suppress(redis.RedisError):
            client.set("now", time.time())
        time.sleep(0.05)


if __name__ == "__main__":
    main()
