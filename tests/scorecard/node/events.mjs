// @ts-check
// The pace of the workloads, and the events that they print for the scorecard.
import { setTimeout as sleep } from "node:timers/promises";

import { caseName } from "./settings.mjs";

const REST_START_MS = 5000;
const REST_END_MS = 30000;
const start = Date.now();

/** @type {(workload: string, outcome: string, number: unknown, detail?: unknown) => void} */
export const report = (workload, outcome, number, detail = "") =>
  console.log(`EVENT ${Date.now()} ${workload} ${outcome} ${number} ${detail}`);

/** @param {string} workload @param {number} number @param {Promise<unknown>} reply */
export async function settle(workload, number, reply) {
  try {
    report(workload, "ok", number, await reply);
  } catch (error) {
    report(workload, "error", number, error);
  }
}

/** Yields the numbers of the calls. The case `idle` rests, and then slows down.
 * @param {number} pauseMs */
export async function* pace(pauseMs) {
  for (let number = 1; ; number++) {
    yield number;

    const elapsed = Date.now() - start;
    const isResting = caseName === "idle" && elapsed > REST_START_MS;
    await sleep(isResting ? Math.max(REST_END_MS - elapsed, 1000) : pauseMs);
  }
}
