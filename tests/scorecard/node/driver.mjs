// @ts-check
// Runs a case of the scorecard with ioredis, iovalkey or node-redis, until it is killed.
//
//     node driver.mjs LIBRARY defaults|recipe CASE
import assert from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";

import { pace, report, settle } from "./events.mjs";
import { caseName, libraryName } from "./settings.mjs";

/**
 * @typedef {object} Client
 * @property {(key: string) => Promise<string>} get
 * @property {(key: string, value: string) => Promise<unknown>} set
 * @property {(key: string) => Promise<number>} incr
 * @property {(key: string, isTransaction: boolean) => Promise<number>} getAndIncrement
 * @property {(key: string, job: string) => Promise<unknown>} push
 * @property {(key: string, seconds: number) => Promise<string | undefined>} pop
 * @property {(channel: string, message: string) => Promise<unknown>} publish
 * @property {(channel: string, handle: (message: string) => void) => Promise<unknown>} subscribe
 */

const adapter = libraryName === "iovalkey" ? "ioredis" : libraryName;
/** @type {{connect: () => Promise<Client>}} */
const { connect } = await import(`./adapters/${adapter}.mjs`);

async function sequential() {
  const client = await connect();
  for await (const number of pace(250)) {
    await settle("sequential", number, client.incr(`{bar}:sequential:${number}`));
  }
}

async function overlapping() {
  const client = await connect();
  for await (const number of pace(250)) {
    settle("overlapping", number, client.incr(`{bar}:overlapping:${number}`));
  }
}

async function batch() {
  const client = await connect();
  for await (const number of pace(500)) {
    const isTransaction = number % 2 === 0;
    await settle("batch", number, client.getAndIncrement(`{bar}:batch:${number}`, isTransaction));
  }
}

/** @param {number} blockSeconds */
async function consumeJobs(blockSeconds) {
  const client = await connect();
  for (;;) {
    try {
      const job = await client.pop("{bar}:jobs", blockSeconds);
      if (job) report("worker", "received", job);
    } catch (error) {
      report("worker", "error", 0, error);
      await sleep(250);
    }
  }
}

async function worker() {
  consumeJobs(2);
  const client = await connect();
  for await (const number of pace(500)) {
    await settle("worker", number, client.push("{bar}:jobs", String(number)));
  }
}

async function endlessWorker() {
  consumeJobs(0);
  const client = await connect();
  await sleep(500);
  await settle("worker", 1, client.push("{bar}:jobs", "1"));
  await sleep(19500);
  await settle("worker", 2, client.push("{bar}:jobs", "2"));
}

async function subscriber() {
  // A cluster client subscribes at a random node. Make that the first, which will fail.
  const random = Math.random;
  Math.random = () => 0;
  const consumer = await connect();
  await consumer.subscribe("{bar}:news", (message) => report("subscriber", "received", message));
  Math.random = random;

  const producer = await connect();
  for await (const number of pace(500)) {
    await settle("subscriber", number, producer.publish("{bar}:news", String(number)));
  }
}

async function backlog() {
  const client = await connect();
  await client.set("{bar}:page", "x".repeat(100_000));
  for (let number = 1; number <= 300; number++) {
    settle("backlog", number, client.get("{bar}:page").then((page) => page.length));
  }
}

/** @param {number} index */
async function herdMember(index) {
  // The clients start apart, so that only the library can synchronise them.
  await sleep(50 * index);
  const client = await connect();
  for await (const number of pace(1000)) {
    await settle("herd", index, client.incr(`{bar}:herd:${index}:${number}`));
  }
}

const steady = [sequential, overlapping, batch, worker, subscriber];
/** @type {Record<string, (() => Promise<void>)[]>} */
const cases = {
  steady,
  idle: steady,
  backlog: [backlog],
  endless: [endlessWorker],
  herd: Array.from({ length: 20 }, (_, index) => () => herdMember(index)),
};

assert(caseName in cases, `expected one of the cases ${Object.keys(cases)}`);
for (const workload of cases[caseName]) workload();
