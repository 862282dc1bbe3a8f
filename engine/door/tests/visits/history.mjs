// One drop with more buyers than units. It sells out, and gets more units until all have bought.
//
// The seed decides everything but the draw and the timing of the machine.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { waitUntil } from "../../../tests/browser/programs.mjs";
import { Buyer } from "./buyer.mjs";
import { Site } from "./site.mjs";

const NAMES = ["ada", "bo", "cy", "di", "ed"];

/** The incident begins soon after the first buyer has reached one of these. */
const STAGES = ["arrived", "placed", "drawn", "drawn", "admitted", "admitted", "holding", "paid"];

/** After a longer delay of the machine, an open page may be as absent as a locked one. */
const DELAY_MS_MAX = 1000;

export class History {
  site = new Site();
  buyers = [];
  /** The payments that have begun. */
  payments = 0;
  message = "";
  wasOff = false;
  isClusterDown = false;
  #test;
  #seed;
  #numbers = 0;
  #stock;
  #firstStock;
  #hasStarted = false;
  #delayMs = 0;
  #lines = [];
  #startedAt = performance.now();
  #ending = new AbortController();

  constructor(test, seed) {
    this.#test = test;
    this.#seed = seed;
  }

  async run(browser, incident) {
    try {
      await this.#prepare(browser);
      await this.#sell(incident);
      await this.#checkEnd();
      this.#ending.signal.throwIfAborted();
    } catch (error) {
      this.fail(error);
      console.log(this.#lines.join("\n"));
      throw this.#ending.signal.reason;
    } finally {
      this.#ending.abort();
      await Promise.all(this.buyers.map(({ context }) => context?.close()));
    }
  }

  /** A whole number below `end`. */
  random(end) {
    return createHash("sha256").update(`${this.#seed} ${this.#numbers++}`).digest().readUInt32BE() % end;
  }

  log(line) {
    this.#lines.push(`${((performance.now() - this.#startedAt) / 1000).toFixed(1)} s: ${line}`);
  }

  /** Ends all waits. The first cause counts. */
  fail(cause) {
    this.#ending.abort(cause instanceof Error ? cause : new Error(cause));
  }

  sleep(ms) {
    return sleep(ms, null, { signal: this.#ending.signal });
  }

  /** Its deadline starts again whenever a buyer reaches a stage. */
  async waitUntil(what, check) {
    const progress = () => this.buyers.reduce((sum, { stages }) => sum + stages.size, 0);
    let value;
    while (!value) {
      const before = progress();
      await waitUntil(what, async () => {
        this.#ending.signal.throwIfAborted();
        value = await check();
        return value || progress() > before;
      });
    }
    return value;
  }

  /** Waits until each waiting page has such a view. */
  allRead(what, isRight) {
    return this.waitUntil(`all read ${what}`, () => this.buyers.every(({ view }) => !view || isRight(view)));
  }

  async restock(units) {
    this.log(`a restock of ${units}`);
    this.#stock += units;
    await this.site.sluice(`product restock SNK-AIR-43 ${units} --delivery up-to-${this.#stock}`);
  }

  noteDelay(ms) {
    if (this.#hasStarted && !this.isClusterDown) this.#delayMs = Math.max(this.#delayMs, ms);
  }

  /** For what only a machine that keeps up can promise. Otherwise the test reports a difference. */
  expectUnlessDelayed(actual, expected, why) {
    if (this.#delayMs <= DELAY_MS_MAX) assert.deepEqual(actual, expected, `${why}: ${JSON.stringify(actual)}`);
    if (!isDeepStrictEqual(actual, expected)) {
      this.#test.diagnostic(`${why}, after the machine stalled for ${Math.round(this.#delayMs)} ms`);
    }
  }

  /** A page may be late, so this refuses what has never been true. `allRead` checks that it follows. */
  checkView(buyer, { state, title, message, ahead }) {
    this.log(`${buyer.name} reads: ${[title, message, ahead].filter(Boolean).join(" | ")}`);
    const others = this.#at("arrived").length - 1;
    const wasSoldOut = this.payments >= this.#firstStock;
    const wasTrue = {
      loading: true,
      checking: true,
      countdown: !buyer.stages.has("admitted") || this.wasOff,
      waiting: this.#hasStarted,
      called: this.#hasStarted,
      admitted: this.#hasStarted || this.wasOff,
      // A stalled machine pauses the line too.
      paused: true,
      in_carts: this.#hasStarted && others + 1 >= this.#firstStock,
      sold_out: wasSoldOut,
      choice_gone: wasSoldOut,
    };
    const isTrueMessage = ["", this.message, "The waiting room is paused"].includes(message);
    if (!wasTrue[state] || !isTrueMessage || Number(ahead) > others + 1) {
      this.fail(`${buyer.name} reads something false: ${title}`);
    }
  }

  #at(stage) {
    return this.buyers.filter(({ stages }) => stages.has(stage));
  }

  async #prepare(browser) {
    const plan = { stock: 2 + this.random(2), waveSeconds: 2 + this.random(2), offersProducts: !this.random(2) };
    this.#stock = this.#firstStock = plan.stock;
    this.log(JSON.stringify(plan));
    await this.site.start(this.#test, plan);
    for (const [nth, name] of NAMES.entries()) {
      const habits = {
        name,
        address: `192.0.2.${nth + 1}`,
        lateMs: nth > 1 && this.random(2) ? 1 + this.random(3000) : 0,
        thinksMs: this.random(2000),
        namesSize: !this.random(2),
        triesGoneSize: !this.random(3),
        clicksTwice: !this.random(3),
      };
      this.log(JSON.stringify(habits));
      this.buyers.push(new Buyer(this, habits));
      await this.buyers.at(-1).openBrowser(browser);
    }
  }

  async #sell(incident) {
    const inBackground = (task) => task.catch((error) => this.fail(error));
    const happened = inBackground(this.#cause(incident));
    const early = this.buyers.filter(({ habits }) => !habits.lateMs);
    for (const buyer of early) inBackground(buyer.visit());
    const isThere = ({ stages }) => stages.has("placed") || stages.has("admitted");
    await this.waitUntil("the early buyers wait", () => early.every(isThere));
    this.log("the drop starts");
    this.#hasStarted = true;
    await this.site.sluice("drop start air --yes");
    for (const buyer of this.buyers.filter(({ habits }) => habits.lateMs)) {
      inBackground(this.sleep(buyer.habits.lateMs).then(() => buyer.visit()));
    }
    await happened;
    while (this.#stock < NAMES.length) {
      await this.waitUntil("all units are sold", () => this.#at("paid").length === this.#stock);
      await this.allRead("sold out", ({ state }) => state === "sold_out");
      this.#checkOrder();
      await this.restock(1);
    }
    await this.waitUntil("all have paid", () => this.#at("paid").length === NAMES.length);
  }

  async #cause(incident) {
    const stage = STAGES[this.random(STAGES.length)];
    await this.waitUntil(`a buyer is ${stage}`, () => this.#at(stage).length > 0);
    await this.sleep(this.random(1500));
    const unpaid = this.buyers.filter(({ stages }) => !stages.has("holding"));
    const buyer = unpaid.toSorted((a, b) => (a.position ?? 2 ** 53) - (b.position ?? 2 ** 53))[0];
    this.log(`the incident begins after "${stage}", and ${buyer.name} is next`);
    await incident(this, buyer);
    this.log("the incident is over");
  }

  /** Nobody has bought since the last check before an earlier buyer who was there. */
  #checkOrder() {
    const served = this.#at("paid").filter((buyer) => !buyer.isChecked);
    const last = Math.max(...served.map(({ position }) => position ?? 0));
    const waiting = this.#at("drawn").filter(({ stages, wasAway }) => !stages.has("paid") && !wasAway);
    const overtaken = waiting.filter(({ position }) => position < last).map(({ name }) => name);
    // While the room was off, there was no order.
    if (!this.wasOff || this.#stock > this.#firstStock) this.expectUnlessDelayed(overtaken, [], "a buyer is overtaken");
    for (const buyer of served) buyer.isChecked = true;
    for (const buyer of this.buyers) buyer.wasAway = false;
    this.#delayMs = 0;
  }

  /** With units to spare, no place that has bought gets a second ticket or a second pair. */
  async #checkEnd() {
    await this.restock(NAMES.length);
    // A buyer who has needed no ticket still has the turn.
    for (const buyer of this.wasOff ? [] : this.buyers) {
      await this.waitUntil(`the turn of ${buyer.name} is over`, async () => {
        const response = await buyer.context.request.post(`${this.site.url}/_sluice/me?again`, { data: {} });
        const { state } = await response.json();
        assert.notEqual(state, "admitted", `${buyer.name} has a second turn`);
        return state === "over" || state === "limit_reached";
      });
      assert.doesNotMatch(await buyer.send(`/checkout?account=friend-of-${buyer.name}`), /reserved/);
    }
    const { sold, held } = await this.site.sluice("product show SNK-AIR-43");
    assert.deepEqual([sold, held].map(Number), [NAMES.length, 0]);
  }
}
