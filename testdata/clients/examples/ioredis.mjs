import Redis from "ioredis";

const r = new Redis.Cluster([{ host: "127.0.0.1", port: 10001 }, { host: "127.0.0.1", port: 10002 }]);
await r.call("DPUT", "io", "milk");
await r.call("DPUT", "io", "bread");
const [seen, siblings] = await r.call("DGET", "io");
await r.call("DPUT", "io", siblings.sort().join(), "CONTEXT", seen);
console.log(siblings.length, await r.get("io"));
r.disconnect();
