// @ts-check
// An ioredis client that finds its primary through Sentinel, and writes twice a second.
const Redis = require(require.resolve("ioredis"));

const sentinels = `${process.env.REBOUND_SENTINELS}`.split(",").map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
// From 4.27.5 on, the fix needs `failoverDetector`.
const client = new Redis({ sentinels, name: process.env.REBOUND_SERVICE, failoverDetector: true });
let number = 0;
setInterval(() => client.set("key", number++), 500);
setTimeout(() => process.exit(0), 1000 * Number(process.env.REBOUND_SECONDS));
