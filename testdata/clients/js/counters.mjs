// The parts of ioredis and node-redis in incrementWithAllClients: see client_libraries_test.go.
// usage: node counters.mjs ioredis|node-redis ROUNDS PORT
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";
import Redlock from "redlock";
import { createClient, defineScript, WatchError } from "redis";

const [client, rounds, port] = process.argv.slice(2);
const script = `-- ${client}\nredis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[1])`;

function withIoredis() {
  const r = new Redis(port);
  r.defineCommand("count", { numberOfKeys: 2, lua: script });
  const locks = new Redlock([r], { retryCount: -1, retryDelay: 20 });
  return {
    async pipeline(n) {
      const p = r.pipeline();
      for (let i = 0; i < 50; i++) p.set(`ioredis:${i}`, n).get(`ioredis:${i}`);
      return (await p.exec()).map(([error, reply]) => error ?? reply);
    },
    async watched() {
      await r.watch("watched");
      const n = Number(await r.get("watched"));
      return (await r.multi().set("watched", n + 1).incr("watched:ioredis").exec()) !== null;
    },
    scripted: () => r.count("scripted", "scripted:ioredis"),
    async locked() {
      const lock = await locks.lock("lock", 60_000);
      await r.set("locked", Number(await r.get("locked")) + 1);
      await lock.unlock();
    },
  };
}

async function withNodeRedis() {
  const parseCommand = (parser, ...keys) => keys.forEach((key) => parser.pushKey(key));
  const count = defineScript({ SCRIPT: script, NUMBER_OF_KEYS: 2, parseCommand, transformReply: Number });
  const release = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";
  const r = await createClient({ url: `redis://127.0.0.1:${port}`, scripts: { count } }).connect();
  return {
    async pipeline(n) {
      const p = r.multi();
      for (let i = 0; i < 50; i++) p.set(`node-redis:${i}`, `${n}`).get(`node-redis:${i}`);
      return p.execAsPipeline();
    },
    async watched() {
      await r.watch("watched");
      const n = Number(await r.get("watched"));
      try {
        await r.multi().set("watched", `${n + 1}`).incr("watched:node-redis").exec();
        return true;
      } catch (error) {
        if (error instanceof WatchError) return false;
        throw error;
      }
    },
    scripted: () => r.count("scripted", "scripted:node-redis"),
    async locked() {
      while ((await r.set("lock", "node-redis", { NX: true, PX: 60_000 })) === null) await sleep(20);
      await r.set("locked", `${Number(await r.get("locked")) + 1}`);
      assert.equal(await r.eval(release, { keys: ["lock"], arguments: ["node-redis"] }), 1);
    },
  };
}

const r = await (client === "ioredis" ? withIoredis() : withNodeRedis());
for (let n = 0; n < Number(rounds); n++) {
  assert.deepEqual(await r.pipeline(n), Array(50).fill(["OK", `${n}`]).flat());
  while (!(await r.watched()));
  assert.ok((await r.scripted()) > n);
  await r.locked();
}
process.exit(0);
