# Recipe: valkey-py 6.2.0
# Recovery: 10 s
# Recovery (cluster): 15 s
# Price (timeout): A call that waits longer for its reply fails.
# Price (connect): A slower connection attempt fails.
# Price (readonly): A refused call, or its whole pipeline, is sent once more.
# Price (resend): Calls raise errors in a failover, and a failed write may have run.
#   Pipelines with asyncio need at least 1.
# Price (dead-connection): An idle connection sends a keepalive probe every 4 s.
# Price (sentinel): A Sentinel that takes over 2 s is skipped.
# Subscription: socket_timeout also ends PubSub.listen() on a quiet channel. Set it only on
#   clients that do not listen, to 5 s more than their longest call.
# Limit (standalone, redirect): The library does not follow REDIRECT, so it needs a name
#   that moves.
# Limit (subscriber): No option makes a subscriber leave a frozen server, because
#   health_check_interval never waits for its PONG. Call ping() on the PubSub, and subscribe
#   on a new client if no reply arrives.
#   Fails: frozen-primary
# Limit (cluster, subscriber): A PubSub reconnects only to its first node. After an error,
#   subscribe on a new client.
#   Fails: crash, silent-host, partition, lagging-replica, long-outage, retired-node
# Limit (cluster, topology): The client forgets each seed at which a call fails. With
#   asyncio and read_from_replicas it can forget them all: build a new client after a
#   ValkeyClusterException.
# Limit (dns, standalone, sentinel, resend): The client resends only after the errors that
#   you name. Remove retry_on_timeout, and any network errors from retry_on_error.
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

import valkey

# --- timeout
# This must be 5 s more than the longest time for which a call blocks or runs.
READ_TIMEOUT_SECONDS = 7

# --- all
# These also suit from_url() and asyncio. If you build a pool, pass them to the pool.
OPTIONS: dict[str, Any] = {
    # [timeout] Closes the connection to a server that has gone silent. A client
    # that calls PubSub.listen() needs None, or it fails on a quiet channel.
    # If a call blocks without a limit: "socket_timeout": None,
    "socket_timeout": READ_TIMEOUT_SECONDS,
    # [connect] Gives up on an address that does not answer.
    "socket_connect_timeout": 5,
    # --- dns, standalone
    # [readonly] Leaves a demoted primary, and repeats the call or the whole pipeline
    # once. If you pass your own list, add this to it.
    "retry_on_error": [valkey.ReadOnlyError],
    # --- cluster
    # [resend] Never repeats a write, but raises an error whenever a connection fails.
    # Omit this if you use pipelines with asyncio, which need at least 1.
    "cluster_error_retry_attempts": 0,
    # --- all
}

# [dead-connection] Notices a lost host after 8 s, even without a timeout.
if sys.platform == "linux":
    OPTIONS["socket_keepalive"] = True
    OPTIONS["socket_keepalive_options"] = {
        socket.TCP_KEEPIDLE: 4, socket.TCP_KEEPINTVL: 1, socket.TCP_USER_TIMEOUT: 8000,
    }


# --- dns, standalone
def connect(host: str, port: int, **extra: Any) -> valkey.Valkey:
    return valkey.Valkey(host=host, port=port, **(OPTIONS | extra))


# --- sentinel
def connect_sentinel(sentinels: list[tuple[str, int]], service: str, **extra: Any) -> Any:
    # [sentinel] Moves on from a silent Sentinel. Your own sentinel_kwargs are kept.
    limits = {"socket_timeout": 2, "socket_connect_timeout": 2}
    extra["sentinel_kwargs"] = limits | (extra.get("sentinel_kwargs") or {})

    return valkey.Sentinel(sentinels, **(OPTIONS | extra)).master_for(service)


# --- cluster
def connect_cluster(seeds: list[tuple[str, int]], **extra: Any) -> valkey.ValkeyCluster:
    nodes = [valkey.cluster.ClusterNode(host, port) for host, port in seeds]
    return valkey.ValkeyCluster(startup_nodes=nodes, **(OPTIONS | extra))
