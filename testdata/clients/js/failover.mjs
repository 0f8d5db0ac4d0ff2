// The parts of ioredis, node-redis and BullMQ in TestSentinelFailover and TestLibraries: see sentinel_apps_test.go.
// usage: node failover.mjs ioredis|node-redis|bullmq SETTINGS
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";

const [client, settings] = process.argv.slice(2);
const { sentinels, username, password, ca, key, rows, pause } = JSON.parse(settings);
const [{ mode, nodes, keys }] = rows;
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

/** @param {number} n */
const set = (n) => keys[n % keys.length];

/** @param {Error} error */
const report = (error) => console.log("failed", error.message);

/** @param {unknown} found what a replica answers to SISMEMBER after the write */
function wantFound(found) {
  if (!found) console.log("wrong a replica lacks an acknowledged write");
}

/** @returns {Promise<(n: number) => Promise<unknown>>} */
async function openIoredis() {
  if (mode !== "Sentinel") {
    const r = (mode === "plain" ? new Redis(nodes[0]) : new Redis.Cluster(nodes)).on("error", report);
    return (n) => r.sadd(set(n), n);
  }
  const master = new Redis(options).on("error", report);
  const replica = new Redis({ ...options, role: "slave" }).on("error", report);
  return (n) => master.sadd(set(n), n).then(() => replica.sismember(set(n), n)).then(wantFound);
}

/** @returns {Promise<(n: number) => Promise<unknown>>} */
async function openNodeRedis() {
  const { createClient, createCluster, createSentinel } = await import("redis");
  if (mode !== "Sentinel") {
    const rootNodes = nodes.map((socket) => ({ socket }));
    const r = mode === "plain" ? createClient(rootNodes[0]) : createCluster({ rootNodes });
    r.on("error", report).on("node-reconnecting", () => r.get(`${Math.random()}`).catch(() => {}));
    await r.connect();
    return (n) => r.sAdd(set(n), String(n));
  }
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
  return (n) => r.sAdd(set(n), String(n)).then(() => r.sIsMember(set(n), String(n))).then(wantFound);
}

/** @returns {Promise<(n: number) => Promise<unknown>>} */
async function openQueue() {
  const { Queue, Worker } = await import("bullmq");
  const prefix = mode === "cluster" ? keys[0] : `{${key}}`;
  const redisOptions = { maxRetriesPerRequest: null };
  /** @param {import("ioredis").RedisOptions} forSentinel */
  const connect = (forSentinel) => {
    if (mode === "cluster") return new Redis.Cluster(nodes, { slotsRefreshInterval: 2000, redisOptions });
    return mode === "plain" ? nodes[0] : forSentinel;
  };
  new Worker("jobs", async ({ data }) => console.log("done", String(data.n)), {
    prefix,
    connection: connect({ ...options, ...redisOptions, socketTimeout: 2000 }),
    drainDelay: 1,
    // The test does not wait a minute for a job that was interrupted.
    lockDuration: 2000,
    stalledInterval: 1000,
    maxStalledCount: 100,
  }).on("error", report);
  const queue = new Queue("jobs", { prefix, connection: connect(options) }).on("error", report);
  return (n) => queue.add("job", { n });
}

const write = await { ioredis: openIoredis, "node-redis": openNodeRedis, bullmq: openQueue }[client]();
for (let n = 0; ; n++, await sleep(pause)) {
  await write(n).then(() => console.log(`acked ${n}`), report);
}
