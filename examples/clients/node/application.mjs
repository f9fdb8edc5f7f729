// The application of all Node.js examples: it issues commands, reports them and checks the replies.
import { openSync, writeSync } from "node:fs";
import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

export const mode = env.REBOUND_MODE;
export const node = { host: env.REBOUND_HOST, port: Number(env.REBOUND_PORT) };
export const service = env.REBOUND_SERVICE;

const CALLS = openSync(env.REBOUND_CALLS ?? "/dev/null", "a");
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
  const end = performance.now() + 1000 * Number(env.REBOUND_SECONDS);
  await connected;
  let due = performance.now();
  for (let number = 0; performance.now() < end; number++) {
    const key = `key:${Math.floor(number / 2)}`;
    const [kind, ...words] = number % 2 ? ["get", key] : ["set", key, key];
    const note = (/** @type {object} */ line) => writeSync(CALLS, `${JSON.stringify({ call: number, ...line })}\n`);
    note({ kind: kind === "set" ? "write" : "read", key });
    let reply = null;
    try {
      reply = await client[kind](...words);
      note({ ok: true });
    } catch (error) {
      note({ error: codeOf(error) });
    }
    if (reply !== null && reply !== (kind === "set" ? "OK" : key)) throw new Error(`${kind} ${key} returned ${reply}`);
    const now = performance.now();
    // Short delays are made up for.
    due = (now - due < 10 * INTERVAL_MS ? due : now) + INTERVAL_MS;
    if (due > now) await sleep(due - now);
  }
}
