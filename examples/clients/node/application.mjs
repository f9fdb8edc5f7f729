// The application of all Node.js examples: it issues commands, and prints what it saw.
import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

export const mode = env.REBOUND_MODE;
export const node = { host: env.REBOUND_HOST, port: Number(env.REBOUND_PORT) };
export const service = env.REBOUND_SERVICE;

const INTERVAL_MS = 10;

// Rebound's code for an error whose class or message matches. The first match counts.
const CODES = {
  READONLY: /READONLY/,
  CLUSTERDOWN: /CLUSTERDOWN/,
  REDIRECT: /MOVED/,
  TIMEOUT: /Timeout/,
  UNREACHABLE: /ECONNREFUSED|no valid master|MaxRetries|Too many Cluster redirections/,
  DISCONNECTED: /ECONNRESET|EPIPE|closed|Disconnects/,
};

function codeOf(error) {
  const text = `${error.constructor.name}: ${error.message}`;
  return Object.keys(CODES).find((code) => CODES[code].test(text)) ?? text;
}

export function sentinels() {
  return env.REBOUND_SENTINELS.split(",").map((address) => {
    const [host, port] = address.split(":");
    return { host, port: Number(port) };
  });
}

/** Listens for a client's errors of connections, after which it connects again by itself. */
export function warn(error) {
  console.warn(error.message);
}

/** Issues SET and GET in turn until the time is up. No two commands are the same. */
export async function run(client, connected) {
  const tally = { served: 0, errors: {}, outage_ms: 0 };
  // An outage lasts from the issue of a command until one of the same kind is served.
  const waitingSince = {};
  const end = performance.now() + 1000 * Number(env.REBOUND_SECONDS);
  await connected;
  let due = performance.now();
  for (let number = 0; performance.now() < end; number++) {
    const key = `key:${Math.floor(number / 2)}`;
    const [kind, ...words] = number % 2 ? ["get", key] : ["set", key, "value"];
    const since = (waitingSince[kind] ??= performance.now());
    try {
      await client[kind](...words);
      tally.served++;
      delete waitingSince[kind];
    } catch (error) {
      const code = codeOf(error);
      tally.errors[code] = (tally.errors[code] ?? 0) + 1;
    }
    const now = performance.now();
    tally.outage_ms = Math.max(tally.outage_ms, Math.round(now - since));
    // Short delays are made up for.
    due = (now - due < 10 * INTERVAL_MS ? due : now) + INTERVAL_MS;
    if (due > now) await sleep(due - now);
  }
  console.log(JSON.stringify(tally));
}
