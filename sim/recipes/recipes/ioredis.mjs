// Recipe: ioredis 6.2.0
// Price: A call in flight is rejected when its connection closes, and the caller must
//   handle that. Its write may have run. Outside a cluster, other calls wait in memory for
//   the whole outage. A subscriber misses messages until it is back, and a job can be
//   handled twice.
// Limit (standalone): The library does not follow REDIRECT, so it needs a name that moves.

// --- all
import { Cluster, Redis } from "ioredis";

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
/** @satisfies {import("ioredis").RedisOptions} */
const options = {
  ...socketOptions,
  // [reconnect] Never gives up, and waits at most 0.5 s between attempts.
  retryStrategy: (attempt) => Math.min(attempt * 100, 500),
  maxRetriesPerRequest: null,
  // [readonly, dns] Leaves a demoted primary, and sends the refused command again.
  reconnectOnError: (error) => (error.message.includes("READONLY") ? 2 : false),
  // [resend, new] A resend can repeat a write. Omit this if your callers catch no errors,
  // and before ioredis 6, where it leaves calls pending.
  autoResendUnfulfilledCommands: false,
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
    // [sentinel] Listens for the Sentinels' announcement, and skips a silent Sentinel.
    failoverDetector: true,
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
