// @ts-check
// Runs a case of the scorecard with BullMQ, until it is killed.
//
//     node bullmq-driver.mjs bullmq defaults|recipe CASE
import assert from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";

import { Queue, QueueEvents, Worker } from "bullmq";
import { Cluster } from "ioredis";

import { pace, report, settle } from "./events.mjs";
import { buildIoredisSecurity, caseName, deployment, recipe } from "./settings.mjs";

const QUEUE = "{bar}";
const HOUR_MS = 3_600_000;

function buildConnection(recipeOptions = {}) {
  const { mode, address, seeds, sentinels, service } = deployment;
  const options = { ...recipeOptions, ...buildIoredisSecurity() };

  if (mode === "cluster") {
    if (recipe) return recipe.connectCluster(seeds, options);
    return new Cluster(seeds, { redisOptions: options });
  }

  if (mode === "sentinel") return { sentinels, name: service, ...options };
  return { ...address, ...options };
}

function openQueue(name = QUEUE) {
  const connection = buildConnection(recipe?.producerOptions);
  return new Queue(name, { connection }).on("error", () => {});
}

/** @param {Error} error */
function reportWorkerError(error) {
  report("worker", "error", 0, error);
}

/** Returns 2 if the job was added twice, which gives it consecutive IDs, and otherwise 1.
 * @param {Queue} queue @param {number} number */
async function addAndCount(queue, number) {
  const job = await queue.add("job", number);
  const previous = await queue.getJob(String(Number(job.id) - 1));
  return previous?.data === number ? 2 : 1;
}

async function sequential() {
  const queue = openQueue(`${QUEUE}-sequential`);
  for await (const number of pace(500)) {
    await settle("sequential", number, addAndCount(queue, number));
  }
}

async function worker() {
  const connection = buildConnection(recipe?.options);
  const consumer = new Worker(QUEUE, async (job) => report("worker", "received", job.data), {
    connection,
  });
  consumer.on("error", reportWorkerError);

  // A delayed job makes the Worker block for its longest time, 10 s.
  const queue = openQueue();
  await queue.add("later", 0, { delay: HOUR_MS });

  for await (const number of pace(500)) {
    await settle("worker", number, queue.add("job", number).then((job) => job.id));
  }
}

async function steady() {
  await Promise.all([sequential(), worker()]);
}

async function idle() {
  const connection = buildConnection(recipe?.options);
  new QueueEvents(QUEUE, { connection }).on("error", reportWorkerError);
  await steady();
}

async function backlog() {
  const queue = openQueue();
  await queue.add("page", "x".repeat(100_000), { jobId: "page" });
  for (let number = 1; number <= 300; number++) {
    settle("backlog", number, queue.getJob("page").then((job) => job?.data.length));
  }
}

/** @param {number} index */
async function herdMember(index) {
  // The clients start apart, so that only the library can synchronise them.
  await sleep(50 * index);
  const queue = openQueue();
  for await (const number of pace(1000)) {
    await settle("herd", index, queue.add("job", number).then(() => ""));
  }
}

async function herd() {
  await Promise.all(Array.from({ length: 20 }, (_, index) => herdMember(index)));
}

/** @type {Record<string, () => Promise<void>>} */
const cases = { steady, idle, backlog, herd };

assert(caseName in cases, `expected one of the cases ${Object.keys(cases)}`);
await cases[caseName]();
