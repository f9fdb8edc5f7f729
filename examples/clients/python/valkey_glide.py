"""valkey-glide in a failover of `rebound serve`. It does not support Sentinel."""

import asyncio

import glide

from application import HOST, MODE, PORT, run_async


async def connect():
    options = {"addresses": [glide.NodeAddress(HOST, PORT)], "client_name": "valkey-glide"}
    if MODE == "cluster":
        configuration = glide.GlideClusterClientConfiguration(**options)
        return await glide.GlideClusterClient.create(configuration)
    return await glide.GlideClient.create(glide.GlideClientConfiguration(**options))


async def main():
    glide.Logger.init(glide.LogLevel.OFF)  # It logs to standard output.
    client = await connect()
    await run_async(client)
    await client.close()


asyncio.run(main())
