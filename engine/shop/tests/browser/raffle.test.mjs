// Tests the raffle and the waiting list of the shop in a real Chromium.

import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { DEADLINE_MS, launchBrowser, waitUntil } from "../../../tests/browser/programs.mjs";
import { button, choose, figure, inspect, openShop, sees } from "../../../tests/browser/visitor.mjs";
import { confirm, pay, seesOrder } from "./buyer.mjs";
import { startShop } from "./shop.mjs";

const LIMIT = { timeout: 3 * DEADLINE_MS };

let browser;
let shop;

before(async () => {
  browser = await launchBrowser();
  shop = await startShop(["--raffle", "--opens-in", "1h", "--stock", "4", "--hold", "10m"]);
});
after(() => Promise.all([browser?.close(), shop?.stop()]));

const sluice = (line) => shop.sluice(...line.split(" "), "--deadline", "60s");

/** It needs only the cookies of the page. */
const hasMail = async (page, text) => (await (await page.request.get(`${shop.url}/api/mail`)).text()).includes(text);

async function enter(test, name, size, label) {
  const page = await openShop(test, browser, shop);
  await choose(page, size);
  await page.getByLabel("Your name").fill(name);
  await button(page, label).click();
  await button(page, "Withdraw").waitFor();
  return page;
}

it("draws an absent winner, and passes a declined and a returned pair down the list", LIMIT, async (test) => {
  const ada = await enter(test, "Ada", "41", "Enter the raffle");
  const bob = await enter(test, "Bob", "42", "Enter the raffle");
  await choose(bob, "41");
  await button(bob, "Change the size").click();
  await button(bob, "Change the size").waitFor({ state: "hidden" });
  await sees(bob, "You are in the raffle");
  await inspect(bob, "raffle-entered");

  for (const page of [ada, bob]) await page.goto("about:blank");
  await sluice("drop start drop --yes");
  const [winner, second] = await waitUntil("the winner has a mail", async () => {
    if (await hasMail(ada, "We hold a pair")) return [ada, bob];
    return (await hasMail(bob, "We hold a pair")) && [bob, ada];
  });
  for (const page of [ada, bob]) await page.goto(shop.url);
  await sees(winner, /^Yours until/);
  await sees(second, "You are on the waiting list");

  const cy = await enter(test, "Cy", "41", "Join the waiting list");
  const dee = await enter(test, "Dee", "41", "Join the waiting list");
  assert.equal(await figure(dee, "Ahead of you"), "2");
  await inspect(dee, "raffle-waiting-list");
  await confirm(cy, "Withdraw");
  await button(cy, "Join the waiting list").waitFor();

  await confirm(winner, "Give it back");
  await pay(second);
  await seesOrder(second);
  await confirm(second, "Return the order");
  await pay(dee);
  await seesOrder(dee);
  const { free, held, sold } = JSON.parse(await sluice("product show HERON-ONE-41 --json"));
  assert.deepEqual({ free, held }, { free: 0, held: 0 }, `${sold} are sold`);

  await choose(winner, "41");
  await button(winner, "Join the waiting list").click();
  await sees(winner, "You are on the waiting list");
  await sluice("drop call-off drop --yes");
  await sees(cy, "The sale has closed");
  await waitUntil("the last cart has its mail", () => hasMail(winner, "we have no pair for you"));
  assert.ok(await hasMail(cy, "You have no mail"));
});
