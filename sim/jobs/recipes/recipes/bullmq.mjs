// Recipe: BullMQ 6.9.0
// Requires: 5.2.5
// Recovery: 30 s
// Blocks: 10 s
// Marker: *:marker
// Price (timeout): A stall of over 5 s can add a job twice, unless it has a jobId.
// Price (dead-connection): An idle connection sends a keepalive probe every second.
// Price (connect): A slower connection attempt fails.
// Price (readonly): A write to the address of a replica is retried forever.
// Price (reconnect): A server that is down gets more connection attempts.
// Price (sentinel): Each connection also stays connected to two Sentinels.
// Price (topology): A cluster client opens a short connection every 30 s.
// Limit (standalone, redirect): ioredis does not follow REDIRECT, so it needs a name that
//   moves.
// Limit (timeout): A Worker can still need 30 s to leave a silent server,
//   and no setting shortens that safely. It blocks for up to 10 s, and its two connections
//   time out one after the other. Jobs wait in the queue meanwhile.
// Limit (resend): No setting stops a resend without rejecting BullMQ's own calls. Give each
//   job a jobId, and keep completed jobs for a while, so that a repeated add() is ignored.
//   Fails: lost-reply, closed-connection
// Limit (job): If the reply that hands a job to a Worker is lost, the job waits for the
//   check for stalled jobs, about a minute. Lower lockDuration and stalledInterval only if
//   no job occupies the event loop for that long.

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
// This must be 5 s more than drainDelay, blockingTimeout and BullMQ's own block of 10 s.
const READ_TIMEOUT_SECONDS = 15;

// --- all
// Merge these options into the `connection` of each Worker and QueueEvents.
/** @satisfies {import("ioredis").RedisOptions} */
export const options = {
  // [timeout, since 5.4.2] Leaves a silent server, and resends the calls in flight.
  // If a call blocks without a limit, omit this.
  socketTimeout: READ_TIMEOUT_SECONDS * 1000,
  // [dead-connection] Probes an idle connection, to notice a lost host in 11 s.
  keepAlive: 1000,
  // [connect] Gives up on an address that does not answer.
  connectTimeout: 5000,
  // --- dns, standalone, sentinel
  // [readonly] Leaves a demoted primary, and resends the refused command.
  // A frozen primary can return as a replica before socketTimeout expires.
  reconnectOnError: (error) => (error.message.includes("READONLY") ? 2 : false),
  // [reconnect] Caps BullMQ's backoff at 5 s instead of 20 s, and adds jitter.
  retryStrategy: (attempt) =>
    Math.max(Math.min(Math.exp(attempt), 5000), 1000) + Math.random() * 200,
  // --- sentinel
  // [sentinel] Asks the next Sentinel if one is silent.
  sentinelCommandTimeout: 2000,
  // [sentinel, since 6.2] Follows the announcement of a failover. Each of BullMQ's
  // connections then listens to two Sentinels, so that one of them may fail.
  failoverDetector: true,
  sentinelMaxConnections: 2,
  // --- all
};

// Merge these into the `connection` of each Queue and FlowProducer, which never block.
export const producerOptions = {
  ...options,
  // [timeout, since 5.4.2] This must exceed your slowest call, such as clean(). A longer
  // stall can add a job twice, unless it has a jobId.
  socketTimeout: 5000,
  // --- dns, standalone, sentinel
  // [reconnect] Lets add() wait for about 4 minutes, as it does with BullMQ's backoff.
  maxRetriesPerRequest: 55,
  // --- all
};

// --- cluster
// In a cluster, pass the merged options to this function, and its result as `connection`.
/** @param {{host: string, port: number}[]} seeds */
export function connectCluster(seeds, extra = {}) {
  return new Cluster(seeds, {
    redisOptions: { ...options, ...extra },
    // [topology] Leaves a failed node even if no call fails. Each refresh opens a short
    // connection to one node.
    slotsRefreshInterval: 30000,
  });
}
