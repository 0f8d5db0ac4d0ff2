// ioredis over TLS with a client certificate, alone and as a cluster client.
// usage: node tls.mjs DIR PORT   (DIR has ca.crt, app.crt and app.key)
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import Redis from "ioredis";

const [dir, port] = process.argv.slice(2);
/** @type {import("node:tls").ConnectionOptions} */
const tls = {
  ca: readFileSync(`${dir}/ca.crt`),
  cert: readFileSync(`${dir}/app.crt`),
  key: readFileSync(`${dir}/app.key`),
};
const seed = { host: "127.0.0.1", port: Number(port) };

const one = new Redis({ ...seed, tls });
assert.equal(await one.acl("WHOAMI"), "app");
const subscriber = one.duplicate();
await subscriber.subscribe("js");
const message = once(subscriber, "message");
await one.publish("js", "hello");
assert.deepEqual(await message, ["js", "hello"]);

const cluster = new Redis.Cluster([seed], { redisOptions: { tls }, slotsRefreshTimeout: 30_000 });
for (let i = 0; i < 60; i++) {
  await cluster.set(`js:${i}`, i);
  assert.equal(await one.get(`js:${i}`), String(i));
}
assert.equal(cluster.nodes("master").length, 3);
for (const client of [one, subscriber, cluster]) client.disconnect();
