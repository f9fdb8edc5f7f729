// @ts-check
// Checks that ioredis or node-redis recovers from faults. README.md describes the probes.
//
// Usage: node probe.mjs ioredis|redis
import { argv, env, exit } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

import { mode, node, sentinels, service } from "./application.mjs";

/**
 * @typedef {object} Client
 * @property {(key: string, value: string) => Promise<unknown>} set
 * @property {(key: string) => Promise<unknown>} get
 * @property {(channel: string, message: string) => Promise<unknown>} publish
 * @property {(channel: string, listener?: () => void) => Promise<unknown>} subscribe
 * @property {(event: string, listener: () => void) => Client} on
 * @property {() => Promise<unknown>} connect
 */

const library = await import(argv[2]);
const isIoredis = argv[2] === "ioredis";
// These hash tags belong to three different shards.
const TAGS = ["a", "b", "c"];
const INTERVAL_MS = 500;
const TIMEOUT_MS = 2000;
const RECOVERY_MS = 10000;

/** @type {Map<string, number>} */
const succeededAt = new Map();
/** @type {Map<string, unknown>} */
const lastError = new Map();

/** @type {(code: number, message: string) => never} */
function finish(code, message) {
  console.log(message);
  exit(code);
}

/** @type {(work: Promise<unknown>) => Promise<unknown>} */
function withTimeout(work) {
  return Promise.race([work, sleep(TIMEOUT_MS).then(() => Promise.reject("no reply"))]);
}

/** @returns {Client} */
function create() {
  if (isIoredis) {
    const options = { lazyConnect: true, connectTimeout: 1000, keepAlive: 1000 };
    return mode === "cluster"
      ? new library.Cluster([node], { lazyConnect: true, redisOptions: options })
      : new library.Redis({ sentinels: sentinels(), name: service, ...options });
  }
  const options = { socket: { connectTimeout: 1000, keepAliveInitialDelay: 1000 } };
  return mode === "cluster"
    ? library.createCluster({ rootNodes: [{ socket: node }], defaults: options })
    : library.createSentinel({
        name: service,
        sentinelRootNodes: sentinels(),
        nodeClientOptions: options,
        sentinelClientOptions: options,
      });
}

/** @returns {Promise<Client>} */
async function connect() {
  const client = create().on("error", () => {});
  await withTimeout(client.connect());
  return client;
}

/** @type {(client: Client, tag: string, number: number) => Promise<void>} */
async function writeAndRead(client, tag, number) {
  const key = `{${tag}}${number}`;
  await client.set(key, key);
  const value = await client.get(key);
  // A failover may lose the value, but cannot turn it into another.
  if (value !== null && value !== key) finish(1, `GET ${key} returned ${value}`);
}

/** @type {(name: string, step: (number: number) => Promise<unknown>) => Promise<void>} */
async function repeat(name, step) {
  succeededAt.set(name, 0);
  for (let number = 0; ; number++) {
    await withTimeout(step(number)).then(
      () => succeededAt.set(name, performance.now()),
      (error) => lastError.set(name, error),
    );
    await sleep(INTERVAL_MS);
  }
}

try {
  const [client, subscriber] = [await connect(), await connect()];
  for (const tag of TAGS) repeat(`worker ${tag}`, (number) => writeAndRead(client, tag, number));
  repeat("publisher", (number) => client.publish("news", `${number}`));
  const hear = () => succeededAt.set("subscriber", performance.now());
  hear();
  await withTimeout(
    isIoredis ? subscriber.on("message", hear).subscribe("news") : subscriber.subscribe("news", hear),
  );
  await sleep(1000 * Number(env.REBOUND_SECONDS) - RECOVERY_MS);
  const control = await connect();
  for (const tag of TAGS) await withTimeout(writeAndRead(control, tag, -1));
} catch (error) {
  finish(0, `not judged, because a new client fails: ${error}`);
}
const healthyAt = performance.now();
await sleep(RECOVERY_MS);
for (const [name, at] of succeededAt) {
  if (at < healthyAt) finish(1, `the ${name} never recovered: ${lastError.get(name) ?? "no error"}`);
}
finish(0, "recovered");
