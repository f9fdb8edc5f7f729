"""The scorecard's workloads for Celery, with a prefork worker in a child process.

The workload `worker` sends tasks through the broker. The workload `sequential` stores a result
and reads it back, so that the result backend is judged apart from the broker.
"""

import os
import ssl
from typing import Any

import driving
from celery import Celery
from driving import call, paced, report


def build_settings() -> dict[str, Any]:
    settings: dict[str, Any] = {}
    login = ""
    if driving.PASSWORD:
        login = f":{driving.PASSWORD}@"
        settings["broker_use_ssl"] = {"ssl_cert_reqs": ssl.CERT_REQUIRED}
        settings["redis_backend_use_ssl"] = {"ssl_cert_reqs": ssl.CERT_REQUIRED}

    if driving.MODE == "sentinel":
        sentinels = driving.addresses("REBOUND_SENTINELS")
        url = ";".join(f"sentinel://{login}{host}:{port}" for host, port in sentinels)
        for name in ("broker_transport_options", "result_backend_transport_options"):
            settings[name] = {"master_name": os.environ["REBOUND_SERVICE"]}
            if driving.PASSWORD:
                settings[name]["sentinel_kwargs"] = driving.sentinel_login()
    else:
        host, port = driving.primary_address()
        scheme = "rediss" if driving.PASSWORD else "redis"
        url = f"{scheme}://{login}{host}:{port}"

    return settings | {"broker_url": url, "result_backend": url}


def receive(number: int) -> None:
    report("worker", "received", number)


app = Celery("scorecard")
app.config_from_object(build_settings())
driving.paste_excerpt(app=app)
task = app.task(receive, name="receive", ignore_result=True)


def store_and_read(task_id: str) -> object:
    app.backend.mark_as_done(task_id, 1)
    return app.backend.get_result(task_id)


def sequential() -> None:
    for number in paced(0.5):
        call("sequential", number, store_and_read, f"sequential-{number}")


def worker() -> None:
    for number in paced(0.5):
        call("worker", number, task.delay, number)


if __name__ == "__main__":
    if os.fork() == 0:
        app.worker_main(["--quiet", "worker", "--concurrency=1", "--loglevel=WARNING"])
    else:
        driving.run_threads(sequential, worker)
