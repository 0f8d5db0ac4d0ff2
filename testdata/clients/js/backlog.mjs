// A queue of BullMQ with a backlog, which is filled at the first port. Each other port then has a worker, and a producer
// that keeps up the backlog, until the standard input ends. At that time every job has either run once, or still waits.
// It prints a line for every 100 jobs that are done. Nothing is retried: any error or lost connection ends the program.
// usage: node backlog.mjs JOBS PORT PORT...
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import Redis from "ioredis";

const [backlog, fillPort, ...ports] = process.argv.slice(2).map(Number);
const prefix = "{backlog}";

function fail(error) {
  console.error(error);
  process.exit(1);
}

function open(port) {
  const connection = new Redis({ host: "127.0.0.1", port, maxRetriesPerRequest: null });
  connection.on("error", fail).on("close", () => fail(`the connection to port ${port} was closed`));
  return { connection, prefix };
}

const queues = ports.map((port) => new Queue("jobs", open(port)).on("error", fail));
const done = new Set();
let added = 0;

const missing = () => backlog - (added - done.size);
const newJob = () => ({ name: "job", data: { number: added++ } });
const refill = (queue) => queue.addBulk(Array.from({ length: Math.min(missing(), 100) }, newJob));

async function work({ data }) {
  if (done.has(data.number)) fail(`job ${data.number} has run twice`);
  if (done.add(data.number).size % 100 === 0) console.log(`${done.size} jobs are done`);
}

const filler = new Queue("jobs", { connection: { host: "127.0.0.1", port: fillPort }, prefix }).on("error", fail);
while (missing() > 0) await refill(filler);
await filler.close();

const workers = ports.map((port) => new Worker("jobs", work, { ...open(port), concurrency: 10 }).on("error", fail));
for (process.stdin.resume(); !process.stdin.readableEnded; await sleep(20)) await Promise.all(queues.map(refill));
await Promise.all(workers.map((worker) => worker.pause()));

const counts = { completed: done.size, wait: added - done.size, active: 0, failed: 0 };
for (const queue of queues) assert.deepEqual(await queue.getJobCounts(...Object.keys(counts)), counts);
const found = new Set(done);
for (let from = 0; from < counts.wait; from += 1000) {
  for (const job of await queues[0].getWaiting(from, from + 999)) found.add(job.data.number);
}
for (let number = 0; number < added; number++) assert.ok(found.has(number), `job ${number} is lost`);
console.log(`all ${added} jobs are done or wait`);
process.exit(0);
