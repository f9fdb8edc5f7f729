// @ts-check
// The driver's client for ioredis, and for its fork iovalkey.
import { buildIoredisSecurity, deployment, libraryName, recipe } from "../settings.mjs";

const { Cluster, Redis } = await import(libraryName);

function build() {
  const { mode, address, seeds, sentinels, service } = deployment;
  const extra = buildIoredisSecurity();

  if (mode === "sentinel") {
    if (recipe) return recipe.connectSentinel(sentinels, service, extra);
    return new Redis({ sentinels, name: service, ...extra });
  }

  if (mode === "cluster") {
    if (recipe) return recipe.connectCluster(seeds, extra);
    return new Cluster(seeds, { redisOptions: extra });
  }

  if (recipe) return recipe.connect(address, extra);
  return new Redis({ ...address, ...extra });
}

/** @returns {Promise<import("../driver.mjs").Client>} */
export async function connect() {
  const client = build().on("error", () => {});
  return {
    get: (key) => client.get(key),
    set: (key, value) => client.set(key, value),
    incr: (key) => client.incr(key),
    push: (key, job) => client.rpush(key, job),
    pop: async (key, seconds) => (await client.blpop(key, seconds))?.[1],
    publish: (channel, message) => client.publish(channel, message),

    subscribe(channel, handle) {
      client.on("message", (/** @type {string[]} */ ...event) => handle(event[1]));
      return client.subscribe(channel);
    },

    async getAndIncrement(key, isTransaction) {
      const batch = isTransaction ? client.multi() : client.pipeline();
      const [[readError], [writeError, count]] = await batch.get(key).incrby(key, 1).exec();
      if (readError || writeError) throw readError ?? writeError;
      return count;
    },
  };
}
