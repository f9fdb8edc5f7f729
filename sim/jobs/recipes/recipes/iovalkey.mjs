// Recipe: iovalkey 0.4.0
// Recovery: 15 s
// Recovery (cluster): 35 s
// Price (timeout): A slower reply closes the connection, so its calls fail or are resent.
// Price (dead-connection): An idle connection sends a keepalive probe every second.
// Price (connect): A slower connection attempt fails.
// Price (readonly): A write to the address of a replica is retried forever.
// Price (reconnect): The client never stops trying to connect.
// Price (resend): A call in flight is rejected when its connection closes, and may have
//   run. An uncaught rejection ends the process, as with socket.io's adapter.
// Price (sentinel): A Sentinel that takes over 2 s is skipped.
// Price (topology): A cluster client opens a short connection every 30 s.
// Limit (standalone, redirect): The library does not follow REDIRECT, so it needs a name
//   that moves.
// Limit (dns, standalone, sentinel, subscriber): No option makes a subscriber leave a
//   frozen server, because socketTimeout runs only while a reply is due. Set it, and call
//   subscriber.ping().catch(console.error) every few seconds.
//   Fails: frozen-primary
// Limit (cluster, subscriber): A subscriber leaves a silent node only when the slot map is
//   refreshed, which can take 30 s. Lower slotsRefreshInterval for that client alone.
// Limit (cluster, resend): No safe option stops a resend: with retryDelayOnFailover: 0, the
//   client stays on a lost node until the next periodic refresh. Make writes idempotent.
//   Fails: lost-reply, closed-connection

// --- dns, standalone, sentinel
import { Redis } from "iovalkey";
// --- cluster
import { Cluster } from "iovalkey";

// --- whole-file
import { createRequire } from "node:module";

// An older version ignores or mishandles the options whose `since` is later.
// A bundle has no package.json, so pin the version there, and remove this check.
const { version } = createRequire(import.meta.url)("iovalkey/package.json");
if (version.localeCompare("0.2.1", "en", { numeric: true }) < 0) {
  throw new Error(`This recipe needs iovalkey 0.2.1 or later, not ${version}`);
}

// --- timeout
// This must be 5 s more than the longest time for which a call blocks or runs.
const READ_TIMEOUT_SECONDS = 7;

// --- all
/** @satisfies {import("iovalkey").RedisOptions} */
const options = {
  // [timeout, since 0.2.1] Leaves a silent server, which commandTimeout does not. By
  // default, the calls in flight are then resent, so a longer stall can repeat a write.
  // If a call blocks without a limit, omit this.
  socketTimeout: READ_TIMEOUT_SECONDS * 1000,
  // [dead-connection] Probes an idle connection, to notice a lost host in 11 s.
  keepAlive: 1000,
  // [connect] Gives up on an address that does not answer.
  connectTimeout: 5000,
  // --- dns, standalone, sentinel
  // [readonly] Leaves a demoted primary, and sends the refused command again.
  // Omit this for a replica's address, where a write would be retried forever.
  reconnectOnError: (error) => (error.message.includes("READONLY") ? 2 : false),
  // [reconnect] Adds jitter to the default backoff, and never gives up.
  retryStrategy: (attempt) => Math.min(attempt * 50, 2000) + Math.random() * 200,
  // [resend] Rejects calls whenever a connection fails. That ends the process if nothing
  // catches them, so omit this for a client of socket.io's adapter or the like.
  maxRetriesPerRequest: 0,
  // --- sentinel
  // [sentinel] Asks the next Sentinel if one is silent. Leave failoverDetector off,
  // because it can close the client for good.
  sentinelCommandTimeout: 2000,
  // --- all
};

// --- dns, standalone
/** @param {{host: string, port: number}} address */
export function connect(address, extra = {}) {
  return new Redis({ ...address, ...options, ...extra });
}

// --- sentinel
/** @param {{host: string, port: number}[]} sentinels @param {string} name */
export function connectSentinel(sentinels, name, extra = {}) {
  return new Redis({ sentinels, name, ...options, ...extra });
}

// --- cluster
/** @param {{host: string, port: number}[]} seeds */
export function connectCluster(seeds, extra = {}) {
  return new Cluster(seeds, {
    redisOptions: { ...options, ...extra },
    // [topology] Leaves a failed node even if no call fails. Each refresh
    // opens a short connection to one node.
    slotsRefreshInterval: 30000,
  });
}
