// Recipe: node-redis 6.4.0
// Recovery: 15 s
// Price (dead-connection): An idle connection sends a keepalive probe every second.
// Price (timeout): Each connection sends a PING every second. A timeout rejects the calls
//   in flight, which may have run. An uncaught rejection ends the process, as with
//   socket.io's adapter.
// Price (connect): A slower connection attempt fails.
// Price (sentinel): The connection to a Sentinel sends a PING every second.
// Price (topology): While a node is unreachable, the client asks for the slot map every
//   second.
// Limit (standalone, redirect): The library does not follow REDIRECT, so it needs a name
//   that moves.
// Limit (dns, standalone, readonly): No option leaves a demoted primary. When a call fails
//   with READONLY and client.isReady, call client.destroy() and client.connect(). That
//   rejects the other calls in flight.
//   Fails: planned, failback, slow-hand-over
// Limit (dns, standalone, cluster, timeout): No option makes a client that keeps sending
//   leave a silent server, because each write restarts socketTimeout. A publisher can thus
//   stay while its subscribers move. Limit the number of calls in flight, or use ioredis.
//   Fails: silent-host, frozen-primary, partition, client-partition
// Limit (cluster, topology): No option reloads the slot map periodically. A client leaves a
//   frozen node after twice socketTimeout, because it first connects to that node again.
// Limit (sentinel, resend): No safe option stops a resend: maxCommandRediscovers: 0 also
//   ends the search for a primary at its first error. Make your writes idempotent.
//   Fails: lost-reply, closed-connection

// --- all
import * as redis from "redis";

// --- whole-file
import { createRequire } from "node:module";

// An older version ignores or mishandles the options whose `since` is later.
// A bundle has no package.json, so pin the version there, and remove this check.
const { version } = createRequire(import.meta.url)("redis/package.json");
if (version.localeCompare("6.0", "en", { numeric: true }) < 0) {
  throw new Error(`This recipe needs node-redis 6.0 or later, not ${version}`);
}

// --- timeout, subscriber
// This must be 5 s more than the longest time for which a call blocks or runs.
const READ_TIMEOUT_SECONDS = 7;

// --- all
/** @satisfies {redis.RedisClientOptions} */
const options = {
  socket: {
    // [dead-connection, since 5.0] Notices a lost host in 11 s while idle.
    // With TLS, Node 20 ignores this, and Node 24.16 applies it.
    keepAliveInitialDelay: 1000,
    // [timeout, since 5.1] Leaves a silent server, rejecting calls in flight.
    // socket.io's adapter does not catch that: handle "unhandledRejection", or Node exits.
    // If a call blocks without a limit, omit this.
    socketTimeout: READ_TIMEOUT_SECONDS * 1000,
    // [timeout] Backs off with jitter, and never gives up.
    // The default gives up after a socketTimeout.
    reconnectStrategy: (retries) => Math.min(50 * 2 ** retries, 2000) + Math.random() * 200,
    // --- cluster
    // [connect] Is below the default of 5 s, as the slot map is reloaded only after this.
    connectTimeout: 3500,
    // --- all
  },
  // [timeout, since 5.1] Stops socketTimeout from closing an idle connection.
  // If a call blocks without a limit, omit this.
  pingInterval: 1000,
};

// --- dns, standalone
/** @param {{host: string, port: number}} address @param {Record<string, any>} extra */
export async function connect(address, extra = {}) {
  const socket = { ...options.socket, ...address, ...extra.socket };
  const client = redis.createClient({ ...options, ...extra, socket });
  await client.on("error", console.error).connect();
  return client;
}

// --- sentinel
/** @param {{host: string, port: number}[]} sentinelRootNodes @param {string} name
 * @param {Record<string, any>} extra @param {Record<string, any>} sentinelExtra */
export function connectSentinel(sentinelRootNodes, name, extra = {}, sentinelExtra = {}) {
  const socket = { ...options.socket, ...extra.socket };
  return redis.createSentinel({
    name, sentinelRootNodes, nodeClientOptions: { ...options, ...extra, socket },
    sentinelClientOptions: {
      ...sentinelExtra,
      // [sentinel, since 5.1] Leaves a silent Sentinel. Calls wait while the client tries
      // each Sentinel in turn, so the connect timeout is short.
      socket: { connectTimeout: 2000, socketTimeout: 5000, ...sentinelExtra.socket },
      pingInterval: sentinelExtra.pingInterval ?? 1000,
    },
  }).on("error", console.error).connect();
}

// --- cluster
/** @param {{host: string, port: number}[]} seeds @param {Record<string, any>} extra */
export async function connectCluster(seeds, extra = {}) {
  const cluster = redis.createCluster({
    rootNodes: seeds.map((socket) => ({ socket })),
    defaults: { ...options, ...extra, socket: { ...options.socket, ...extra.socket } },
    // [topology, since 6.0] Reloads the slot map while a node is unreachable,
    // at most once a second.
    topologyRefreshOnReconnectionAttemptStrategy: 1000,
  });
  await cluster.on("error", console.error).connect();
  return cluster;
}
