// What the tests of the console share. They run in a real Chromium, where staff use only the pages.
// The HTTP port plays the shop, and checks what the pages have done. The node is older than its
// retention time.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import {
  DEADLINE_MS, launchBrowser, startNode, waitUntil,
} from "../../../tests/browser/programs.mjs";

/** The tests go on with the last one. */
const DEVICES = {
  phone: { width: 375, height: 740, colorScheme: "dark" },
  desktop: { width: 1280, height: 860, colorScheme: "light" },
};

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const VIOLATIONS = `axe.run({ preload: false, resultTypes: ["violations"] }).then(({ violations }) =>
  violations.map(({ id, nodes }) => id + " at " + nodes[0].html.slice(0, 120)))`;

/** Only the preview of a file may scroll sideways. */
const CLIPPED = `[...document.querySelectorAll("html, dialog, dialog .content, .scroll:not(:has(.cell))")]
  .filter((it) => it.scrollWidth > it.clientWidth)
  .map((it) => "clipped: " + it.tagName + " " + it.innerText.slice(0, 60))`;

/** No field may reach into the next cell of its table. */
const OVERLAPS = `[...document.querySelectorAll("td input")]
  .filter((it) => it.getBoundingClientRect().right > it.closest("td").getBoundingClientRect().right + 1)
  .map((it) => "overlaps: " + it.ariaLabel)`;

export const HOSTILE = `=1+1<img src=x onerror=alert(1)>"\u202e`;
export const HOSTILE_SHOWN = `=1+1<img src=x onerror=alert(1)>"\\u{202e}`;

export let node;
let browser;
export let page;
export let paid = 0;
const errors = [];

export const sku = (n) => `SNK-${String(n).padStart(3, "0")}`;
export const button = (name, where = page) => where.getByRole("button", { name, exact: true });
export const link = (name, where = page) => where.getByRole("link", { name, exact: true }).first();
export const field = (name, where = page) => where.getByLabel(name, { exact: true });
export const dialog = (where = page) => where.getByRole("dialog");
export const sees = (text, where = page) => where.getByText(text).first().waitFor();

export async function openTab(address = "") {
  const options = { viewport: { width: 1280, height: 860 }, timezoneId: "Europe/Berlin" };
  const tab = await browser.newPage({ ...options, locale: "en-GB" });
  tab.setDefaultTimeout(Number(process.env.SLUICE_PAGE_TIMEOUT_MS ?? DEADLINE_MS));
  tab.on("pageerror", (error) => errors.push(error.message));
  tab.on("console", (it) => /Security Policy|Trusted/.test(it.text()) && errors.push(it.text()));
  tab.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(node.ops).origin) errors.push(request.url());
  });
  await tab.goto(new URL(address, node.ops).href);
  return tab;
}

/** Checks a page on a desktop, and on a phone in the dark: its width, and the rules of axe. */
export async function inspect(name, where = page) {
  const folder = process.env.SLUICE_SCREENSHOTS;
  const fullPage = (await dialog(where).count()) === 0;
  if (await where.evaluate("!window.axe")) await where.evaluate(AXE);
  for (const [device, { colorScheme, ...size }] of Object.entries(DEVICES)) {
    await where.setViewportSize(size);
    await where.emulateMedia({ colorScheme });
    const title = `${name}-${device}`;
    if (folder) await where.screenshot({ path: join(folder, `console-${title}.png`), fullPage });
    for (const check of [CLIPPED, OVERLAPS, VIOLATIONS])
      errors.push(...(await where.evaluate(check)).map((fault) => `${title}: ${fault}`));
  }
}

/** Sends a request to the HTTP port, and repeats it while its outcome is unknown. */
export function shop(method, path, body, id) {
  const headers = { "content-type": "application/json" };
  if (id) headers["idempotency-key"] = `%"${encodeURIComponent(id)}"`;
  return waitUntil(`${path} has an answer`, async () => {
    const options = { method, headers, body: JSON.stringify(body) };
    const response = await fetch(new URL(`/v1/${path}`, node.http), options);
    const answer = await response.json();
    const status = response.ok ? answer.status : answer.code;
    return response.status < 500 && { ...answer, status };
  });
}

/** The reference of each cart that was held. */
const references = new Map();

export async function holdCart(cart, body) {
  const answer = await shop("PUT", `carts/${encodeURIComponent(cart)}`, body);
  if (answer.reference) references.set(cart, answer.reference);
  return answer;
}

export const hold = (cart, product, user, note) =>
  holdCart(cart, { user, items: [{ product, quantity: 1 }], note });

export async function pay(cart) {
  const reference = references.get(cart);
  const answer = await shop("POST", "payments/settle", { reference, payment: `pay-${reference}` });
  if (answer.status === "sold") paid += 1;
  return answer;
}

/** Reads the first order of a cart. */
export const orderOf = (cart) => shop("GET", `reservations/${encodeURIComponent(`${cart}#1`)}`);

/** Lets the node forget an id. */
async function age() {
  await shop("POST", "reservations/past/cancel", {});
  await waitUntil("an id is forgotten", async () => {
    return (await shop("GET", "reservations/past")).status === "unknown_reservation";
  });
}

/** Waits until the paid orders are folded. Later holds are remembered, however slow the test is. */
export async function passNight() {
  await waitUntil("the orders are folded", async () => {
    const metrics = await (await fetch(new URL("/metrics", node.ops))).text();
    return metrics.includes(`\nsluice_ledger_purchase_records ${paid}\n`);
  });
  sluice("limits --outcome-retention 24h");
}

export function sluice(command) {
  const flags = ["--server", node.url, "--deadline", "60s"];
  execFileSync(process.env.SLUICE_BINARY, [...command.split(" "), ...flags]);
}

/** Applies the file of a drop. */
export function applyFile(text) {
  const folder = mkdtempSync(join(tmpdir(), "sluice-drop-"));
  const file = join(folder, "drop.toml");
  writeFileSync(file, text);
  try {
    sluice(`apply ${file}`);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Unfolds the rest of the editor. */
export async function moreSettings(where = page) {
  await where.locator("details:has(> summary:text('More settings'))").evaluate((it) => (it.open = true));
}

export const confirm = (opener, name = opener) => fillIn(opener, name, {});

export async function fillIn(opener, name, fields) {
  await button(opener).click();
  for (const [label, text] of Object.entries(fields)) await field(label, dialog()).fill(text);
  await button(name, dialog()).click();
  await dialog().waitFor({ state: "detached" });
}

/** Goes to a page without a reload. */
export async function visit(name, query = {}) {
  const hash = `#${name}?${new URLSearchParams(query)}`;
  await page.evaluate(async (hash) => {
    if (location.hash === hash) return;
    location.hash = hash;
    await new Promise((resolve) => addEventListener("hashchange", resolve, { once: true }));
  }, hash);
}

/** Sends a dialog, and again while its result is unknown, as it can be during an election. */
async function submit(opener, fields) {
  await button(opener).click();
  for (const [label, text] of Object.entries(fields)) {
    await field(label, dialog()).clear();
    // A browser drops some keys in a field for numbers, which `fill` would not show.
    await field(label, dialog()).pressSequentially(text);
  }
  await waitUntil("the change has an outcome", async () => {
    await dialog().locator("footer .primary").click();
    await button("Working…").waitFor({ state: "hidden" });
    return (await dialog().getByText("The result is unknown").count()) === 0;
  });
}

export async function change(opener, fields, result) {
  await submit(opener, fields);
  assert.deepEqual(await dialog().allTextContents(), []);
  await sees(result);
}

/** Bans a name that Sluice does not know. */
export async function banStranger(name) {
  await button("Ban a customer").click();
  await field("Customer", dialog()).fill(name);
  await button("Ban the customer").click();
  await field("Ban exactly this name").check();
  await button("Ban the customer").click();
}

export async function refusal(opener, fields, reason) {
  await submit(opener, fields);
  assert.match(await dialog().locator("footer .bad").textContent(), reason);
  await button("Cancel", dialog()).click();
}

/** Runs the steps in their order, in one tab of a new node. */
export function testSteps(title, steps) {
  it(title, { timeout: 10 * DEADLINE_MS }, async (test) => {
    node = await startNode(test, ["--adapter-deadline", "30s", "--outcome-retention", "1s"]);
    await age();
    await runSteps(test, node, steps);
  });
}

/** The same for a node that the test has started. */
export async function runSteps(test, started, steps) {
  node = started;
  const own = (browser = await launchBrowser());
  test.after(() => own.close());
  page = await openTab();
  for (const [name, step] of Object.entries(steps)) await test.test(name, step);
  assert.deepEqual(errors.splice(0), []);
}
