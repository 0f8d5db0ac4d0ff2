// The parts of ioredis, node-redis and BullMQ in TestSentinelFailover: see sentinel_test.go.
// usage: node failover.mjs ioredis|node-redis|bullmq SETTINGS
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

/** @param {unknown} found what a replica answers to SISMEMBER after the write */
function wantFound(found) {
  if (!found) {
    console.log("a replica lacks an acknowledged write");
    process.exit(1);
  }
}

/** @returns {Promise<(n: number) => Promise<unknown>>} */
async function openIoredis() {
  const master = new Redis(options).on("error", report);
  const replica = new Redis({ ...options, role: "slave" }).on("error", report);
  return (n) => master.sadd(key, n).then(() => replica.sismember(key, n)).then(wantFound);
}

/** @returns {Promise<(n: number) => Promise<unknown>>} */
async function openNodeRedis() {
  const { createSentinel } = await import("redis");
  const socket = { connectTimeout: 500, socketTimeout: 1000, reconnectStrategy: false, ...(tls && { tls: true, ...tls }) };
  const r = createSentinel({
    name: "mymaster",
    sentinelRootNodes: sentinels,
    replicaPoolSize: 1,
    scanInterval: 1000,
    sentinelClientOptions: { pingInterval: 250, socket },
    nodeClientOptions: { pingInterval: 250, socket, username: username || undefined, password },
  }).on("error", report);
  await r.connect();
  return (n) => r.sAdd(key, String(n)).then(() => r.sIsMember(key, String(n))).then(wantFound);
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

const write = await { ioredis: openIoredis, "node-redis": openNodeRedis, bullmq: openQueue }[client]();
for (let n = 0; ; n++, await sleep(100)) {
  await write(n).then(() => console.log(`acked ${n}`), report);
}
