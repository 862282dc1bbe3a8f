// The Valkey that an expert would run: one call of batch.lua for all buyers who wait.
//
// It follows the rule of Sluice's package: at most four batches of 256 are in flight. One leaves at the end of a turn
// of the event loop, or at once if it is alone or has 96 calls.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const Redis = createRequire(import.meta.url)("ioredis");
const HOLD_MS = 900_000;

/** @typedef {(answer: string) => void} Caller */

/**
 * @param {unknown} answer
 * @returns {never}
 */
function wrong(answer) {
  throw new Error("wrong answer: " + JSON.stringify(answer));
}

/**
 * Connects to a Valkey whose hash `stock` has the units. `hold` gives a reference, or "" for "sold out".
 *
 * @param {string} url
 * @param {boolean} isDurable Answer only when the server and one replica have synced. It needs `appendfsync always`.
 */
export async function batched(url, isDurable) {
  const idle = Array.from({ length: 4 }, () => new Redis(url));
  const lua = readFileSync(new URL("batch.lua", import.meta.url), "utf8");
  const [digest] = await Promise.all(idle.map((redis) => redis.script("LOAD", lua)));
  /** @type {string[]} Four for each call that waits. */
  const texts = [];
  /** @type {Caller[]} */
  const waiting = [];
  let isPlanned = false;
  let wasCrowded = false;

  function plan() {
    if (isPlanned) return;
    isPlanned = true;
    setImmediate(() => {
      isPlanned = false;
      flush();
    });
  }

  function flush() {
    while (waiting.length && idle.length) fly(idle.pop(), texts.splice(0, 1024), waiting.splice(0, 256));
  }

  /**
   * @param {(typeof idle)[number]} redis
   * @param {string[]} calls
   * @param {Caller[]} callers
   */
  async function fly(redis, calls, callers) {
    wasCrowded = callers.length > 1 || idle.length < 3;
    const values = [digest, 0, Date.now() + HOLD_MS, +isDurable, JSON.stringify(calls)];
    /** @type {string} */
    let answers;
    if (isDurable) {
      // A replica answers the first question with the state before its sync, and then says nothing for a second.
      // So WAIT asks first.
      const pipeline = redis.pipeline().evalsha(...values).wait(1, 10_000).call("WAITAOF", 1, 1, 10_000);
      const [[error, letters], , [, synced]] = await pipeline.exec();
      answers = !error && synced[0] && synced[1] ? letters : wrong(error?.message ?? synced);
    } else {
      answers = await redis.evalsha(...values);
    }
    idle.push(redis);
    callers.forEach((resolve, n) => resolve(answers[n]));
    if (waiting.length) plan();
  }

  /** @type {(kind: string, id: string, who: string, product: string) => Promise<string>} */
  const call = (kind, id, who, product) =>
    new Promise((resolve) => {
      texts.push(kind, id, who, product);
      waiting.push(resolve);
      if (idle.length === 4 && (!wasCrowded || waiting.length >= 96)) flush();
      else plan();
    });
  /** @type {(answer: string) => true} */
  const ok = (answer) => answer === "y" || wrong(answer);

  return {
    /** @type {(id: string, user: string, product: string) => Promise<string>} */
    hold: (id, user, product) =>
      call("h", id, user, product).then((it) => (it === "y" ? id : it === "o" ? "" : wrong(it))),
    /** @type {(id: string, payment: string) => Promise<true>} */
    settle: (id, payment) => call("s", id, payment, "").then(ok),
    /** @type {(id: string, user: string, product: string) => Promise<true>} */
    release: (id, user, product) => call("r", id, user, product).then(ok),
  };
}
