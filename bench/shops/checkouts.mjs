// Holds carts and sells them, with the package, with ioredis as usual, or with batches for Valkey.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { Shop } from "sluice-client";
import { batched } from "./batched.mjs";

const PRODUCTS = Array.from({ length: 10 }, (_, number) => `SNK-AIR-${number}`);
const HOLD_MS = 900_000;
/** One checkout of this many is timed. */
const TIMED_EVERY = 7;
/** In a rush, one winner of this many gives up. */
const GIVES_UP_EVERY = 3;
const [shop, library, url, ...rest] = process.argv.slice(2);

/**
 * @template Answer
 * @typedef {object} Stock
 * @property {(cart: string, user: string, product: string) => Promise<Answer>} hold
 * @property {(cart: string, hold: Answer) => Promise<Answer>} confirm
 * @property {(cart: string, user: string, product: string) => Promise<Answer>} release
 * @property {(answer: Answer) => boolean} isOk
 * @property {(answer: Answer) => boolean} isSoldOut
 */

/** @returns {Stock<Awaited<ReturnType<Shop["hold" | "settle" | "release"]>>>} */
function withSluice() {
  const sluice = new Shop(url);
  // The tutorial passes the door's header, which is absent in a drop without a waiting room.
  const ticket = undefined;
  return {
    hold: (cart, user, product) => sluice.hold(cart, user, [{ product, quantity: 1 }], { ticket }),
    confirm: (cart, hold) => sluice.settle(/** @type {import("sluice-client").Held} */ (hold).reference, `pi_${cart}`),
    release: (cart, user) => sluice.release(cart, user),
    isOk: (answer) => answer.kind === "held" || answer.kind === "sold" || answer.kind === "released",
    isSoldOut: (answer) => answer.kind === "refused" && answer.reason === "insufficient",
  };
}

/** @returns {Stock<number>} */
function withIoredis() {
  const Redis = createRequire(import.meta.url)("ioredis");
  const redis = new Redis(url, { enableAutoPipelining: true });
  const [reserve, confirm, release] = rest;
  return {
    hold: (id, user, product) =>
      redis.evalsha(
        reserve, 5, `hold:${id}`, `stock:${product}`, "buyers", "deadlines", "events",
        id, product, user, Date.now() + HOLD_MS,
      ),
    confirm: (id) => redis.evalsha(confirm, 2, "deadlines", "events", id),
    release: (id, user, product) =>
      redis.evalsha(release, 4, `stock:${product}`, "buyers", "deadlines", "events", id, user),
    isOk: (answer) => answer === 1,
    isSoldOut: (answer) => answer === -1,
  };
}

/** @returns {Promise<Stock<string | true>>} */
async function withBatches() {
  const valkey = await batched(url, library === "durable");
  return {
    hold: valkey.hold,
    confirm: (cart) => valkey.settle(cart, `pi_${cart}`),
    release: valkey.release,
    isOk: (answer) => answer !== "",
    isSoldOut: (answer) => answer === "",
  };
}

let buyers = 0;

class Round {
  isRush = false;
  checkoutsMax = Infinity;
  checkouts = 0;
  winners = 0;
  released = 0;
  /** @type {number[]} */
  timesMs = [];
}

/**
 * @template Answer
 * @param {Stock<Answer>} stock
 * @param {Round} round
 */
async function buy(stock, round) {
  while (round.checkouts < round.checkoutsMax) {
    const buyer = ++buyers;
    const cart = `2026-${shop}-${buyer}`;
    const user = `buyer-${shop}-${buyer}@example.com`;
    const product = PRODUCTS[buyer % PRODUCTS.length];
    const isTimed = round.checkouts++ % TIMED_EVERY === 0;
    const began = isTimed ? performance.now() : 0;
    const hold = await stock.hold(cart, user, product);
    const answered = isTimed ? performance.now() : 0;
    if (isTimed) round.timesMs.push(answered - began);
    if (stock.isSoldOut(hold)) continue;
    if (!stock.isOk(hold)) throw new Error(`refused: ${JSON.stringify(hold)}`);
    const givesUp = ++round.winners % GIVES_UP_EVERY === 0 && round.isRush;
    const end = await (givesUp ? stock.release(cart, user, product) : stock.confirm(cart, hold));
    if (!stock.isOk(end)) throw new Error(`refused: ${JSON.stringify(end)}`);
    if (givesUp) round.released++;
    if (isTimed) round.timesMs.push(performance.now() - answered);
  }
}

/**
 * @template Answer
 * @param {Stock<Answer>} stock
 */
async function runRounds(stock) {
  for await (const line of createInterface(process.stdin)) {
    const [form, callers, length] = line.split(" ");
    const round = new Round();
    round.isRush = form === "rush";
    if (round.isRush) round.checkoutsMax = Number(length);
    else setTimeout(() => (round.checkoutsMax = 0), 1000 * Number(length));
    const began = performance.now();
    await Promise.all(Array.from({ length: Number(callers) }, () => buy(stock, round)));
    const seconds = (performance.now() - began) / 1000;
    const timesMs = Float64Array.from(round.timesMs).sort();
    const percentiles = [0.5, 0.99].map((share) => timesMs[Math.floor(timesMs.length * share)]);
    const { checkouts, winners, released } = round;
    console.log([checkouts, winners - released, released, seconds, ...percentiles].join(" "));
  }
}

if (library === "sluice") await runRounds(withSluice());
else if (library === "valkey") await runRounds(withIoredis());
else await runRounds(await withBatches());
process.exit();
