# Recipe: django-redis 7.0.0
# Requires: 4.2
# Modes: dns, standalone, sentinel
# Recovery: 10 s
# Price (timeout): A call that waits longer for its reply fails.
# Price (connect): A slower connection attempt fails.
# Price (dead-connection): An idle connection sends a keepalive probe every 4 s.
# Price (readonly): After a planned failover, one write fails on each connection.
# Price (sentinel): A Sentinel that takes over 2 s is skipped.
# Subscription (since 8.1): Before redis-py 8.1, SOCKET_TIMEOUT also ends PubSub.listen() on
#   a quiet channel. Upgrade, or set it only on the caches whose pool no subscriber uses.
# Limit (standalone, redirect): redis-py does not follow REDIRECT, so LOCATION needs a name
#   that moves.
# Limit (resend): The cache resends only if CONNECTION_POOL_KWARGS asks for that. Set
#   "retry" to Retry(NoBackoff(), 0) there, and catch the errors.
# Limit (reconnect): Calls raise errors until a server is back. Catch them, or set
#   IGNORE_EXCEPTIONS if a failed read may count as a miss and a failed write may be lost.
# Limit (subscriber): No option makes a subscriber leave a frozen server. Call ping() on the
#   PubSub, and subscribe on a new one if no reply arrives.

# --- dead-connection
import socket
import sys

# --- whole-file
import redis

# --- readonly
from redis import ReadOnlyError
from redis.backoff import NoBackoff
from redis.retry import Retry

# --- whole-file
if redis.VERSION < (4, 2):
    raise ImportError(f"This recipe needs redis-py 4.2 or later, not {redis.__version__}")

# --- timeout
# This must be 5 s more than the longest time for which a call blocks or runs.
READ_TIMEOUT_SECONDS = 7

# --- all
# Put this in your settings, below CACHES. Values that you set there take precedence.
for cache_settings in CACHES.values():
    if cache_settings["BACKEND"] == "django_redis.cache.RedisCache":
        options = cache_settings.setdefault("OPTIONS", {})
        pool = options.setdefault("CONNECTION_POOL_KWARGS", {})
        # [timeout] Closes the connection to a server that has gone silent. Before
        # redis-py 8.1, PubSub.listen() on this cache's pool then fails on a quiet channel.
        # If a call blocks without a limit, omit this.
        options.setdefault("SOCKET_TIMEOUT", READ_TIMEOUT_SECONDS)
        # [connect] Gives up on an address that does not answer.
        options.setdefault("SOCKET_CONNECT_TIMEOUT", 5)
        # [dead-connection] Notices a lost host after 8 s.
        if sys.platform == "linux" and "unix://" not in str(cache_settings["LOCATION"]):
            pool.setdefault("socket_keepalive", True)
            pool.setdefault("socket_keepalive_options", {
                socket.TCP_KEEPIDLE: 4, socket.TCP_KEEPINTVL: 1,
                socket.TCP_USER_TIMEOUT: 8000,
            })
        # --- dns, standalone
        # [readonly] Leaves a demoted primary after one failed write. Without "retry",
        # "retry_on_error" would turn on resends.
        if not pool.get("retry_on_timeout") and not pool.get("retry_on_error"):
            pool.setdefault("retry", Retry(NoBackoff(), 0))
        pool["retry_on_error"] = [*pool.get("retry_on_error", []), ReadOnlyError]
        # --- sentinel
        # [sentinel] Moves on from a silent Sentinel.
        limits = {"socket_timeout": 2, "socket_connect_timeout": 2, "retry": None}
        options["SENTINEL_KWARGS"] = limits | (options.get("SENTINEL_KWARGS") or {})
