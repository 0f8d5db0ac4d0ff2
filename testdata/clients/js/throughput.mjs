// Prints how many seconds BullMQ takes for so many empty jobs, with 25 producers and a worker that runs 25 at a time.
// Usage: node throughput.mjs HOST:PORT JOBS [QUEUE]
import assert from "node:assert/strict";
import { Queue, Worker } from "bullmq";

const [host, port] = process.argv[2].split(":");
const count = Number(process.argv[3]);
const concurrency = 25;
const name = process.argv[4] ?? "{mail}";
const connection = { host, port: Number(port) };

/** @type {Set<number>} */
const completed = new Set();
const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
const worker = new Worker(name, async () => {}, { connection, concurrency });
const finished = new Promise((resolve, reject) => {
  worker.on("error", reject);
  worker.on("completed", (job) => {
    assert(!completed.has(job.data.n), "a job has run twice");
    if (completed.add(job.data.n).size === count) resolve(undefined);
  });
  setTimeout(() => reject(new Error(`only ${completed.size} jobs have run`)), 600_000).unref();
});
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

const began = performance.now();
let added = 0;
const producers = Array.from({ length: concurrency }, async () => {
  while (added < count) await queue.add("mail", { n: added++ });
});
await Promise.all([...producers, finished]);
console.log((performance.now() - began) / 1000);
await Promise.all([worker.close(), queue.close()]);
