# Recipe: Django 5.2.20
# Requires: 4.2
# Modes: dns, standalone
# Recovery: 10 s
# Price (timeout): A call that waits for over 5 s fails, as by default since redis-py 8.
# Price (readonly): After a planned failover, one write fails on each connection.
# Limit (standalone, redirect): redis-py does not follow REDIRECT, so LOCATION needs a name
#   that moves.
# Limit (resend): The cache resends only if its OPTIONS ask for that. Set "retry" to
#   Retry(NoBackoff(), 0) there, and catch the errors.
# Limit (reconnect): No setting makes Django's cache ignore errors. Catch redis.RedisError;
#   the next call connects again.

# --- whole-file
import redis

# --- readonly
from redis import ReadOnlyError
from redis.backoff import NoBackoff
from redis.retry import Retry

# --- whole-file
if redis.VERSION < (4, 2):
    raise ImportError(f"This recipe needs redis-py 4.2 or later, not {redis.__version__}")

# --- all
# Put this in your settings, below CACHES. Values that you set there take precedence.
for cache_settings in CACHES.values():
    if cache_settings["BACKEND"] == "django.core.cache.backends.redis.RedisCache":
        options = cache_settings.setdefault("OPTIONS", {})
        # [timeout] Limits the wait for a reply or a connection.
        options.setdefault("socket_timeout", 5)
        # [readonly] Leaves a demoted primary after one failed write. Without "retry",
        # "retry_on_error" would turn on resends.
        if not options.get("retry_on_timeout") and not options.get("retry_on_error"):
            options.setdefault("retry", Retry(NoBackoff(), 0))
        options["retry_on_error"] = [*options.get("retry_on_error", []), ReadOnlyError]
