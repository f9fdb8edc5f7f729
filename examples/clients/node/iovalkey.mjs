// iovalkey in a failover of `rebound serve`.
import { once } from "node:events";

import Valkey from "iovalkey";

import { mode, node, run, sentinels, service, warn } from "./application.mjs";

const options = { connectionName: "iovalkey" };
const connect = {
  standalone: () => new Valkey({ ...node, ...options }),
  cluster: () => new Valkey.Cluster([node], { redisOptions: options }),
  sentinel: () => new Valkey({ sentinels: sentinels(), name: service, ...options }),
};

const client = connect[mode]().on("error", warn);
await run(client, once(client, "ready"));
client.disconnect();
