// An ioredis client that writes random values, rarely enough for an emulated machine.
import { randomUUID } from "node:crypto";
import { env, hrtime } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

import Redis from "ioredis";

const warn = (error) => console.warn(error.message);
const client = new Redis(Number(env.REBOUND_PORT), env.REBOUND_HOST).on("error", warn);
const end = performance.now() + 1000 * Number(env.REBOUND_SECONDS);
while (performance.now() < end) {
  await client.set(randomUUID(), hrtime.bigint()).catch(warn);
  await sleep(500);
}
client.disconnect();
