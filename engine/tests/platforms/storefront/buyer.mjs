// Serves the storefront, and buys two pairs in Chromium. `storefront_visit.py` starts the rest.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { it } from "node:test";
import { promisify } from "node:util";
import { launchBrowser, startDoor } from "../../browser/programs.mjs";
import { button, openShop, reads, sees } from "../../browser/visitor.mjs";

/** @param {string} line @returns {Promise<{stdout: string}>} */
const sluice = (line) => promisify(execFile)(process.env.SLUICE_BINARY, line.split(" "));

it("a buyer waits at the API's door, returns to the storefront, and pays", async (test) => {
  const files = createServer().listen(0, "127.0.0.1");
  await once(files, "listening");
  test.after(() => files.close().closeAllConnections());
  const { port } = files.address();
  const storefront = `http://www.shop.localhost:${port}`;
  // Only browsers are sure to find the names under `localhost`.
  const checked = `--storefront http://127.0.0.1:${port}`;
  const shop = `--upstream ${process.env.SHOP_URL} --shop-health /health`;
  const flags = `--rules ${process.argv[2]} --work 500 ${shop} ${checked} --storefront ${storefront}`;
  const door = await startDoor(test, flags.split(" "));
  const api = door.url.replace("127.0.0.1", "api.shop.localhost");
  files.on("request", ({ url }, response) => {
    const [name, type] = url === "/shop.js" ? ["shop.js", "javascript"] : ["index.html", "html"];
    const text = readFileSync(new URL(name, import.meta.url), "utf8");
    response.setHeader("content-type", `text/${type}`);
    response.end(text.replace("https://api.shop.example", api));
  });

  const browser = await launchBrowser();
  test.after(() => browser.close());
  const url = `${storefront}/sneaker?size=42#buy`;
  const page = await openShop(test, browser, { url }, { tolerate: /status of 403/ });
  await button(page, "Add to the cart").click();
  await sees(page, "The sale opens soon");
  const { stdout } = await sluice(`door check air --site ${door.url} --protect /shop-api?drop=air ${checked}`);
  assert.match(stdout, /may call \/shop-api/);

  await sluice("drop start air --yes");
  await reads(page, "Welcome back");
  assert.equal(page.url(), url);
  await button(page, "Add to the cart").click();
  await reads(page, "In your cart: 1. You can add more until");
  await button(page, "Add to the cart").click();
  await reads(page, "In your cart: 2");
  await page.getByLabel("Email").fill("bo@example.org");
  await button(page, "Pay").click();
  await reads(page, "is paid");
});
