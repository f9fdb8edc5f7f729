# Recipe: redis-py 8.2.1
# Requires: 5.0
# Recovery: 10 s
# Recovery (cluster): 15 s
# Price (timeout): A call that waits longer for its reply fails.
# Price (connect): A slower connection attempt fails.
# Price (readonly): The refused call can still fail. Without the "retry" below, it turns on
#   resends.
# Price (resend): Calls raise errors in a failover, and a failed write may have run.
# Price (dead-connection): An idle connection sends a keepalive probe every 4 s.
# Price (sentinel): A Sentinel that takes over 2 s is skipped.
# Subscription (since 8.1): Before 8.1, socket_timeout also ends PubSub.listen() on a quiet
#   channel. Set it only on clients that do not listen, to 5 s more than their longest call.
# Limit (standalone, redirect): The library does not follow REDIRECT, so it needs a name
#   that moves.
# Limit (subscriber): No option makes a subscriber leave a frozen server, because
#   health_check_interval never waits for its PONG. Call ping() on the PubSub, and subscribe
#   on a new client if no reply arrives.
#   Fails: frozen-primary
# Limit (cluster, subscriber): A PubSub reconnects only to its first node. After an error,
#   subscribe on a new client.
#   Fails: crash, silent-host, partition, lagging-replica, long-outage, retired-node
# Limit (cluster, topology): A pipeline can wait for a silent node twice, so it can take two
#   timeouts to recover.
# Limit (reconnect): A call raises an error once it has no retries left. Catch the error and
#   keep the client, which connects again at the next call.
# Limit (job): No option recovers a popped job whose reply is lost. Use a stream with a
#   consumer group, and acknowledge each job when it is done.

# --- dead-connection
import socket
import sys

# --- all
from typing import Any

import redis

# --- readonly, resend
from redis.backoff import default_backoff
from redis.retry import Retry  # With asyncio, import it from redis.asyncio.retry.

# --- whole-file
if redis.VERSION < (5, 0):
    raise ImportError(f"This recipe needs redis-py 5.0 or later, not {redis.__version__}")

# --- timeout
# This must be 5 s more than the longest time for which a call blocks or runs.
READ_TIMEOUT_SECONDS = 7

# --- all
# These also suit redis.asyncio. If you build a connection pool, pass them to the pool.
OPTIONS: dict[str, Any] = {
    # [timeout] Closes the connection to a server that has gone silent. Before
    # 8.1, a client that calls PubSub.listen() needs None, or it fails on a quiet channel.
    # If a call blocks without a limit: "socket_timeout": None,
    "socket_timeout": READ_TIMEOUT_SECONDS,
    # [connect] Gives up on an address that does not answer.
    "socket_connect_timeout": 5,
    # --- dns, standalone
    # [readonly] Leaves a demoted primary. If you pass your own list, add this to it.
    "retry_on_error": [redis.ReadOnlyError],
    # --- dns, standalone, sentinel
    # [resend] Never repeats a write, if you pass no `retry` of your own. Calls and
    # subscribers then raise an error whenever a connection fails, and you must catch it.
    "retry": Retry(default_backoff(), 0),
    # --- all
}
# --- cluster
# [resend, since 6.0] Never repeats a write, if you pass no `retry` of your own. Calls then
# raise an error whenever a connection fails, and you must catch it.
OPTIONS["retry"] = Retry(default_backoff(), 0)

# --- all
# [dead-connection] Notices a lost host after 8 s, even without a timeout.
if sys.platform == "linux":
    OPTIONS["socket_keepalive"] = True
    OPTIONS["socket_keepalive_options"] = {
        socket.TCP_KEEPIDLE: 4, socket.TCP_KEEPINTVL: 1, socket.TCP_USER_TIMEOUT: 8000,
    }


# --- dns, standalone
def connect(host: str, port: int, **extra: Any) -> redis.Redis:
    return redis.Redis(host=host, port=port, **(OPTIONS | extra))


def connect_url(url: str, **extra: Any) -> redis.Redis:
    # [readonly] With a URL or a pool, retry_on_error alone would turn on resends.
    extra.setdefault("retry", Retry(default_backoff(), 0))

    return redis.Redis.from_url(url, **(OPTIONS | extra))


# --- sentinel
def connect_sentinel(sentinels: list[tuple[str, int]], service: str, **extra: Any) -> Any:
    # [sentinel] Moves on from a silent Sentinel. Your own sentinel_kwargs are kept.
    limits = {"socket_timeout": 2, "socket_connect_timeout": 2, "retry": None}
    extra["sentinel_kwargs"] = limits | (extra.get("sentinel_kwargs") or {})

    return redis.Sentinel(sentinels, **(OPTIONS | extra)).master_for(service)


# --- cluster
def connect_cluster(seeds: list[tuple[str, int]], **extra: Any) -> redis.RedisCluster:
    # --- whole-file
    if redis.VERSION < (6, 0):
        raise RuntimeError(f"This recipe needs redis-py 6.0 or later, not {redis.__version__}")

    # --- cluster
    nodes = [redis.cluster.ClusterNode(host, port) for host, port in seeds]
    return redis.RedisCluster(startup_nodes=nodes, **(OPTIONS | extra))
