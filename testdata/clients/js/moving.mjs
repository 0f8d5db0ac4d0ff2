// The job queue of TestApplicationsMove and TestJobsThroughUpgradeAndBack: see moving_test.go.
// usage: node moving.mjs URL CA_FILE PHASE
//
// It adds jobs faster than it works on them, some of them delayed, and prints "added ID" and
// "done ID". When its input ends, it shuts down in order. In the phase "drain" it adds no jobs.
// It adds none while the queue is long, so that a long test can still work it off.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [address, ca, phase] = process.argv.slice(2);
const url = new URL(address);
const longQueue = 1000;
const draining = phase === "drain";

/** @type {import("ioredis").RedisOptions} */
const connection = {
  host: url.hostname,
  port: Number(url.port),
  username: url.username,
  password: url.password,
  maxRetriesPerRequest: null,
  ...(url.protocol === "rediss:" && { tls: { ca: readFileSync(ca) } }),
};

/** @param {Error} error */
const report = (error) => console.log("failed", error.message);

/** @param {import("bullmq").Job<{ id: string }>} job */
async function work(job) {
  await sleep(draining ? 0 : 40);
  console.log("done", job.data.id);
}

const worker = new Worker("jobs", work, {
  connection,
  concurrency: draining ? 8 : 1,
  // The test does not wait a minute for a job that a killed node has interrupted.
  lockDuration: 2000,
  stalledInterval: 1000,
  maxStalledCount: 100,
}).on("error", report);
const queue = new Queue("jobs", { connection }).on("error", report);

let running = true;
process.stdin.on("end", () => (running = false)).resume();
for (let n = 0; running; n++, await sleep(10)) {
  if (draining) continue;
  while (running && n % 20 === 0 && (await queue.count().catch(() => 0)) > longQueue) await sleep(100);
  const id = `${phase}-${n}`;
  const options = { delay: n % 5 === 0 ? 1000 : 0, priority: n % 3, removeOnComplete: 20 };
  await queue.add("job", { id }, options).then(() => console.log("added", id), report);
}
await Promise.all([worker.close(), queue.close()]);
