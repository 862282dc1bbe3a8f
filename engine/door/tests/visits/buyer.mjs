// An honest buyer with a browser, who waits, chooses a size, pays, and notes what the pages say.

import assert from "node:assert/strict";
import { DEADLINE_MS } from "../../../tests/browser/programs.mjs";

/** More pages without a click are a loop. A new ticket needs four. */
const PAGES_MAX = 8;

/** Runs in each page, and reports each change of the waiting room. */
function watchRoom() {
  let last = "";
  let beatAt = performance.now();
  const textOf = (name) => document.getElementById(`sluice-${name}`)?.textContent ?? "";
  new MutationObserver(() => {
    const state = document.getElementById("sluice-room")?.dataset.state;
    const ahead = /Ahead of you(?:about )?(\d+|nobody)/.exec(textOf("figures"))?.[1];
    const view = { state, title: textOf("title"), message: textOf("message"), ahead };
    if (state && last !== JSON.stringify(view)) window.noteView(view);
    last = JSON.stringify(view);
  }).observe(document, { subtree: true, childList: true, attributeFilter: ["data-state"] });
  setInterval(() => {
    const delayMs = performance.now() - beatAt - 500;
    beatAt = performance.now();
    if (delayMs > 100) window.noteDelay(delayMs);
  }, 500);
}

export class Buyer {
  /** The stages that the buyer has reached: arrived, placed, drawn, admitted, holding and paid. */
  stages = new Set();
  /** What the waiting page shows. `null` on any other page. */
  view = null;
  position = null;
  /** Whether later buyers may go ahead. */
  wasAway = false;
  /** Whether the history has checked that this purchase was in order. */
  isChecked = false;
  /** While the phone is locked, the buyer does nothing, and no request leaves it. */
  unlocked = Promise.resolve();
  /** The last page, unless it is the waiting page or a redirect. */
  #shown = null;
  #pagesSinceClick = 0;

  constructor(history, habits) {
    this.history = history;
    this.habits = habits;
    this.name = habits.name;
  }

  async openBrowser(browser) {
    const { history, habits } = this;
    history.site.buyers.set(habits.address, this);
    this.context = await browser.newContext({
      viewport: { width: 375, height: 600 },
      reducedMotion: "reduce",
      extraHTTPHeaders: { "x-forwarded-for": habits.address },
    });
    this.context.setDefaultTimeout(DEADLINE_MS);
    this.context.on("weberror", (error) => history.fail(`${this.name}: ${error.error()}`));
    await this.context.exposeFunction("noteDelay", (ms) => history.noteDelay(ms));
    await this.context.exposeFunction("noteView", (view) => {
      if (this.#shown === null) this.view = view;
      history.checkView(this, view);
    });
    await this.context.addInitScript(watchRoom);
    // One size is gone, so the page would ask a buyer who has not chosen "Any".
    await this.setCookie("sluice_item", habits.namesSize ? "SNK-AIR-43" : "");
    this.page = await this.context.newPage();
  }

  setCookie(name, value) {
    return this.context.addCookies([{ name, value, url: this.history.site.url }]);
  }

  /** The load balancer calls it. */
  noteAnswer(request, status, body, tookMs) {
    const { history, name } = this;
    if (request.headers["sec-fetch-dest"] === "document") {
      const isFinal = !request.url.startsWith("/_sluice/") && (status < 300 || status >= 400);
      this.#shown = isFinal ? body.trim() : null;
      this.view = null;
      history.log(`${name} opens ${request.url}: ${status} ${isFinal && status === 200 ? body.trim() : ""}`);
      if (++this.#pagesSinceClick > PAGES_MAX) history.fail(`${name} is in a loop`);
      if (status >= 400 && status < 500) history.fail(`${name} is refused with ${status}`);
    }
    if (!/^\/_sluice\/(me|join)/.test(request.url) || status !== 200) return;
    history.noteDelay(tookMs);
    const { state, position = null } = JSON.parse(body);
    if (state === "new" && this.stages.has("placed")) history.fail(`${name} has lost the place`);
    if (state === "waiting") this.#reach("placed");
    if (position === null || !this.stages.has("placed")) return;
    this.position ??= position;
    if (position !== this.position) history.fail(`${name} has another position`);
    this.#reach("drawn", position);
  }

  async visit() {
    const { history, habits, name } = this;
    this.#reach("arrived");
    await this.#insist("/checkout/cart", /^Welcome/);
    this.#reach("admitted");
    await history.sleep(habits.thinksMs);
    const checkout = `/checkout?account=${name}`;
    if (habits.triesGoneSize) await this.#insist(`${checkout}&size=42`, /insufficient/);
    await Promise.all([
      habits.clicksTwice && this.send(checkout),
      this.#insist(checkout, /reserved/),
    ]);
    this.#reach("holding");
    await history.sleep(habits.thinksMs);
    history.payments += 1;
    const status = await history.waitUntil("a payment", () => history.site.pay(name));
    assert.equal(status, "Sold", `the payment of ${name}`);
    this.#reach("paid");
  }

  /** Sends a request with the cookies of the browser, and resolves to the body of its answer. */
  async send(path) {
    const response = await this.context.request.get(this.history.site.url + path, { maxRedirects: 0 });
    return response.text();
  }

  /** Repeats a click while the shop answers otherwise, and never clicks on the waiting page. */
  async #insist(path, wanted) {
    for (;;) {
      await this.unlocked;
      this.#pagesSinceClick = 0;
      await this.page.goto(this.history.site.url + path, { waitUntil: "commit" });
      while (this.#shown === null) await this.history.sleep(100);
      await this.page.waitForURL(({ pathname }) => !pathname.startsWith("/_sluice/"), { waitUntil: "commit" });
      if (wanted.test(this.#shown)) return;
      await this.history.sleep(1000);
    }
  }

  #reach(stage, detail = "") {
    if (!this.stages.has(stage)) this.history.log(`${this.name}: ${stage} ${detail}`);
    this.stages.add(stage);
  }
}
