// Recipe: iovalkey 0.4.0
// Price: Calls are rejected during a failover, and the caller must handle that. A write
//   that failed may have run. A subscriber misses messages until it is back, and a job can
//   be handled twice.
// Limit (standalone): The library does not follow REDIRECT, so it needs a name that moves.
// Limit (sentinel): With failoverDetector, a client closes for good if the announcement
//   arrives while it is asking a Sentinel.

// --- all
import { Cluster, Redis } from "iovalkey";

// The longest time for which a command blocks or runs.
const LONGEST_COMMAND_SECONDS = 2;

const socketOptions = {
  // [timeout] Closes the connection to a silent server, which commandTimeout does not.
  socketTimeout: (LONGEST_COMMAND_SECONDS + 1) * 1000,
  // [connect] Gives up on an address that does not answer.
  connectTimeout: 1000,
  // [dead-connection] Probes an idle connection after 1 s, to notice a lost host.
  keepAlive: 1000,
};

// --- dns, standalone, sentinel
/** @satisfies {import("iovalkey").RedisOptions} */
const options = {
  ...socketOptions,
  // [reconnect] Never gives up, and waits at most 0.5 s between attempts.
  retryStrategy: (attempt) => Math.min(attempt * 100, 500),
  // [readonly, dns] Leaves a demoted primary.
  reconnectOnError: (error) => (error.message.includes("READONLY") ? 2 : false),
  // [resend] A resend can repeat a write. Use null if your callers catch no errors.
  maxRetriesPerRequest: 0,
};

// --- dns, standalone
/** @param {{host: string, port: number}} address */
export function connect(address, extra = {}) {
  return new Redis({ ...address, ...options, ...extra });
}

// --- sentinel
/** @param {{host: string, port: number}[]} sentinels @param {string} name */
export function connectSentinel(sentinels, name, extra = {}) {
  return new Redis({
    sentinels, name, ...options, ...extra,
    // [sentinel] Skips a silent Sentinel. Leave failoverDetector off: see the limit.
    sentinelCommandTimeout: 1000,
  });
}

// --- cluster
/** @param {{host: string, port: number}[]} seeds */
export function connectCluster(seeds, extra = {}) {
  return new Cluster(seeds, {
    redisOptions: { ...socketOptions, ...extra },
    // [topology] Finds a new primary even if no call fails.
    slotsRefreshInterval: 3000,
    // [resend] A resend can repeat a write. Omit this if your callers catch no errors.
    retryDelayOnFailover: 0,
  });
}

// --- subscriber
// [subscriber] socketTimeout runs only while a reply is due, so repeat the SUBSCRIBE.
/** @param {Redis | Cluster} client @param {string} channel */
export async function staySubscribed(client, channel, isWanted = () => true) {
  while (client.status !== "end" && isWanted()) {
    await client.subscribe(channel).catch(console.error);
    await new Promise((resolve) => setTimeout(resolve, 1000).unref());
  }
}

// --- worker
// [job] Keeps a job in `taken`, this worker's list in the queue's slot, until it is done.
/** @param {Redis | Cluster} client @param {string} queue @param {string} taken
 * @param {(job: string) => unknown} handle */
export async function workOnce(client, queue, taken, handle) {
  const job = (await client.lindex(taken, 0)) ??
    (await client.blmove(queue, taken, "LEFT", "RIGHT", LONGEST_COMMAND_SECONDS));
  if (job === null) return;
  await handle(job);
  await client.lrem(taken, 1, job);
}
