// Prints how many milliseconds two bulk operations of job queues take: BullMQ's clean, and Bull's addBulk.
// Usage: node bulk.mjs PORT JOBS
import assert from "node:assert/strict";
import Bull from "bull";
import { Queue } from "bullmq";

const [port, count] = process.argv.slice(2).map(Number);
const server = { host: "127.0.0.1", port };
const jobs = Array.from({ length: count }, (_, n) => ({ name: "mail", data: { n } }));

/**
 * @param {() => Promise<unknown[]>} operation returns the jobs that it has handled
 * @returns {Promise<number>} milliseconds
 */
async function timed(operation) {
  const began = performance.now();
  assert.equal((await operation()).length, count);
  return performance.now() - began;
}

const cleaned = new Queue(`clean-${process.pid}`, { connection: server });
await cleaned.addBulk(jobs.map((job) => ({ ...job, opts: { delay: 3_600_000 } })));
await new Promise((resolve) => setTimeout(resolve, 10)); // clean spares the jobs of this millisecond
const clean = await timed(() => cleaned.clean(0, count, "delayed"));
await cleaned.close();

const filled = new Bull(`add-${process.pid}`, { redis: server });
await filled.add({}); // it connects, and loads its scripts
const addBulk = await timed(() => filled.addBulk(jobs));
await filled.close();

console.log(clean, addBulk);
