// Buys with the package or with ioredis.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { Client } from "sluice-client";

const PRODUCTS = ["SNK-AIR-42", "LACES", "SOCKS"];
const [SKU] = PRODUCTS;
const [library, url, reserveScript, basketScript] = process.argv.slice(2);

/**
 * Each job tells whether it has got its units.
 * @typedef {Record<string, (user: string, order: string) => Promise<boolean>>} Jobs
 */

/** @returns {Jobs} */
function withSluice() {
  const client = new Client(url);
  const items = PRODUCTS.map((product) => ({ product, quantity: 1 }));
  return {
    reserve: async (user, id) => (await client.reserve(SKU, user, 1, { id })).ok,
    basket: async (user, id) => (await client.basket(user, items, { id })).ok,
  };
}

/** @returns {Jobs} */
function withIoredis() {
  const Redis = createRequire(import.meta.url)("ioredis");
  const redis = new Redis(url, { enableAutoPipelining: true });
  const keys = [`product:${SKU}`, `buyers:${SKU}`, "events"];
  const prefixes = ["product:", "buyers:", "events"];
  return {
    reserve: async (user) => (await redis.evalsha(reserveScript, 3, ...keys, user, 1, Date.now())) === 1,
    basket: async (user) =>
      (await redis.evalsha(basketScript, 3, ...prefixes, user, 1, Date.now(), ...PRODUCTS)) === 1,
  };
}

const jobs = library === "sluice" ? withSluice() : withIoredis();
let buyers = 0;
for await (const line of createInterface(process.stdin)) {
  const [job, callers, seconds] = line.split(" ");
  const [buy, before] = [jobs[job], buyers];
  let isRunning = true;
  setTimeout(() => (isRunning = false), 1000 * Number(seconds));
  const caller = async () => {
    while (isRunning) {
      const buyer = ++buyers;
      if (!(await buy(`buyer-${buyer}@example.com`, `2026-${buyer}`))) throw new Error("refused");
    }
  };
  await Promise.all(Array.from({ length: Number(callers) }, caller));
  console.log(`${buyers - before}`);
}
process.exit();
