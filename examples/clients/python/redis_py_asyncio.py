"""redis-py with asyncio in a failover of `rebound serve`."""

import asyncio

import redis.asyncio as redis

from application import HOST, MODE, PORT, SERVICE, run_async, sentinels

NAME = "redis-py-asyncio"


def connect():
    if MODE == "cluster":
        return redis.RedisCluster(host=HOST, port=PORT, client_name=NAME)
    if MODE == "sentinel":
        sentinel = redis.Sentinel(sentinels(), sentinel_kwargs={"client_name": NAME})
        return sentinel.master_for(SERVICE, client_name=NAME)
    return redis.Redis(host=HOST, port=PORT, client_name=NAME)


async def main():
    async with connect() as client:
        await run_async(client)


asyncio.run(main())
