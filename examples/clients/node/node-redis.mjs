// node-redis in a failover of `rebound serve`.
import { createClient, createCluster, createSentinel } from "redis";

import { mode, node, run, sentinels, service, warn } from "./application.mjs";

const options = { name: "node-redis" };
const create = {
  standalone: () => createClient({ ...options, socket: node }),
  cluster: () => createCluster({ rootNodes: [{ socket: node }], defaults: options }),
  sentinel: () =>
    createSentinel({
      name: service,
      sentinelRootNodes: sentinels(),
      nodeClientOptions: options,
      sentinelClientOptions: options,
    }),
};

const client = create[mode]().on("error", warn);
await run(client, client.connect());
await client.destroy();
