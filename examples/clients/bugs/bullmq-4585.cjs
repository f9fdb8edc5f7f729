// @ts-check
// A BullMQ worker, and a producer that adds a job every second.
const { Queue, Worker } = require(require.resolve("bullmq"));

const connection = { host: process.env.REBOUND_HOST, port: Number(process.env.REBOUND_PORT) };
const ignore = () => {};
const queue = new Queue("jobs", { connection }).on("error", ignore);
new Worker("jobs", async () => {}, { connection }).on("error", ignore);
setInterval(() => queue.add("job", {}).catch(ignore), 1000);
setTimeout(() => process.exit(0), 1000 * Number(process.env.REBOUND_SECONDS));
