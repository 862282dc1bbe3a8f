// Tests the buyer's page in a real Chromium against a whole shop, and checks the engine's books.
// The tests of one shop run in order: the first needs an unopened sale, and the last sells out.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  button, choose, figure, inspect, openShop, reads, sees,
} from "../../../tests/browser/visitor.mjs";
import { charge, confirm, getsTurn, joinLine, order, pay, seesOrder } from "./buyer.mjs";
import { startPostgres } from "./postgres.mjs";
import { DEADLINE_MS, launchBrowser, waitUntil } from "../../../tests/browser/programs.mjs";
import { startShop } from "./shop.mjs";

const FLAGS = ["--opens-in", "1h", "--wave", "500ms", "--ticket-time", "10m", "--work", "500"];
const LIMIT = { timeout: 3 * DEADLINE_MS };
const SKUS = ["41", "42", "43", "44"].map((size) => `HERON-ONE-${size}`);
const [SKU] = SKUS;
const NETWORK_ERRORS = /net::ERR_/;

let browser;
let shop;

/** Gives the tests of the current suite a browser and a shop. `flags` returns its flags. */
function useShop(flags) {
  before(async () => {
    browser = await launchBrowser();
    shop = await startShop([...FLAGS, ...flags()]);
  });
  after(() => Promise.all([browser?.close(), shop?.stop()]));
}

/** Runs a command that is safe to repeat. It fails while the cluster elects a leader. */
const sluice = (...words) => shop.sluice(...words, "--deadline", "60s");
const openSale = () => sluice("drop", "start", "drop", "--yes");

/** Gives keys of the drop's file other values. */
async function changeDrop(values) {
  const replace = (text, [key, value]) => text.replaceAll(new RegExp(`\\b${key} = "[^"]*"`, "g"), `${key} = "${value}"`);
  const file = join(shop.data, "changed.toml");
  writeFileSync(file, Object.entries(values).reduce(replace, await sluice("drop", "export", "drop")));
  await sluice("apply", file, "--yes", "--overwrite");
}

async function units(sku = SKU) {
  const { free, held, sold } = JSON.parse(await sluice("product", "show", sku, "--json"));
  return { free, held, sold };
}

/** Checks how many units have been held and sold since `start`. */
async function assertMoved(start, { held = 0, sold = 0 }) {
  const free = start.free - held - sold;
  assert.deepEqual(await units(), { free, held: start.held + held, sold: start.sold + sold });
}

/** Opens the sale, and brings a new buyer to the order button. */
async function admit(test, name, options) {
  await openSale();
  const page = await openShop(test, browser, shop, options);
  await joinLine(page, name);
  await getsTurn(page);
  return page;
}

async function reloadAndSee(page, heading) {
  await sees(page, heading);
  await page.reload();
  await sees(page, heading);
}

/** Gets JSON, and repeats the request after a 503, as the page does. */
function get(path) {
  return waitUntil(`${path} answers`, async () => {
    const signal = AbortSignal.timeout(DEADLINE_MS);
    const reply = await fetch(new URL(path, shop.url), { signal });
    assert.ok(reply.ok || reply.status === 503, `${path} has the status ${reply.status}`);
    return reply.ok && reply.json();
  });
}

/** The name of the leader's process. */
async function findLeader() {
  const { node } = await waitUntil("a node leads", async () => {
    const stats = await Promise.all(shop.ops.map((ops) => get(`http://${ops}/stats`)));
    return stats.map(({ node }) => node).find(({ role }) => role === "leader");
  });
  return `node${node}`;
}

const stateOf = (page) =>
  waitUntil("the gateway answers", () => {
    return page.evaluate(() => fetch("/api/me").then((reply) => reply.ok && reply.json()));
  });
const focused = (page) => page.evaluate(() => document.activeElement.textContent);
const seconds = (clock) => clock.split(":").reduce((sum, part) => sum * 60 + Number(part), 0);

describe("a shop on localhost", () => {
  useShop(() => ["--stock", "80", "--socks", "1", "--hold", "10m"]);

  it("sells by keyboard from countdown to order, with a wrong clock", LIMIT, async (test) => {
    const start = await units();
    const page = await openShop(test, browser, shop, { clockErrorMs: 5 * 3600_000 });
    await reads(page, "There is no hurry");
    // By the device's clock, the sale opened four hours ago.
    const { opens_ms } = await get("/api/sale");
    assert.ok(opens_ms > 0, "the shop is ready, but its line has no start");
    await waitUntil("the countdown agrees with the server", async () => {
      const shown = seconds(await figure(page, "The sale opens in"));
      return Math.abs(shown - (opens_ms - (await get("/api/time")).now_ms) / 1000) < 5;
    });
    await inspect(page, "1-countdown");

    for (const key of ["Tab", "Space", "Tab"]) await page.keyboard.press(key);
    await page.keyboard.type("Ada");
    await page.keyboard.press("Enter");
    await reloadAndSee(page, "The sale opens soon");
    await reads(page, "Keep this page in view");
    await inspect(page, "3-draw");

    await sluice("drop", "postpone", "drop", "--until", "+2s", "--yes");
    await getsTurn(page);
    assert.equal(await focused(page), "It is your turn");
    await inspect(page, "5-turn");
    for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await sees(page, /^Yours until/);
    const until = new Date((await stateOf(page)).until_ms).toISOString().slice(11, 16);
    assert.equal(await focused(page), `Yours until ${until}`);
    await assertMoved(start, { held: 1 });
    await inspect(page, "6-held");

    for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await reads(page, "€499.00");
    await inspect(page, "7-provider");
    await button(page, "Pay").press("Enter");
    await seesOrder(page);
    await inspect(page, "8-order");
    await assertMoved(start, { sold: 1 });
  });

  it("changes a cart, sells it only once, and takes it back", LIMIT, async (test) => {
    const start = await units();
    const page = await admit(test, "Al");
    await choose(page, "2 pairs");
    await button(page, "Order for €537").click();
    await reads(page, "We do not have enough socks. It is still your turn.");
    await choose(page, "None");
    await order(page);
    const { until_ms } = await stateOf(page);
    const oldTab = await page.context().newPage();
    await oldTab.goto(shop.url);
    await button(oldTab, "Pay now").click();
    await reads(oldTab, "€499.00");
    assert.ok((await stateOf(page)).until_ms > until_ms);

    for (const option of ["43", "2 pairs"]) await choose(page, option);
    await button(page, "Change the cart").click();
    await reads(page, "You keep your cart.");
    await inspect(page, "13-refused-change");
    for (const option of ["43", "1 pair"]) await choose(page, option);
    await button(page, "Change the cart").click();
    await reads(page, "We hold size 43 and 1 pair of socks");
    await assertMoved(start, {});

    await button(page, "Pay now").click();
    await reads(page, "€518.00");
    await charge(page, "Succeed");
    await seesOrder(page, 518);
    await charge(oldTab, "Succeed");
    await seesOrder(oldTab, 518);
    await inspect(page, "14-cart-paid");
    await button(page, "Return the order").click();
    await inspect(page, "15-question");
    await button(page, "Keep the order").click();
    await confirm(page, "Return the order");
    await reloadAndSee(page, "We have your return");
    assert.deepEqual(await units(SKUS[2]), { free: 20, held: 0, sold: 0 });
    await button(page, "Join the line again").click();
    await confirm(page, "Give up my turn");
    await sees(page, "Hello, Al");
  });

  it("holds one unit after double clicks in two tabs, and takes it back", LIMIT, async (test) => {
    const start = await units();
    const first = await admit(test, "Bo");
    const second = await first.context().newPage();
    await second.goto(shop.url);
    await getsTurn(second);
    // Both tabs have sent their order before the gateway gets one of them.
    const orders = [];
    await first.context().route("**/api/order", (route) => orders.push(route));
    for (const tab of [first, second]) await button(tab, /^Order for/).dblclick();
    const unanswered = () => orders.filter((route) => !route.request().failure());
    await waitUntil("each tab has sent one order", () => unanswered().length === 2);
    await Promise.all(unanswered().map((route) => route.continue()));
    await first.context().unroute("**/api/order");
    for (const tab of [first, second]) await sees(tab, /^Yours until/);
    await assertMoved(start, { held: 1 });

    await confirm(second, "Give it back");
    for (const tab of [first, second]) await sees(tab, "Your order is cancelled");
    await assertMoved(start, {});
  });

  it("recovers from a reload at each step", LIMIT, async (test) => {
    await openSale();
    const start = await units();
    const page = await openShop(test, browser, shop, { tolerate: NETWORK_ERRORS });
    await page.route("**/_sluice/join", () => {}, { times: 1 });
    const solved = page.waitForRequest("**/_sluice/join");
    await joinLine(page, "Cy");
    await solved;
    await sees(page, "Checking your device");
    await inspect(page, "2-work");
    await page.reload();
    await getsTurn(page);
    await reloadAndSee(page, "It is your turn");
    await order(page);
    await reloadAndSee(page, /^Yours until/);
    await button(page, "Pay now").click();
    await reloadAndSee(page, "Pay the Heron shop");
    await charge(page, "Succeed");
    await reloadAndSee(page, "It is yours, Cy");
    await seesOrder(page);
    await assertMoved(start, { sold: 1 });
  });

  it("repeats an order after no network, 429, 503 and a lost reply", LIMIT, async (test) => {
    const start = await units();
    const page = await admit(test, "Di", { tolerate: /net::ERR_|status of 429/ });
    let fault = (route) => route.abort();
    await page.route("**/api/order", (route) => fault(route));
    await page.context().setOffline(true);
    await button(page, /^Order for/).click();
    await reads(page, "The connection is lost");
    await inspect(page, "9-offline");
    await assertMoved(start, {});

    const refuse = (status, error) => (route) =>
      route.fulfill({ status, headers: { "retry-after": "1" }, json: { error, message: error } });
    fault = refuse(429, "too_many_requests");
    await page.context().setOffline(false);
    await reads(page, "Your network sends too many requests");
    fault = refuse(429, "account_limited");
    await reads(page, "Your account sends too many requests");
    fault = refuse(503, "unavailable");
    await reads(page, "The shop is busy");

    // The gateway holds the unit, and the page gets no reply.
    let lostReplies = 0;
    fault = async (route) => {
      const reply = await route.fetch();
      await route.abort();
      if (reply.ok()) lostReplies++;
    };
    await waitUntil("the gateway has answered the order twice", () => lostReplies >= 2);
    await assertMoved(start, { held: 1 });
    fault = (route) => route.continue();
    await sees(page, /^Yours until/);
    await page.locator("#connection:empty").waitFor({ state: "attached" });
    await assertMoved(start, { held: 1 });
    await confirm(page, "Give it back");
    await sees(page, "Your order is cancelled");
  });

  it("accepts a payment after a failed one", LIMIT, async (test) => {
    const start = await units();
    const page = await admit(test, "Ed");
    await order(page);
    await pay(page, "Fail");
    await reads(page, "The bank has declined the card");
    await page.getByRole("link", { name: "Back to the shop" }).click();
    await reads(page, "Your payment failed");
    await inspect(page, "10-failed");
    await assertMoved(start, { held: 1 });
    await pay(page);
    await seesOrder(page);
    await assertMoved(start, { sold: 1 });
  });

  it("sells one unit when the provider calls back twice", LIMIT, async (test) => {
    const start = await units();
    const page = await admit(test, "Flo");
    await order(page);
    await pay(page, "Call back twice");
    await seesOrder(page);
    await page.reload();
    await seesOrder(page);
    await assertMoved(start, { sold: 1 });
  });

  it("recovers by itself after the gateway and the leader are killed", LIMIT, async (test) => {
    const start = await units();
    const page = await admit(test, "Gus", { tolerate: NETWORK_ERRORS });
    const leader = await findLeader();
    // The processes die when the order is on its way.
    await page.route("**/api/order", (route) => {
      shop.kill(leader);
      shop.kill("gateway");
      return route.continue();
    }, { times: 1 });
    await order(page);
    await pay(page);
    await seesOrder(page);
    await assertMoved(start, { sold: 1 });
  });

  // These states need a stalled worker or a race, so this test supplies the answer itself.
  it("shows each kind of refusal", LIMIT, async (test) => {
    let buyer;
    const page = await openShop(test, browser, shop);
    await reads(page, "New buyers join at the end");
    await page.route("**/api/me", (route) => route.fulfill({ json: buyer }));
    for (const [reason, heading] of Object.entries({
      closed: "has closed", banned: "is blocked", limit_reached: "reached the limit",
      all_held: "are reserved", not_open: "not open yet", order_system_busy: "system is busy",
    })) {
      buyer = { state: "refused", reason };
      await page.reload();
      await sees(page, heading);
    }
    await button(page, "Try again").waitFor();
    buyer = { state: "passed" };
    await page.reload();
    await sees(page, "The time to order has run out");
  });

  it("tells a waiting buyer that a size is reserved, and then sold out", LIMIT, async (test) => {
    await sluice("product", "write-off", SKU, String((await units()).free - 1));
    const start = await units();
    const winner = await admit(test, "Hal");
    await order(winner);
    const loser = await openShop(test, browser, shop);
    await joinLine(loser, "Ivy");
    await reloadAndSee(loser, "You are in the line");
    await reads(loser, "Your choice is in other carts");
    assert.equal(await loser.getByText("Likely wait").count(), 0);
    await inspect(loser, "4-line");

    await pay(winner);
    await seesOrder(winner);
    await reads(loser, "Your choice cannot be bought any more");
    for (const sku of SKUS.slice(1)) await sluice("product", "write-off", sku, "20");
    await reloadAndSee(loser, "Sold out");
    await inspect(loser, "11-sold-out");
    await assertMoved(start, { sold: 1 });

    await sluice("product", "restock", SKUS[1], "1", "--delivery", "DN-1");
    await choose(loser, "Size 42");
    await getsTurn(loser);

    await sluice("drop", "end", "drop", "--yes");
    await sees(loser, "The sale has closed");
    await loser.locator('#stock:text-is("Closed")').waitFor();
  });
});

describe("a shop with short turns", () => {
  useShop(() => ["--socks", "1"]);

  it("keeps the place of a buyer who comes back, and shows a pause", LIMIT, async (test) => {
    const page = await openShop(test, browser, shop);
    await joinLine(page, "Una");
    await sees(page, "The sale opens soon");
    await page.goto(shop.url);
    await sees(page, "You are in the line");
    await inspect(page, "16-in-line");
    await changeDrop({ ticket_time: "5s" });
    await button(page, "Back to the line").click();
    await openSale();
    await getsTurn(page);
    await sees(page, "The time to order has run out");
    await changeDrop({ ticket_time: "10m" });
    await button(page, "Back to the line").click();
    await getsTurn(page);
    assert.equal(JSON.parse(await sluice("room", "show", "drop", "--json")).late_joins, 0);

    await sluice("drop", "pause", "drop", "--message", "Back at eight");
    await reads(page, "The sale is paused. Back at eight");
    await button(page, /^Order for/).click();
    await sees(page, "The sale is paused");
    await reads(page, "Back at eight");
  });
});

describe("a shop in the local network, with short holds", () => {
  useShop(() => ["--listen", "0.0.0.0:0", "--hold", "3s", "--socks", "1"]);

  it("serves HTTPS", LIMIT, async (test) => {
    assert.match(shop.url, /^https:\/\/(?!127\.|localhost|0\.0\.0\.0)/);
    const page = await admit(test, "Jo");
    assert.equal(await page.evaluate(() => isSecureContext), true);
  });

  it("refunds a late payment whose socks are gone", LIMIT, async (test) => {
    const start = await units();
    const page = await admit(test, "Kim");
    await choose(page, "1 pair");
    // On a slow machine the hold ends before the test can click, so the test makes the link itself.
    const reply = page.waitForResponse((reply) => reply.url().endsWith("/api/order") && reply.ok());
    await button(page, /^Order for/).click();
    const { order: id, until_ms = Date.now() } = await (await reply).json();
    await page.goto(`${shop.url}/pay?order=${id}&until=${until_ms}`);
    // After a stall, Sluice could extend the hold beyond the callback.
    await waitUntil("the hold has expired", async () => (await units()).held === start.held);
    await sluice("product", "write-off", "HERON-SOCKS", "1");
    await charge(page, "Arrive late");
    await reloadAndSee(page, "You have paid nothing");
    await inspect(page, "12-refund");
    await assertMoved(start, {});
    await button(page, "Join the line again").click();
    await getsTurn(page);
  });
});

describe("a shop with PostgreSQL and a crowd", () => {
  let postgres;
  useShop(() => {
    postgres = startPostgres();
    return ["--stock", "10", "--hold", "10m", "--postgres", postgres.url];
  });
  after(() => postgres?.remove());

  it("completes a purchase and passes the audit after each part has died", LIMIT, async (test) => {
    // The second hold lasts until the end, so the crowd cannot leave early.
    const pages = [];
    for (const name of ["Lu", "Mo"]) {
      pages.push(await admit(test, name, { tolerate: NETWORK_ERRORS }));
      await order(pages.at(-1));
    }
    const [payer, waiter] = pages;
    await button(payer, "Pay now").click();
    await reads(payer, "€499.00");
    await changeDrop({ hold: "6s", wave: "2s", ticket_time: "10s" });
    const crowd = shop.crowd("--buyers", "30", "--bots", "9");
    await waitUntil("the crowd buys", async () => {
      return (await Promise.all(SKUS.map((sku) => units(sku)))).some(({ sold }) => sold > 0);
    });

    const leader = await findLeader();
    postgres.crash();
    for (const name of [leader, "gateway", "workers"]) shop.kill(name);
    await charge(payer, "Succeed");
    await reads(payer, "We are recording your order");
    await sluice("product", "restock", SKU, "4", "--delivery", "DN-2");
    await waitUntil("the crowd orders the new units", async () => (await units()).free < 4);
    postgres.start();
    await seesOrder(payer);

    await pay(waiter);
    await seesOrder(waiter);
    const report = await crowd;
    assert.equal(report.ok, true, JSON.stringify(report));
    assert.deepEqual([report.units.sold, report.funnel.paid], [14, 12]);
  });
});
