"""The scorecard's workloads for valkey-glide."""

import asyncio
import itertools
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import driving
import glide
from driving import report, reporting_errors

IS_CLUSTER = driving.MODE == "cluster"
Configuration: Any = (
    glide.GlideClusterClientConfiguration if IS_CLUSTER else glide.GlideClientConfiguration
)
recipe = driving.paste_excerpt()


async def connect(**extra: Any) -> Any:
    if driving.PASSWORD:
        extra |= {"use_tls": True, "credentials": glide.ServerCredentials(driving.PASSWORD)}

    if IS_CLUSTER:
        seeds = driving.addresses("REBOUND_NODES")
        if driving.USES_RECIPE:
            return await recipe["connect_cluster"](seeds, **extra)
        nodes = [glide.NodeAddress(*seed) for seed in seeds]
        return await glide.GlideClusterClient.create(Configuration(nodes, **extra))

    address = driving.primary_address()
    if driving.USES_RECIPE:
        return await recipe["connect"](*address, **extra)
    return await glide.GlideClient.create(Configuration([glide.NodeAddress(*address)], **extra))


async def paced(pause: float) -> AsyncIterator[int]:
    for number in itertools.count(1):
        yield number
        await asyncio.sleep(driving.next_pause(pause))


async def call(workload: str, number: int, reply: Awaitable[object]) -> None:
    with reporting_errors(workload, number):
        report(workload, "ok", number, await reply)


async def sequential() -> None:
    client = await connect()
    async for number in paced(0.25):
        await call("sequential", number, client.incr(f"{{bar}}:sequential:{number}"))


async def overlapping() -> None:
    client = await connect()
    calls = []
    async for number in paced(0.25):
        reply = client.incr(f"{{bar}}:overlapping:{number}")
        calls.append(asyncio.create_task(call("overlapping", number, reply)))


async def push_jobs() -> None:
    client = await connect()
    async for number in paced(0.5):
        await call("worker", number, client.rpush("{bar}:jobs", [str(number)]))


async def push_two_jobs() -> None:
    client = await connect()
    for number, pause in enumerate(driving.ENDLESS_PAUSES, 1):
        await asyncio.sleep(pause)
        await call("worker", number, client.rpush("{bar}:jobs", [str(number)]))


async def pop_jobs() -> None:
    client = await connect()
    timeout = 0 if driving.CASE == "endless" else 2
    while True:
        with reporting_errors("worker", 0):
            while True:
                if popped := await client.blpop(["{bar}:jobs"], timeout):
                    report("worker", "received", popped[1])
        await asyncio.sleep(0.25)


async def publish() -> None:
    client = await connect()
    await asyncio.sleep(0.4)
    async for number in paced(0.5):
        await call("subscriber", number, client.publish(str(number), "{bar}:news"))


async def subscribe() -> None:
    channels = {Configuration.PubSubChannelModes.Exact: {"{bar}:news"}}
    subscriptions = Configuration.PubSubSubscriptions(channels, callback=None, context=None)
    client = await connect(pubsub_subscriptions=subscriptions)
    while True:
        received = await client.get_pubsub_message()
        report("subscriber", "received", received.message)


async def batch() -> None:
    client = await connect()
    build = glide.ClusterBatch if IS_CLUSTER else glide.Batch
    async for number in paced(0.5):
        key = f"{{bar}}:batch:{number}"
        commands = build(is_atomic=number % 2 == 0).get(key).incrby(key, 1)
        with reporting_errors("batch", number):
            replies = await client.exec(commands, raise_on_error=True)
            report("batch", "ok", number, replies[1])


async def backlog() -> None:
    client = await connect()
    await client.set("{bar}:large", driving.BACKLOG_VALUE)

    async def read() -> int:
        return len(await client.get("{bar}:large"))

    numbers = range(1, driving.BACKLOG_CALLS + 1)
    await asyncio.gather(*(call("backlog", number, read()) for number in numbers))


async def herd() -> None:
    async def run_member(index: int) -> None:
        await asyncio.sleep(index * driving.HERD_SPACING_SECONDS)
        client = await connect()
        async for number in paced(1):
            await call("herd", index, client.incr(f"{{bar}}:herd:{index}:{number}"))

    await asyncio.gather(*(run_member(index) for index in range(driving.HERD_CLIENTS)))


async def main() -> None:
    glide.Logger.set_logger_config(glide.LogLevel.OFF)
    steady = (sequential, overlapping, push_jobs, pop_jobs, publish, subscribe, batch)
    cases: dict[str, tuple[Callable[[], Awaitable[None]], ...]] = {
        "steady": steady,
        "idle": steady,
        "backlog": (backlog,),
        "endless": (push_two_jobs, pop_jobs),
        "herd": (herd,),
    }
    await asyncio.gather(*(workload() for workload in cases[driving.CASE]))
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main())
