// node-redis in a failover of `rebound serve`.
import { createClient, createCluster, createSentinel } from "redis";

import { mode, node, run, sentinels, service, settings, warn } from "./application.mjs";

const options = { name: "node-redis", ...settings };
const create = {
  standalone: () => createClient({ ...options, socket: { ...node, ...settings.socket } }),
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
