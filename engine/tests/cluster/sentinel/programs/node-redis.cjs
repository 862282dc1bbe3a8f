// Sends commands through Sentinel with node-redis.
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { createSentinel } = require("redis");

const { SLUICE_TOKEN: password, SLUICE_TRUST: ca } = process.env;
const tls = ca ? { tls: true, ca: readFileSync(ca) } : {};
const nodes = process.argv.slice(2).map((node) => node.split(":"));
const options = (timeout) => ({
  password,
  pingInterval: timeout / 4,
  socket: { ...tls, connectTimeout: 1000, socketTimeout: timeout },
});
const client = createSentinel({
  name: "mymaster",
  sentinelRootNodes: nodes.map(([host, port]) => ({ host, port: Number(port) })),
  nodeClientOptions: options(3000),
  // It listens to only one Sentinel, so it must notice soon when this one is silent.
  sentinelClientOptions: options(1000),
  replicaPoolSize: 1,
}).on("error", () => {});
const connected = client.connect();

async function send(words) {
  await connected;
  return words[0] === "GET" ? client.get(words[1]) : (await client.sendCommand(false, words)).join(" ");
}

createInterface({ input: process.stdin })
  .on("line", (line) => send(line.split(" ")).catch(String).then(console.log))
  .on("close", () => process.exit());
