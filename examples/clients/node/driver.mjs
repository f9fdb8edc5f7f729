// @ts-check
// Runs the workloads of the scorecard with ioredis, iovalkey or node-redis.
//
//     node driver.mjs LIBRARY defaults|recipe [WORKLOAD,…]
import assert from "node:assert";
import { argv, env, exit } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const [name, settings, chosen] = argv.slice(2);
assert(["defaults", "recipe"].includes(settings), "expected `defaults` or `recipe`");
const usesRecipe = settings === "recipe";
const isHealthy = chosen === "healthy";
const isNodeRedis = name === "node-redis";
const library = await import(isNodeRedis ? "redis" : name);
const recipe = await import(`./recipes/${name}.mjs`);
const start = Date.now();

function addresses(list = "") {
  const pairs = list.split(",").map((address) => address.split(":"));
  return pairs.map(([host, port]) => ({ host, port: Number(port) }));
}

function build() {
  if (env.REBOUND_MODE === "sentinel") {
    const sentinels = addresses(env.REBOUND_SENTINELS);
    const name = env.REBOUND_SERVICE;
    if (usesRecipe) return recipe.connectSentinel(sentinels, name);
    if (isNodeRedis) return library.createSentinel({ sentinelRootNodes: sentinels, name });
    return new library.Redis({ sentinels, name });
  }

  if (env.REBOUND_MODE === "cluster") {
    const seeds = addresses(env.REBOUND_NODES);
    if (usesRecipe) return recipe.connectCluster(seeds);
    if (isNodeRedis) return library.createCluster({ rootNodes: seeds.map((socket) => ({ socket })) });
    return new library.Cluster(seeds);
  }

  const socket = { host: env.REBOUND_HOST, port: Number(env.REBOUND_PORT) };
  if (usesRecipe) return recipe.connect(socket);
  return isNodeRedis ? library.createClient({ socket }) : new library.Redis(socket);
}

async function connect() {
  const client = await build();
  client.on("error", () => {});
  if (isNodeRedis && !usesRecipe) await client.connect();
  return client;
}

/** @type {(workload: string, outcome: string, number: unknown, detail?: unknown) => void} */
const report = (workload, outcome, number, detail = "") =>
  console.log(`EVENT ${Date.now()} ${workload} ${outcome} ${number} ${detail}`);

/** Yields the numbers of the calls. After 5 s, a healthy run idles and then slows down.
 * @param {number} pause */
async function* paced(pause) {
  for (let number = 1; ; number++) {
    yield number;
    const elapsed = Date.now() - start;
    await sleep(isHealthy && elapsed > 5000 ? Math.max(17000 - elapsed, 1000) : pause);
  }
}

/** @param {string} workload @param {number} number @param {Promise<unknown>} reply */
async function settle(workload, number, reply) {
  try {
    report(workload, "ok", number, await reply);
  } catch (error) {
    report(workload, "error", number, error);
  }
}

async function sequential() {
  const client = await connect();
  for await (const number of paced(250)) {
    await settle("sequential", number, client.incr(`{bar}:sequential:${number}`));
  }
}

async function overlapping() {
  const client = await connect();
  for await (const number of paced(250)) {
    settle("overlapping", number, client.incr(`{bar}:overlapping:${number}`));
  }
}

async function consumeJobs() {
  const client = await connect();
  const handle = (/** @type {string} */ job) => report("worker", "received", job);
  for (;;) {
    try {
      if (usesRecipe) {
        await recipe.workOnce(client, "{bar}:jobs", "{bar}:taken", handle);
      } else {
        const popped = await client[isNodeRedis ? "blPop" : "blpop"]("{bar}:jobs", 2);
        if (popped) handle(isNodeRedis ? popped.element : popped[1]);
      }
    } catch (error) {
      report("worker", "error", 0, error);
      await sleep(250);
    }
  }
}

async function worker() {
  consumeJobs();
  const client = await connect();
  const push = isNodeRedis ? "rPush" : "rpush";
  for await (const number of paced(500)) {
    await settle("worker", number, client[push]("{bar}:jobs", String(number)));
  }
}

async function subscriber() {
  // A cluster client subscribes at a random node. Make that the first, which will fail.
  const random = Math.random;
  Math.random = () => 0;

  const consumer = await connect();
  const handle = (/** @type {string} */ message) => report("subscriber", "received", message);
  if (isNodeRedis) {
    await consumer.subscribe("{bar}:news", handle);
  } else {
    consumer.on("message", (/** @type {string[]} */ ...event) => handle(event[1]));
    await consumer.subscribe("{bar}:news");
    if (usesRecipe) recipe.staySubscribed(consumer, "{bar}:news");
  }
  Math.random = random;

  const producer = await connect();
  for await (const number of paced(500)) {
    await settle("subscriber", number, producer.publish("{bar}:news", String(number)));
  }
}

/** @type {Record<string, () => Promise<void>>} */
const workloads = { sequential, overlapping, worker, subscriber };
for (const workload of isHealthy || !chosen ? Object.keys(workloads) : chosen.split(",")) {
  workloads[workload]();
}
await sleep(Number(env.REBOUND_SECONDS) * 1000);
exit(0);
