// ioredis in a failover of `rebound serve`.
import { once } from "node:events";

import Redis from "ioredis";

import { mode, node, run, sentinels, service, warn } from "./application.mjs";

const options = { connectionName: "ioredis" };
const connect = {
  standalone: () => new Redis({ ...node, ...options }),
  cluster: () => new Redis.Cluster([node], { redisOptions: options }),
  sentinel: () => new Redis({ sentinels: sentinels(), name: service, ...options }),
};

const client = connect[mode]().on("error", warn);
await run(client, once(client, "ready"));
client.disconnect();
