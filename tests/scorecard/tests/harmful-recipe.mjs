// A recipe for node-redis that the healthy cases must reject. It reconnects without backoff or
// jitter, and takes a late PONG for a silent server.
import { createClient } from "redis";

export async function connect(address) {
  const client = createClient({ socket: { ...address, reconnectStrategy: 250 } });
  await client.on("error", console.error).connect();

  const watchdog = setTimeout(() => {
    if (!client.isReady) return;
    client.destroy();
    client.connect().catch(console.error);
  }, 2800);
  setInterval(() => client.ping().then(() => watchdog.refresh(), console.error), 500);

  return client;
}
