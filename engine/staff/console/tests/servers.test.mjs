// Tests the operator's pages on a follower, while buyers use a whole shop. The last steps kill nodes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { startShop } from "../../../shop/tests/browser/shop.mjs";
import { DEADLINE_MS, startDoor, startNode, waitUntil } from "../../../tests/browser/programs.mjs";
import {
  banStranger, button, change, dialog, field, inspect, link, page, refusal, runSteps, sees, visit,
} from "./staff.mjs";

const FLAGS = [
  ...["--opens-in", "1h", "--wave", "2s", "--ticket-time", "10m", "--hold", "10m"],
  ...["--work", "1", "--requests-per-second", "10000", "--reconcile-every", "1s"],
];
const LIMIT = { timeout: 10 * DEADLINE_MS };
const SHOE = "HERON-ONE-41";
// No drop has this product, so it has a limit of its own.
const SOCKS = "HERON-SOCKS";

let shop;
/** The id of the node that serves the page. */
let ownNode;

const sluice = async (...words) =>
  JSON.parse(await shop.sluice(...words, "--json", "--deadline", "60s"));
const shoe = () => sluice("product", "show", SHOE);
const card = (title) => page.locator(`[aria-label="${title}"]`);
const reads = (title, hasText) => card(title).filter({ hasText }).waitFor();
const request = (url, options) =>
  fetch(url, { ...options, signal: AbortSignal.timeout(DEADLINE_MS) });
const pidOf = (id) => Number(readFileSync(join(shop.data, `node${id}.pid`), "utf8"));

/** How far a curve of a chart rises. */
const rise = (title, nth) =>
  card(title).evaluate((it, nth) => it.querySelectorAll(".curve")[nth].getBBox().height, nth);

/** Returns the id of the leader, as the node with this id knows it. */
const leaderKnownTo = (id) =>
  waitUntil("there is a leader", async () => {
    return (await (await request(`http://${shop.ops[id - 1]}/stats`)).json()).node.leader;
  });

/** Returns a function that sends the requests of one buyer, with the cookies of this buyer. */
function newBuyer() {
  const cookies = new Map();
  return (path, body) =>
    waitUntil(`${path} has an answer`, async () => {
      const headers = {
        cookie: [...cookies.values()].join("; "),
        "content-type": "application/json",
      };
      const method = body ? "POST" : "GET";
      const response = await request(shop.url + path, {
        method,
        headers,
        body: JSON.stringify(body),
      });
      for (const line of response.headers.getSetCookie()) {
        cookies.set(line.split("=")[0], line.split(";")[0]);
      }
      if ([429, 503].includes(response.status)) return null;
      assert.equal(response.status, 200, path);
      return response.json();
    });
}

/** Takes a buyer through the gateway and the line to a hold, and pays if `pays` is true. */
async function buy(name, pays) {
  const send = newBuyer();
  await send("/api/login", { name });
  await waitUntil(`${name} is admitted`, async () => {
    const { state, puzzle } = await send("/_sluice/me", {});
    // A buyer joins again after a missed turn. With `--work 1`, each answer is right.
    if (puzzle) await send("/_sluice/join", { puzzle, answer: 0 });
    return state === "admitted";
  });
  const { order } = await send("/api/order", {});
  assert.ok(order, `${name} has got no hold`);
  if (pays) await send("/provider/charge", { order, behaviour: "succeed" });
}

const STEPS = {
  async "the released address opens the servers"() {
    await page.goto(new URL("/dashboard", page.url()).href);
    await reads("Stock check", "160 units = 160 free + 0 held + 0 sold");
    assert.match(page.url(), /\/console#servers$/);
  },

  async "opens the drop only after a confirmation"() {
    await visit("drop", { sale: "drop" });
    await button("Start now").click();
    await button("Cancel").click();
    await visit("rates");
    await reads("drop", "Gathering");
    await visit("drop", { sale: "drop" });
    await change("Start now", {}, "The drop is on sale.");
    await visit("rates");
    await reads("drop", "Admitting");
  },

  async "follows the buyers with its numbers and charts"() {
    await link("Servers").click();
    assert.equal(await rise("Units", 2), 0);
    await Promise.all(Array.from({ length: 12 }, (_, n) => buy(`buyer ${n}`, n < 8)));
    await reads("Stock check", "Balanced160 units = 148 free + 4 held + 8 sold");
    await reads("Funnel of all drops", /Work verified\d+Joined[1-9]\d+.*Asked.*Refused.*carts.*Paid/);
    await waitUntil("the holds have an age", async () => {
      const cells = await card("Unpaid items by age").locator("b").allTextContents();
      return cells.reduce((sum, cell) => sum + Number(cell), 0) === 4;
    });
    await waitUntil("the chart shows the sold units", () => rise("Units", 2));
    await link("Rate limits").click();
    await reads("drop", "of whom 12 ordered");
    await visit("product", { sku: SHOE });
    await sees(/Free13of 25Held4.*Sold8/);
    await link("Paid orders").click();
    await link(/^C-/).click();
    await sees(/note: buyer \d/);
    await link("Servers").click();
    // A rate needs two samples of one leader around a purchase. A stalled page misses some.
    let late = 0;
    await waitUntil("the chart shows granted requests", async () => {
      const height = await rise("Cart items per second", 2);
      // The table has only the answers of the current leader.
      const rows = await card("Answers").textContent();
      if (height && /JoinDone.*CartHeld.*PaymentSold/.test(rows)) return true;
      await buy(`late buyer ${late++}`, true);
    });
    await reads("Time to answer", /Median: \d.*s/);
    await reads("Reconciliation", "Equal");
    await reads("Consumer groups", /(?=.*orders)(?=.*messages)(?=.*stock-line)/);
    await inspect("servers");
  },

  async "restocks once although the answer is lost and the page is reloaded"() {
    await visit("product", { sku: SHOE });
    await page.route("**/change-stock", async (route) => {
      await route.fetch({ timeout: DEADLINE_MS });
      await route.abort();
    });
    await button("Restock").click();
    await field("Units to add").fill("25");
    await waitUntil("the change is sent, and its units are fixed", async () => {
      await button("Add the units").click();
      await sees("The result is unknown", dialog());
      return field("Units to add").isDisabled();
    });
    await page.unrouteAll({ behavior: "wait" });
    await page.reload();
    await sees("The result of your restock of 25 units is unknown");
    assert.equal(await button("Restock").count(), 0);
    await inspect("unknown-restock");
    await change("Send again", {}, "The restock of 25 units is done.");
    assert.equal((await shoe()).stock, 50);
  },

  async "reads a typed number as the command line does"() {
    for (const [address, opener, label, unit] of [
      ["product", "Restock", "Units to add", ""],
      ["product", "Change the limit", "Most for each customer", ""],
      ["rates", "Change the admissions", "Customers admitted", "/min"],
      ["rates", "Limit the requests", "Requests of each customer", "/s"],
    ]) {
      await visit(address, { sku: opener === "Restock" ? SHOE : SOCKS });
      await refusal(opener, { [label]: `1.000${unit}` }, /"1\.000.*it is unclear/);
      await refusal(opener, { [label]: `1,5${unit}` }, /"1,5.*this is a fraction/);
    }
    assert.equal((await shoe()).stock, 50);
    await visit("product", { sku: SOCKS });
    await change("Change the limit", { "Most for each customer": " 1,000 " }, "limit of 1,000.");
    assert.equal((await sluice("product", "show", SOCKS)).per_user_limit, 1000);
  },

  async "changes the rates"() {
    await visit("rates");
    await change("Change the admissions", { "Customers admitted": "90/min" }, "rates apply");
    const rates = { "Requests of each customer": "7/s", "Requests of all customers": "900/s" };
    await change("Limit the requests", rates, "rates apply");
    await reads("drop", /7\/s, burst 7.*900\/s, burst 900.*90\/min/);
    await inspect("rates");
    await button("Limit the requests").click();
    assert.equal(await field("Requests of each customer").inputValue(), "7/s, burst 7");
    await inspect("rates-dialog");
  },

  async "shows a report as text, and marks an old one as stale"() {
    await visit("servers");
    const detail = "<img src=x onerror=alert(1)>";
    const body = JSON.stringify({ source: "audit", result: "different", differences: 2, detail });
    const headers = { "content-type": "application/json" };
    const url = `http://${shop.ops[ownNode - 1]}/reports/reconciliation`;
    assert.equal((await request(url, { method: "POST", headers, body })).status, 200);
    await reads("Reconciliation", detail);
    assert.equal(await page.locator("main img").count(), 0);
    await reads("Condition", "Reconciliation by audit: 2 differences");

    const old = { source: "shop", result: "equal", sequence: 1, age_ms: 600_000 };
    await page.route("**/reports", (route) =>
      route.fulfill({ json: { reconciliation: [old], funnel: [] } }),
    );
    await reads("Reconciliation", "Stale");
    await page.unrouteAll({ behavior: "wait" });
  },

  async "opens without a leader, and does not call the stock balanced"() {
    const others = [1, 2, 3].filter((id) => id !== ownNode).map(pidOf);
    others.forEach((pid) => process.kill(pid, "SIGSTOP"));
    try {
      await page.reload();
      await reads("Condition", "No leader answers");
      await reads("Stock check", "Not current185 units");
      await inspect("no-leader");
    } finally {
      others.forEach((pid) => process.kill(pid, "SIGCONT"));
    }
    await reads("Stock check", "Balanced185 units");
  },

  async "continues with the next leader, and ends the drop there"() {
    const term = async () => Number((await page.textContent(".heading")).match(/term (\d+)/)?.[1]);
    const oldTerm = await waitUntil("the page shows the term", term);
    shop.kill(`node${await leaderKnownTo(ownNode)}`);
    await waitUntil("the page shows a later term", async () => (await term()) > oldTerm);
    await reads("Units", "new leader");
    await reads("Stock check", "Balanced185 units");
    await visit("drop", { sale: "drop" });
    await change("End", {}, "The drop has ended.");
    await visit("rates");
    await reads("drop", "It has ended.");
  },

  async "says that it is stale while its node is silent, and survives a restart"() {
    const pid = pidOf(ownNode);
    try {
      process.kill(pid, "SIGSTOP");
      await sees("These figures are not current");
      process.kill(pid, "SIGCONT");
      await visit("servers");
      await reads("Stock check", "Balanced");
      process.kill(pid, "SIGSTOP");
      await reads("Condition", "These figures are not current");
      await reads("Stock check", "Not current");
      await inspect("stale");
    } finally {
      process.kill(pid, "SIGKILL");
    }
    await reads("Stock check", "Balanced185");
    // The new process does not have the report with the differences.
    await reads("Condition", "All is well");
  },
};

it("the console of a follower", LIMIT, async (test) => {
  shop = await startShop(FLAGS);
  test.after(() => shop.stop());
  ownNode = ((await leaderKnownTo(1)) % 3) + 1;
  await runSteps(test, { ops: `http://${shop.ops[ownNode - 1]}` }, STEPS);
});

it("each account gets the pages of its roles", LIMIT, async (test) => {
  const folder = mkdtempSync(join(tmpdir(), "sluice-roles-"));
  test.after(() => rmSync(folder, { recursive: true, force: true }));
  const accounts = join(folder, "accounts.toml");
  const [observer, watcher, operator] = ["observe", "observe,buy", "operate"].map((role, nth) => {
    const words = ["account", "add", `person-${nth}`, "--role", role, "--file", accounts, "--json"];
    return JSON.parse(execFileSync(process.env.SLUICE_BINARY, words)).token;
  });
  const sections = () => page.locator("nav a").allTextContents();
  async function signIn(token) {
    await field("Token").fill(token);
    await button("Sign in").click();
  }

  const node = await startNode(test, ["--accounts", accounts]);
  await runSteps(test, node, {
    async "a wrong token is refused"() {
      await signIn("wrong");
      await page.locator(".signin .bad").waitFor();
      await inspect("sign-in");
    },

    async "an observer only watches the servers"() {
      await signIn(observer);
      await reads("Reconciliation", "No report");
      assert.deepEqual(await sections(), ["Servers"]);
      assert.equal(await page.locator("main :is(a, button)").count(), 0);
      await reads("Services", "No door, sink, relay or backup has reported.");
    },

    async "an observer sees what a door reports, and cannot make the leader forget it"() {
      const token = join(folder, "token");
      writeFileSync(token, operator);
      // The ops port speaks no TLS, so each probe of this shop fails.
      const upstream = node.ops.replace("http:", "https:");
      const flags = ["--drop", "air", "--protect", "/a", "--upstream", upstream];
      await startDoor(test, [...flags, "--server", node.url, "--token-file", token]);
      await reads("Condition", /The door on .* cannot reach the shop/);
      await reads("Services", /door.*running.*cannot reach the shop/);
      await inspect("observer");
      const options = { method: "POST", headers: { authorization: `Bearer ${observer}` } };
      assert.equal((await request(`${node.ops}/reports/forget`, options)).status, 403);
      await button("Sign out").click();
    },

    async "with the role buy, an observer also reads products and orders"() {
      await signIn(watcher);
      await link("Products").click();
      await sees("There is no product yet.");
      assert.deepEqual(await sections(), ["Products", "Customers", "Books", "Servers"]);
      await visit("customer", { name: "7" });
      await sees("You need the role support");
      assert.equal(await page.locator("main button:visible").count(), 0);
      await button("Sign out").click();
    },

    async "an operator makes changes, and only the tab keeps the token"() {
      await signIn(operator);
      await link("Bans").click();
      await banStranger("7");
      await sees("is banned");
      const kept = await page.evaluate(() => [Object.values(sessionStorage), localStorage.length]);
      assert.deepEqual(kept, [[operator], 0]);
    },
  });
});
