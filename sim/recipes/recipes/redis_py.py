# Recipe: redis-py 8.2.1
# Price: Calls raise errors during a failover, and the caller must handle them. A write that
#   failed may have run. A subscriber misses messages until it is back, and a job can be
#   handled twice.
# Limit (standalone): The library does not follow REDIRECT, so it needs a name that moves.

# --- all
import socket
import sys

# --- subscriber
import time
from collections.abc import Iterator

# --- all
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry  # With asyncio, import it from redis.asyncio.retry.

# The longest time for which a command blocks or runs. A call that blocks without a limit
# needs socket_timeout=None, because the default can be 5 s.
LONGEST_COMMAND_SECONDS = 2

OPTIONS: dict[str, Any] = {
    # [timeout] Closes the connection to a server that has gone silent.
    "socket_timeout": LONGEST_COMMAND_SECONDS + 1,
    # [connect] Gives up on an address that does not answer.
    "socket_connect_timeout": 1,
    # [dead-connection] Notices a lost host after 5 s, even in a call without a timeout.
    "socket_keepalive": True,
    "socket_keepalive_options": {
        socket.TCP_KEEPIDLE: 2, socket.TCP_KEEPINTVL: 1, socket.TCP_USER_TIMEOUT: 5000,
    } if sys.platform == "linux" else {},
    # [resend] A retry can repeat a write. Omit this if your callers catch no errors.
    "retry": Retry(NoBackoff(), 0),
}


# --- dns, standalone
# Pass a password as `extra`. from_url() takes the same options. It has no retries by
# default, but retry_on_error without `retry` makes it resend after any network error.
def connect(host: str, port: int, **extra: Any) -> redis.Redis:
    return redis.Redis(
        host, port, **OPTIONS, **extra,
        # [readonly, dns] Closes the connection to a demoted primary.
        retry_on_error=[redis.ReadOnlyError],
    )


# --- sentinel
def connect_sentinel(sentinels: list[tuple[str, int]], service: str, **extra: Any) -> Any:
    sentinel = redis.Sentinel(
        sentinels,
        # [sentinel] Moves on from a silent Sentinel. Add the Sentinels' password here.
        sentinel_kwargs={
            "socket_timeout": 1, "socket_connect_timeout": 1,
            "retry": Retry(NoBackoff(), 0),
        },
    )
    return sentinel.master_for(service, **OPTIONS, **extra)


# --- cluster
def connect_cluster(seeds: list[tuple[str, int]], **extra: Any) -> redis.RedisCluster:
    return redis.RedisCluster(
        **OPTIONS, **extra,
        # [topology] Name several nodes, so that one can always supply the slot map.
        startup_nodes=[redis.cluster.ClusterNode(host, port) for host, port in seeds],
    )


# --- subscriber
# [subscriber] Replaces PubSub.listen(). health_check_interval never waits for its PONG.
def listen(client: Any, channel: str) -> Iterator[Any]:
    while True:
        try:
            if isinstance(client, redis.RedisCluster):
                client.nodes_manager.initialize()
            with client.pubsub() as pubsub:
                pubsub.subscribe(channel)
                while message := pubsub.get_message(timeout=LONGEST_COMMAND_SECONDS + 1):
                    while message:
                        if message["type"] == "message":
                            yield message["data"]
                        message = pubsub.get_message(timeout=1)
                    pubsub.ping()
        except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
            print(f"Subscribing again after {error!r}", file=sys.stderr)
            time.sleep(0.2)


# --- worker
# [job] Keeps a job in `taken`, this worker's list in the queue's slot, until it is done.
def work_once(client: Any, queue: str, taken: str, handle: Any) -> None:
    job = client.lindex(taken, 0)
    if job is None:
        job = client.blmove(queue, taken, LONGEST_COMMAND_SECONDS)
    if job is not None:
        handle(job)
        client.lrem(taken, 1, job)
