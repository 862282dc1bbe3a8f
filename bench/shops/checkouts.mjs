// Holds carts and sells them, with the package or with ioredis.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { Shop } from "sluice-client";

const PRODUCTS = Array.from({ length: 10 }, (_, number) => `SNK-AIR-${number}`);
const HOLD_MS = 900_000;
/** One checkout of this many is timed. */
const TIMED_EVERY = 7;
const [shop, library, url, ...rest] = process.argv.slice(2);
const caFile = process.env.SHOP_CA_FILE;

/**
 * @template Answer
 * @typedef {object} Stock
 * @property {(cart: string, user: string, product: string) => Promise<Answer>} hold
 * @property {(cart: string, hold: Answer) => Promise<Answer>} confirm
 * @property {(answer: Answer) => boolean} isOk
 * @property {(answer: Answer) => boolean} isSoldOut
 */

/** @returns {Stock<Awaited<ReturnType<Shop["hold" | "settle"]>>>} */
function withSluice() {
  const [tokenFile] = rest;
  const sluice = new Shop(url, { caFile, token: tokenFile && readFileSync(tokenFile, "utf8") });
  return {
    hold: (cart, user, product) => sluice.hold(cart, user, [{ product, quantity: 1 }]),
    confirm: (cart, hold) => sluice.settle(/** @type {import("sluice-client").Held} */ (hold).reference, `pi_${cart}`),
    isOk: (answer) => answer.kind === "held" || answer.kind === "sold",
    isSoldOut: (answer) => answer.kind === "refused" && answer.reason === "insufficient",
  };
}

/** @returns {Stock<number>} */
function withIoredis() {
  const Redis = createRequire(import.meta.url)("ioredis");
  const redis = new Redis(url, { enableAutoPipelining: true, tls: caFile && { ca: readFileSync(caFile) } });
  const [reserve, confirm] = rest;
  return {
    hold: (id, user, product) =>
      redis.evalsha(
        reserve, 5, `hold:${id}`, `stock:${product}`, "buyers", "deadlines", "events",
        id, product, user, Date.now() + HOLD_MS,
      ),
    confirm: (id) => redis.evalsha(confirm, 2, "deadlines", "events", id),
    isOk: (answer) => answer === 1,
    isSoldOut: (answer) => answer === -1,
  };
}

let buyers = 0;

/**
 * @template Answer
 * @param {Stock<Answer>} stock
 * @param {{ isRunning: boolean, checkouts: number, sold: number, timesMs: number[] }} round
 */
async function buy(stock, round) {
  while (round.isRunning) {
    const buyer = ++buyers;
    const cart = `2026-${shop}-${buyer}`;
    const isTimed = round.checkouts++ % TIMED_EVERY === 0;
    const began = isTimed ? performance.now() : 0;
    const hold = await stock.hold(cart, `buyer-${shop}-${buyer}@example.com`, PRODUCTS[buyer % PRODUCTS.length]);
    const answered = isTimed ? performance.now() : 0;
    if (isTimed) round.timesMs.push(answered - began);
    if (stock.isSoldOut(hold)) continue;
    const sale = stock.isOk(hold) ? await stock.confirm(cart, hold) : hold;
    if (!stock.isOk(sale)) throw new Error(`refused: ${JSON.stringify(sale)}`);
    round.sold++;
    if (isTimed) round.timesMs.push(performance.now() - answered);
  }
}

/**
 * @template Answer
 * @param {Stock<Answer>} stock
 */
async function runRounds(stock) {
  for await (const line of createInterface(process.stdin)) {
    const [callers, seconds] = line.split(" ").map(Number);
    const round = { isRunning: true, checkouts: 0, sold: 0, timesMs: [] };
    const began = performance.now();
    setTimeout(() => (round.isRunning = false), 1000 * seconds);
    await Promise.all(Array.from({ length: callers }, () => buy(stock, round)));
    const rate = (1000 * round.checkouts) / (performance.now() - began);
    const timesMs = Float64Array.from(round.timesMs).sort();
    console.log(`${round.checkouts} ${round.sold} ${rate} ${timesMs[Math.floor(timesMs.length / 2)]}`);
  }
}

await (library === "sluice" ? runRounds(withSluice()) : runRounds(withIoredis()));
process.exit();
