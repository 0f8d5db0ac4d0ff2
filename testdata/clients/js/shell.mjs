// Carries out what it is told through ioredis or node-redis as a cluster client,
// all of it at the same time.
// usage: node shell.mjs ioredis|node-redis PORT...
// A line of input is [number, command, argument...], one of output
// [number, reply] or [number, null, error].
import { createInterface } from "node:readline";
import Redis from "ioredis";
import { createCluster, DisconnectsClientError } from "redis";

const [client, ...ports] = process.argv.slice(2);

async function connect() {
  if (client === "ioredis") {
    const r = new Redis.Cluster(ports.map((port) => ({ host: "127.0.0.1", port })));
    r.on("error", () => {}); // it goes on by itself
    return (command) => r.call(...command);
  }
  const r = createCluster({ rootNodes: ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })) });
  r.on("error", () => {}); // it goes on by itself
  r.on("node-reconnecting", () => r.get(`${Math.random()}`).catch(() => {}));
  await r.connect();
  // It drops the commands queued for a node when it learns that the node leads no slots any more.
  const once = (command) => r.sendCommand(command[1], command[0] === "GET", command);
  return (command) => once(command).catch((e) => (e instanceof DisconnectsClientError ? once(command) : Promise.reject(e)));
}

const send = await connect();
for await (const line of createInterface({ input: process.stdin })) {
  const [number, ...command] = JSON.parse(line);
  send(command).then(
    (reply) => console.log(JSON.stringify([number, reply])),
    (error) => console.log(JSON.stringify([number, null, `${error.name}: ${error.message}`])),
  );
}
process.exit(0);
