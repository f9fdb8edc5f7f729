// Recipe: ioredis 6.2.0
// Requires: 5.2.5
// Recovery: 15 s
// Recovery (cluster): 35 s
// Price (timeout): A slower reply closes the connection, so its calls fail or are resent.
// Price (dead-connection): An idle connection sends a keepalive probe every second.
// Price (connect): A slower connection attempt fails.
// Price (readonly): A write to the address of a replica is retried forever.
// Price (reconnect): During an outage, calls wait in memory for about 75 s.
// Price (resend): A call in flight is rejected when its connection closes, and may have
//   run. An uncaught rejection ends the process, as with socket.io's adapter.
// Price (sentinel): The client stays connected to two Sentinels.
// Price (topology): A cluster client opens a short connection every 30 s.
// Limit (standalone, redirect): The library does not follow REDIRECT, so it needs a name
//   that moves.
// Limit (dns, standalone, subscriber): No option makes a subscriber leave a frozen server,
//   because socketTimeout runs only while a reply is due. Set it, and call
//   subscriber.ping().catch(console.error) every few seconds.
//   Fails: frozen-primary
// Limit (cluster, subscriber): A subscriber leaves a frozen node only when the slot map is
//   refreshed, which can take 30 s. Lower slotsRefreshInterval for that client alone.

// --- dns, standalone, sentinel
import { Redis } from "ioredis";
// --- cluster
import { Cluster } from "ioredis";

// --- whole-file
import { createRequire } from "node:module";

// An older version ignores or mishandles the options whose `since` is later.
// A bundle has no package.json, so pin the version there, and remove this check.
const { version } = createRequire(import.meta.url)("ioredis/package.json");
if (version.localeCompare("6.2", "en", { numeric: true }) < 0) {
  throw new Error(`This recipe needs ioredis 6.2 or later, not ${version}`);
}

// --- timeout
// This must be 5 s more than the longest time for which a call blocks or runs.
const READ_TIMEOUT_SECONDS = 7;

// --- all
/** @satisfies {import("ioredis").RedisOptions} */
const options = {
  // [timeout, since 5.4.2] Leaves a silent server, which commandTimeout does not. By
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
  // [reconnect] Backs off to 2 s, with jitter. Calls wait in memory for about 75 s.
  retryStrategy: (attempt) => Math.min(25 * 2 ** attempt, 2000) + Math.random() * 200,
  maxRetriesPerRequest: 40,
  // [resend, since 6.1] Rejects a call instead of repeating it. That ends the process if
  // nothing catches it, so omit this for a client of socket.io's adapter or the like.
  autoResendUnfulfilledCommands: false,
  // --- sentinel
  // [sentinel] Asks the next Sentinel if one is silent.
  sentinelCommandTimeout: 2000,
  // [sentinel, since 6.2] Follows the announcement of a failover. This keeps
  // connections to two Sentinels, so that one of them may fail.
  failoverDetector: true,
  sentinelMaxConnections: 2,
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
    // [resend] Rejects a call instead of repeating it. That ends the process if nothing
    // catches it, so omit this for a client of socket.io's adapter or the like.
    retryDelayOnFailover: 0,
  });
}
