// The parts of ioredis and BullMQ in TestSentinelFailover: see sentinel_test.go.
// usage: node sentinel.mjs ioredis|bullmq SETTINGS
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";

const [client, settings] = process.argv.slice(2);
const { sentinels, username, password, ca, key } = JSON.parse(settings);
const tls = ca && { ca: readFileSync(ca) };

/** @type {import("ioredis").RedisOptions} */
const options = {
  name: "mymaster",
  sentinels,
  username,
  password,
  connectTimeout: 500,
  sentinelCommandTimeout: 500,
  socketTimeout: 1000,
  ...(tls && { tls, sentinelTLS: tls, enableTLSForSentinelMode: true }),
};

/** @param {Error} error */
const report = (error) => console.log("failed", error.message);

/** @returns {(n: number) => Promise<unknown>} */
function openSet() {
  const r = new Redis(options).on("error", report);
  return (n) => r.sadd(key, n);
}

/** @returns {Promise<(n: number) => Promise<unknown>>} */
async function openQueue() {
  const { Queue, Worker } = await import("bullmq");
  const prefix = `{${key}}`;
  new Worker("jobs", async ({ data }) => console.log("done", String(data.n)), {
    prefix,
    connection: { ...options, socketTimeout: 2000, maxRetriesPerRequest: null },
    drainDelay: 1,
    // The test does not wait a minute for a job that was interrupted.
    lockDuration: 2000,
    stalledInterval: 1000,
    maxStalledCount: 100,
  }).on("error", report);
  const queue = new Queue("jobs", { prefix, connection: options }).on("error", report);
  return (n) => queue.add("job", { n });
}

const write = client === "bullmq" ? await openQueue() : openSet();
for (let n = 0; ; n++, await sleep(100)) {
  await write(n).then(() => console.log(`acked ${n}`), report);
}
