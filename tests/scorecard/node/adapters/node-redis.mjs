// @ts-check
// The driver's client for node-redis.
import { createClient, createCluster, createSentinel } from "redis";

import { deployment, recipe } from "../settings.mjs";

/** @param {string | undefined} password @returns {{password?: string, socket?: {tls: true}}} */
function buildSecurity(password) {
  return deployment.password ? { password, socket: { tls: true } } : {};
}

const { mode, address, seeds, sentinels, service } = deployment;
const extra = buildSecurity(deployment.password);
const sentinelExtra = buildSecurity(deployment.sentinelPassword);

// The recipe logs each connection error with its stack, which would bury the events.
console.error = () => {};

function connectWithRecipe() {
  if (mode === "sentinel") return recipe.connectSentinel(sentinels, service, extra, sentinelExtra);
  if (mode === "cluster") return recipe.connectCluster(seeds, extra);
  return recipe.connect(address, extra);
}

function buildWithDefaults() {
  if (mode === "sentinel") {
    return createSentinel({
      name: service,
      sentinelRootNodes: sentinels,
      nodeClientOptions: extra,
      sentinelClientOptions: sentinelExtra,
    });
  }

  if (mode === "cluster") {
    return createCluster({ rootNodes: seeds.map((socket) => ({ socket })), defaults: extra });
  }
  return createClient({ ...extra, socket: { ...address, ...extra.socket } });
}

function connectWithDefaults() {
  return buildWithDefaults().on("error", console.error).connect();
}

/** @returns {Promise<import("../driver.mjs").Client>} */
export async function connect() {
  const client = await (recipe ? connectWithRecipe() : connectWithDefaults());
  return {
    get: (key) => client.get(key),
    set: (key, value) => client.set(key, value),
    incr: (key) => client.incr(key),
    push: (key, job) => client.rPush(key, job),
    pop: async (key, seconds) => (await client.blPop(key, seconds))?.element,
    publish: (channel, message) => client.publish(channel, message),
    subscribe: (channel, handle) => client.subscribe(channel, handle),

    async getAndIncrement(key, isTransaction) {
      const batch = client.multi().get(key).incrBy(key, 1);
      const [, count] = await (isTransaction ? batch.exec() : batch.execAsPipeline());
      return count;
    },
  };
}
