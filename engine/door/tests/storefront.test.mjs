// Tests the door's script for storefronts in a real Chromium. All names under `localhost` are this
// machine, and those under `shop.localhost` are one site.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { promisify } from "node:util";
import {
  DEADLINE_MS, launchBrowser, startDoor, startNode, waitUntil,
} from "../../tests/browser/programs.mjs";
import { button, openShop, reads } from "../../tests/browser/visitor.mjs";

const LIMIT = { timeout: 3 * DEADLINE_MS };
const SELLING = `drop = "drop"
  opens = "2026-01-01T00:00Z"
  products.SHOE = { stock = 9, hold = "1h" }
  waiting_room = { wave = "1s", ticket_time = "1h" }`;

/** These paths of the shop play a door that never sees the badge, and a forged refusal. */
const REFUSALS = { "/stubborn": "/_sluice/wait#/", "/forged": "//other.localhost/_sluice/wait" };

let browser;

before(async () => (browser = await launchBrowser()));
after(() => browser?.close());

/** With the parameter `load`, the page calls this path twice without a click.
 * @param {string} api @returns {string} */
const storefrontPage = (api) => `<!doctype html><link rel="icon" href="data:,">
  <button hidden>Buy</button><p></p><script type="module">
    import { doorFetch, isBackFromRoom } from "${api}/_sluice/storefront.js";
    const [buy, notice] = document.querySelectorAll("button, p");
    const load = new URLSearchParams(location.search).get("load");
    const post = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
    buy.onclick = async () => {
      notice.textContent = await doorFetch("${api}" + (load ?? "/api"), post)
        .then((it) => "status " + it.status, (error) => error.reason ?? error.name);
    };
    buy.hidden = false;
    if (isBackFromRoom()) notice.textContent = "back";
    if (load) { buy.click(); buy.click(); }
  </script>`;

/** One server is the storefront and, behind the door, the API.
 * @param {import("node:test").TestContext} test @param {string} command creates the room */
async function startSite(test, command = "apply drop.toml") {
  test.after(() => Promise.all(browser.contexts().map((context) => context.close())));
  const node = await startNode(test);
  using folder = mkdtempDisposableSync(join(tmpdir(), "sluice-storefront-"));
  writeFileSync(join(folder.path, "drop.toml"), SELLING);
  const words = `${command} --server ${node.url}`.split(" ");
  await promisify(execFile)(process.env.SLUICE_BINARY, words, { cwd: folder.path });
  const site = { api: "", orders: 0, loads: 0 };
  const shop = createServer(({ method, url, headers }, response) => {
    response.setHeader("access-control-allow-origin", headers.origin ?? "");
    response.setHeader("access-control-allow-credentials", "true");
    response.setHeader("access-control-allow-headers", "content-type");
    if (method === "POST" && REFUSALS[url]) {
      const refusal = { error: "not_admitted", page: REFUSALS[url] };
      return response.writeHead(403).end(JSON.stringify(refusal));
    }
    if (method === "POST" && url === "/pay" && !headers["sluice-tickets"]) {
      response.setHeader("access-control-expose-headers", "sluice-wait");
      return response.setHeader("sluice-wait", "/_sluice/rooms/drop/wait").end();
    }
    if (method === "POST") site.orders++;
    if (url.startsWith("/shoe")) site.loads++;
    response.setHeader("content-type", "text/html").end(storefrontPage(site.api));
  }).listen(0, "127.0.0.1");
  await once(shop, "listening");
  test.after(() => shop.close().closeAllConnections());
  const origin = (host) => `http://${host}.localhost:${shop.address().port}`;
  const flags = ["--drop", "drop", "--server", node.url, "--protect", "/api", "--work", "500"];
  flags.push("--upstream", `http://127.0.0.1:${shop.address().port}`);
  flags.push("--storefront", origin("www.shop"), "--storefront", origin("other"));
  const door = await startDoor(test, flags);
  const state = () => fetch(`${door.url}/_sluice/state`).then((response) => response.json());
  await waitUntil("the room admits", async () => (await state()).phase === "admitting");
  site.api = door.url.replace("127.0.0.1", "api.shop.localhost");
  const tolerate = /status of 403|CORS policy|ERR_FAILED/;
  const visit = (url) => openShop(test, browser, { url }, { tolerate });
  return Object.assign(site, { origin, visit });
}

it("takes a refused POST to the room and back, and does not repeat it", LIMIT, async (test) => {
  const site = await startSite(test);
  const url = `${site.origin("www.shop")}/shoe?note=a%20b%23c#/size/42`;
  const page = await site.visit(url);
  await button(page, "Buy").click();
  await reads(page, "back");
  assert.equal(page.url(), url);
  await button(page, "Buy").click();
  await reads(page, "status 200");
  assert.equal(site.orders, 1);

  const stranger = site.origin("blog.shop");
  for (const address of [stranger, `${site.origin("www.shop")}@${new URL(stranger).host}`]) {
    await page.goto(`${site.api}/_sluice/wait#${address}/shoe`, { waitUntil: "commit" });
    await page.waitForURL(`${site.api}/`);
  }
});

it("goes to the room only once without a click, and nowhere else", LIMIT, async (test) => {
  const site = await startSite(test);
  const page = await site.visit(`${site.origin("www.shop")}/?load=/forged`);
  await reads(page, "status 403");
  await page.goto(`${site.origin("www.shop")}/shoe?load=/stubborn`, { waitUntil: "commit" });
  await reads(page, "still_refused");
  assert.equal(site.loads, 2);
  await button(page, "Buy").click();
  await waitUntil("a click leads through the room again", () => site.loads === 3);
  await reads(page, "still_refused");
});

it("goes to the room that the shop names on an open path", LIMIT, async (test) => {
  const site = await startSite(test);
  const page = await site.visit(`${site.origin("www.shop")}/shoe?load=/pay`);
  await reads(page, "status 200");
  assert.equal(site.loads, 2);
});

it("lets nobody wait on another site, or on an origin that is not named", LIMIT, async (test) => {
  const site = await startSite(test);
  await reads(await site.visit(`${site.origin("other")}/shoe?load=/api`), "other_site");
  await reads(await site.visit(`${site.origin("blog.shop")}/shoe?load=/api`), "TypeError");
  assert.deepEqual([site.loads, site.orders], [2, 0]);
});

it("takes a spare seat without leaving the storefront", LIMIT, async (test) => {
  const site = await startSite(test, "door capacity drop --visitors 100 --rate 100/s");
  const page = await site.visit(`${site.origin("www.shop")}/shoe`);
  await button(page, "Buy").click();
  await reads(page, "status 200");
  assert.deepEqual([site.loads, site.orders], [1, 1]);
});
