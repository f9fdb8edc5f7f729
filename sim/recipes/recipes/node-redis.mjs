// Recipe: node-redis 6.4.0
// Price: Calls are rejected during a failover, and the caller must handle that. A write
//   that failed may have run. A subscriber misses messages until it is back, and a job can
//   be handled twice.
// Limit (standalone): The library does not follow REDIRECT, so it needs a name that moves.
// Limit (sentinel): After `client-partition`, a client with overlapping calls waits for
//   TCP's next retransmission. Nothing closes its connection if the primary is unchanged.

// --- all
import * as redis from "redis";

// The longest time for which a command blocks or runs.
const LONGEST_COMMAND_SECONDS = 2;

const options = {
  socket: {
    // [connect] Gives up on an address that does not answer.
    connectTimeout: 1000,
    // [dead-connection] Probes an idle connection after 1 s, to notice a lost host.
    keepAliveInitialDelay: 1000,
    // [reconnect] Never gives up. The default does after a socketTimeout.
    reconnectStrategy: 250,
  },
};

// [timeout, subscriber] Set both or neither: socketTimeout alone closes healthy idle links.
Object.assign(options, { pingInterval: 1000 });
Object.assign(options.socket, { socketTimeout: (LONGEST_COMMAND_SECONDS + 1) * 1000 });

// --- dns, standalone, cluster
// Each write restarts socketTimeout, so no option makes a busy client leave its server.
/** @param {any} client @param {boolean} needsPrimary */
async function check(client, needsPrimary) {
  if (!client?.isReady) return;
  const reconnect = () => {
    if (!client.isOpen || !client.isReady) return;
    client.destroy();
    client.connect().catch(console.error);
    client.emit("reconnecting"); // A cluster reloads its slot map on this event.
  };

  const timers = [];
  // [timeout] In check(), which runs every second: reconnects if HELLO gets no reply.
  timers.push(setTimeout(
    reconnect, (LONGEST_COMMAND_SECONDS + 1) * 1000));

  // [readonly, dns] In check(), which runs every second: leaves a demoted primary.
  const hello = await client.hello().catch(() => undefined);
  if (needsPrimary && hello?.role === "replica") reconnect();

  timers.forEach(clearTimeout);
}

/** @param {{isOpen: boolean}} client @param {() => Promise<unknown>} action */
async function everySecond(client, action) {
  while (client.isOpen) {
    await action();
    await new Promise((resolve) => setTimeout(resolve, 1000).unref());
  }
}

// --- dns, standalone
/** @param {{host: string, port: number}} address May have TLS options too. */
export async function connect(address, extra = {}) {
  const socket = { ...options.socket, ...address };
  const client = redis.createClient({ ...options, socket, ...extra });
  await client.on("error", console.error).connect();
  everySecond(client, () => check(client, true));
  return client;
}

// --- sentinel
/** @param {{host: string, port: number}[]} sentinelRootNodes @param {string} name */
export function connectSentinel(sentinelRootNodes, name, extra = {}) {
  return redis.createSentinel({
    name, sentinelRootNodes, nodeClientOptions: { ...options, ...extra },
    // [sentinel] Skips a silent Sentinel, and asks again in case it missed an announcement.
    sentinelClientOptions: {
      pingInterval: 500, socket: { connectTimeout: 1000, socketTimeout: 1500 },
    },
    scanInterval: 3000,
    // [resend] A resend can repeat a write. Omit this if your callers catch no errors.
    maxCommandRediscovers: 0,
  }).on("error", console.error).connect();
}

// --- cluster
/** @param {{host: string, port: number}[]} seeds */
export async function connectCluster(seeds, extra = {}) {
  const cluster = redis.createCluster({
    rootNodes: seeds.map((socket) => ({ socket })),
    defaults: { ...options, ...extra },
    // [topology] Reloads the slot map soon after it has lost a node.
    topologyRefreshOnReconnectionAttemptStrategy: 250,
  });
  await cluster.on("error", console.error).connect();
  everySecond(cluster, () =>
    Promise.all(cluster.masters.map((node) => check(node.client, false))));
  return cluster;
}

// --- worker
// [job] Keeps a job in `taken`, this worker's list in the queue's slot, until it is done.
/** @param {any} client @param {string} queue @param {string} taken
 * @param {(job: string) => unknown} handle */
export async function workOnce(client, queue, taken, handle) {
  const job = (await client.lIndex(taken, 0)) ??
    (await client.blMove(queue, taken, "LEFT", "RIGHT", LONGEST_COMMAND_SECONDS));
  if (job === null) return;
  await handle(job);
  await client.lRem(taken, 1, job);
}
