# Recipe: Celery 5.7.0
# Modes: dns, standalone, sentinel
# Blocks: 1 s
# Recovery: 20 s
# Price (timeout): A call that waits for over 5 s is sent again or fails, so a task can run
#   twice.
# Price (connect): A slower connection attempt fails.
# Price (dead-connection): An idle connection sends a keepalive probe every 4 s.
# Price (readonly): The result backend sends any failed call once more.
# Price (sentinel): A Sentinel that takes over 0.5 s is skipped.
# Limit (standalone, redirect): redis-py does not follow REDIRECT, so Celery needs a name
#   that moves.
# Limit (timeout, subscriber): No setting helps a worker at a frozen server. Celery 5.7
#   leaves it after up to a minute, and can then lose a task; older versions have no such
#   check. A shorter health_check_interval also loses the task.
#   Fails: frozen-primary
# Limit (job): No setting helps, not even task_acks_late. A worker pops a task before it
#   records it, so a broken connection can lose the task. Keep your own record of important
#   tasks, and send them again.
# Limit (reconnect): No setting shortens a worker's pauses between attempts to connect,
#   which grow by 2 s to about 30 s. Tasks wait in the queue meanwhile.
# Limit (resend): delay() sends a task again if its reply is lost, so make tasks idempotent.
#   Keep task_publish_retry on: it also moves a producer off a demoted primary.

# --- dead-connection
import socket
import sys

# --- dns, standalone, readonly
import redis

# --- all
# Put this below the lines that create and configure `app` (with Django, in celery.py).
# Transport options that you already set take precedence.
transport = app.conf.broker_transport_options
# [timeout] Closes the broker's connections to a server that has gone silent. Leave
# retry_on_timeout off: with it, a worker can hang after its connections are reset.
transport.setdefault("socket_timeout", 5 + (transport.get("polling_interval") or 0))
# [timeout] Does the same for the result backend, whose default is 120 s.
app.conf.redis_socket_timeout = min(app.conf.redis_socket_timeout or 5, 5)
# [connect] Gives up on an address that does not answer.
transport.setdefault("socket_connect_timeout", 5)
app.conf.redis_socket_connect_timeout = app.conf.redis_socket_connect_timeout or 5
# [dead-connection] Notices a lost host after 8 s. A worker waits for tasks
# without a timeout.
if sys.platform == "linux":
    transport.setdefault("socket_keepalive", True)
    transport.setdefault("socket_keepalive_options", {
        socket.TCP_KEEPIDLE: 4, socket.TCP_KEEPINTVL: 1, socket.TCP_USER_TIMEOUT: 8000,
    })
# [readonly] A worker reconnects instead of exiting when its primary is
# demoted. This needs Celery 5.3.
app.conf.broker_channel_error_retry = True
# --- dns, standalone
# [readonly, since 8.2] The result backend leaves a demoted primary, and retries any failed
# call once. If you set the URL as CELERY_RESULT_BACKEND, add the parameter there.
# The version is that of redis-py. An older one would raise TypeError in an outage.
url = str(app.conf.result_backend)
is_supported = redis.VERSION >= (8, 2) and url.startswith(("redis://", "rediss://"))
if is_supported and "retry_on_error" not in url:
    separator = "&" if "?" in url else "?"
    app.conf.result_backend = f"{url}{separator}retry_on_error=ReadOnlyError"
# --- sentinel
# [sentinel] Moves on from a silent Sentinel. The timeouts are short because a worker waits
# for it about ten times when it reconnects.
limits = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": None}
for options in (transport, app.conf.result_backend_transport_options):
    options["sentinel_kwargs"] = limits | (options.get("sentinel_kwargs") or {})
