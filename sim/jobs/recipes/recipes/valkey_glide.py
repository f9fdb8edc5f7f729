# Recipe: valkey-glide 2.6.2
# Modes: dns, standalone, cluster
# Recovery: 10 s
# Recovery (cluster): 35 s
# Price (reconnect): During an outage, a call fails after 5 s instead of 250 ms.
# Price (topology): A cluster client checks the slot map 12 times as often.
# Limit (standalone, redirect): The library does not follow REDIRECT, so it needs a name
#   that moves.
# Limit (dns, standalone, readonly): No option makes the client leave a demoted primary.
#   After a RequestError that says ReadOnly, close the client and create a new one.
#   Fails: planned, failback, slow-hand-over
# Limit (timeout, dead-connection, connect): No option makes the client leave a frozen
#   server, because a timeout keeps the connection. After several TimeoutErrors in a row,
#   close the client and create a new one.
#   Fails: frozen-primary
# Limit (dns, standalone, subscriber): No option shortens the system's keepalive time, so an
#   idle subscriber stays at a lost host. Call ping() on its client every few seconds.
#   Fails: silent-host, partition
# Limit (cluster, topology): A periodic check changes the slot map at most every 15 to 30 s.
#   No option shortens that.
# Limit (job): No option recovers a popped job whose reply is lost. Use a stream with a
#   consumer group, and acknowledge each job when it is done.

# --- all
from typing import Any

import glide

OPTIONS: dict[str, Any] = {
    # [reconnect] Lets a call wait 5 s for a new connection, instead of 250 ms.
    "request_timeout": 5000,
    # --- cluster
    # [topology] Checks the slot map every 5 s instead of 60 s, since a timeout
    # does not refresh it. Each check asks a few nodes over the existing connections.
    "periodic_checks": glide.PeriodicChecksManualInterval(5),
    # --- all
}


# --- dns, standalone
async def connect(host: str, port: int, **extra: Any) -> glide.GlideClient:
    nodes = [glide.NodeAddress(host, port)]
    config = glide.GlideClientConfiguration(nodes, **(OPTIONS | extra))
    return await glide.GlideClient.create(config)


# --- cluster
async def connect_cluster(seeds: list[tuple[str, int]], **extra: Any) -> Any:
    nodes = [glide.NodeAddress(host, port) for host, port in seeds]
    config = glide.GlideClusterClientConfiguration(nodes, **(OPTIONS | extra))
    return await glide.GlideClusterClient.create(config)
