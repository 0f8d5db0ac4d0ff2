import { createCluster, DisconnectsClientError } from "redis";

const r = createCluster({ rootNodes: [{ url: "redis://127.0.0.1:10001" }, { url: "redis://127.0.0.1:10002" }] });
r.on("error", (error) => console.error(error.message)); // or an error ends the program
r.on("node-reconnecting", () => r.get(`${Math.random()}`).catch(() => {})); // learn of a dead node from a live one
await r.connect();
const once = (command) => r.sendCommand(command[1], false, command);
const send = (...command) => // again, if its node has stopped meanwhile
  once(command).catch((error) => (error instanceof DisconnectsClientError ? once(command) : Promise.reject(error)));
await send("DPUT", "node", "milk");
await send("DPUT", "node", "bread");
const [seen, siblings] = await send("DGET", "node");
await send("DPUT", "node", siblings.sort().join(), "CONTEXT", seen);
console.log(siblings.length, await r.get("node"));
r.destroy();
