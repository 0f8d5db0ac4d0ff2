// A producer and a worker of BullMQ in database 1, which has a home: see sites_test.go. They run in every site, and get
// READONLY outside the home. Jobs wait for a second, so some are in the queue whenever the home moves.
// usage: node home.mjs SITE SETTINGS
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [site, settings] = process.argv.slice(2);
const { sentinels, username, password, key } = JSON.parse(settings);
const options = { prefix: `{${key}}`, connection: { name: "mymaster", sentinels, username, password, db: 1 } };

/** @param {Error} error */
const report = (error) => console.log("failed", error.message);

// The test does not wait a minute for a job that was interrupted.
const impatient = { drainDelay: 1, runRetryDelay: 1000, lockDuration: 4000, stalledInterval: 1000, maxStalledCount: 100 };
new Worker("jobs", async ({ name }) => console.log("done", name), { ...options, ...impatient }).on("error", report);
const queue = new Queue("jobs", options).on("error", report);
for (let n = 0; ; n++, await sleep(200)) {
  await queue.add(`${site}:${n}`, {}, { delay: 1000 }).then(({ name }) => console.log("acked", name), report);
}
