// Field expiry and compare-and-set, through the calls that ioredis and node-redis have for them.
// usage: node expiring.mjs PORT...   (the RESP ports of one cluster's nodes)
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";
import { createClient } from "redis";

/** @param {() => Promise<number>} countFields */
async function awaitOneField(countFields) {
  const deadline = Date.now() + 30_000;
  while ((await countFields()) !== 1) {
    assert.ok(Date.now() < deadline, "the field does not expire");
    await sleep(20);
  }
}

/** @param {string} port */
async function withIoredis(port) {
  const r = new Redis(Number(port));
  const [hash, lock] = [`ioredis:fields:${port}`, `ioredis:lock:${port}`];
  await r.hset(hash, { a: 1, b: 2 });
  assert.deepEqual(await r.hexpire(hash, 1000, "FIELDS", 2, "a", "none"), [1, -2]);
  assert.deepEqual(await r.hpexpire(hash, 50, "FIELDS", 1, "b"), [1]);
  await awaitOneField(() => r.hlen(hash));
  assert.deepEqual(await r.hgetall(hash), { a: "1" });
  await r.set(lock, "mine");
  assert.equal(await r.set(lock, "stolen", "IFEQ", "theirs"), null);
  assert.equal(await r.set(lock, "renewed", "IFEQ", "mine"), "OK");
  assert.equal(await r.call("DELEX", lock, "IFEQ", "renewed"), 1);
  r.disconnect();
}

/**
 * @param {string} port
 * @param {2 | 3} RESP
 */
async function withNodeRedis(port, RESP) {
  const r = await createClient({ url: `redis://127.0.0.1:${port}`, RESP }).connect();
  const [hash, lock] = [`node-redis:fields:${port}:${RESP}`, `node-redis:lock:${port}:${RESP}`];
  assert.equal(await r.hSetEx(hash, { a: "1", b: "2" }, { expiration: { type: "EX", value: 1000 } }), 1);
  assert.deepEqual(await r.hPersist(hash, ["a", "none"]), [1, -2]);
  assert.deepEqual(await r.hGetEx(hash, "b", { expiration: { type: "PX", value: 50 } }), ["2"]);
  await awaitOneField(() => r.hLen(hash));
  assert.deepEqual(await r.hTTL(hash, ["a", "b"]), [-1, -2]);
  assert.deepEqual(await r.hGetDel(hash, "a"), ["1"]);
  await r.set(lock, "mine");
  assert.equal(await r.set(lock, "stolen", { condition: "IFEQ", matchValue: "theirs" }), null);
  assert.equal(await r.set(lock, "renewed", { condition: "IFEQ", matchValue: "mine" }), "OK");
  assert.equal(await r.delEx(lock, { condition: "IFDEQ", matchValue: await r.digest(lock) }), 1);
  await r.close();
}

// One after the other: createClient blocks the event loop, and on a busy machine several of them outlast
// the connect timeout of the first.
for (const port of process.argv.slice(2)) {
  await withIoredis(port);
  await withNodeRedis(port, 2);
  await withNodeRedis(port, 3);
}
