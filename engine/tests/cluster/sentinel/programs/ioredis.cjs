// Sends commands through Sentinel with ioredis.
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const Redis = require("ioredis");

const { SLUICE_TOKEN: password, SLUICE_TRUST: ca } = process.env;
const tls = ca ? { ca: readFileSync(ca) } : undefined;
const nodes = process.argv.slice(2).map((node) => node.split(":"));
const options = {
  name: "mymaster",
  sentinels: nodes.map(([host, port]) => ({ host, port: Number(port) })),
  password,
  sentinelPassword: password,
  tls,
  sentinelTLS: tls,
  enableTLSForSentinelMode: true,
  failoverDetector: true,
  connectTimeout: 1000,
  sentinelCommandTimeout: 1000,
  socketTimeout: 3000,
};
const master = new Redis(options).on("error", () => {});
const replica = new Redis({ ...options, role: "slave", enableReadyCheck: false }).on("error", () => {});

async function send(words) {
  return words[0] === "GET" ? replica.get(words[1]) : (await master.call(...words)).join(" ");
}

createInterface({ input: process.stdin })
  .on("line", (line) => send(line.split(" ")).catch(String).then(console.log))
  .on("close", () => process.exit());
