// What the tests of the waiting page share: a browser, and a door before a shop of a few lines.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before } from "node:test";
import { promisify } from "node:util";
import { inspect as inspectLayout, openShop, sees } from "../../tests/browser/visitor.mjs";
import { DEADLINE_MS, launchBrowser, startDoor, startNode } from "../../tests/browser/programs.mjs";

export const LIMIT = { timeout: 3 * DEADLINE_MS };
export const SECRET = "a secret of at least thirty-two characters";

const folder = mkdtempSync(join(tmpdir(), "sluice-door-"));
export let browser;

before(async () => (browser = await launchBrowser()));
after(async () => {
  await browser?.close();
  rmSync(folder, { recursive: true });
});

export function file(name, contents) {
  writeFileSync(join(folder, name), contents);
  return join(folder, name);
}

/** The commands that plan a drop with one shoe, which opens in an hour. */
export function oneShoe({ name = "drop", product = "SHOE", room = `wave = "1s"`, more = "" } = {}) {
  const text = `drop = "${name}"
    products.${product} = { stock = 1, hold = "1h" }
    waiting_room = { ticket_time = "1h", ${room} }
    ${more}`;
  return [`apply ${file(`${name}.toml`, text)}`, `drop postpone ${name} --until +1h`];
}

const library = (path) => readFileSync(createRequire(import.meta.url).resolve(path), "utf8");

/** Checks the layout, and the rules of accessibility that axe knows. */
export async function inspect(page, name) {
  await inspectLayout(page, name);
  await page.evaluate(library("axe-core/axe.min.js"));
  const { violations } = await page.evaluate("axe.run({ preload: false })");
  assert.deepEqual(violations.map(({ id }) => id), [], name);
}

export function loginToken(account, tier = 0) {
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
  const exp = Math.floor(Date.now() / 1000) + 3600;
  const signed = `${encode({ alg: "HS256", typ: "JWT" })}.${encode({ sub: account, aud: "drop", exp, tier })}`;
  return `${signed}.${createHmac("sha256", SECRET).update(signed).digest("base64url")}`;
}

/** The shop. It also plays the captcha service. */
async function answer(request, response) {
  const { pathname, searchParams } = new URL(request.url, "http://shop");
  const send = (type, body) => response.setHeader("content-type", type).end(body);
  if (pathname === "/login") {
    const cookie = `sluice_login=${loginToken("ada", Number(searchParams.get("tier")))}; Path=/`;
    return response.writeHead(302, { "set-cookie": cookie, location: searchParams.get("next") }).end();
  }
  if (pathname === "/checkout/broken") {
    return response.writeHead(302, { location: "/_sluice/wait#/checkout/broken" }).end();
  }
  if (pathname === "/turbo.js") return send("text/javascript", library("@hotwired/turbo"));
  if (pathname === "/turbo") {
    const links = `<a href="/checkout?size=42">Buy</a> <a href="/_sluice/wait#/checkout/cart">Cart</a>`;
    return send("text/html", `<!doctype html><link rel="icon" href="data:,"><script src="/turbo.js"></script>${links}`);
  }
  if (pathname.endsWith("/api.js")) {
    const onclick = `() => callback("person-" + sitekey)`;
    const widget = `Object.assign(document.createElement("button"), { textContent: "I am human", onclick: ${onclick} })`;
    const render = `(box, { sitekey, callback }) => box.append(${widget})`;
    return send("text/javascript", `turnstile = { render: ${render} }; ${searchParams.get("onload")}()`);
  }
  if (pathname.endsWith("/siteverify")) {
    const form = new URLSearchParams(await text(request));
    const success = form.get("secret") === SECRET && form.get("response") === "person-key";
    return send("application/json", JSON.stringify({ success }));
  }
  const { "sluice-visitor": visitor = "", "sluice-tickets": ticket = "" } = request.headers;
  const form = `<form method="post" action="/checkout"><button>Buy</button></form>`;
  const facts = `<p id="visitor">${visitor}</p><p id="ticket" hidden>${ticket}</p>`;
  send("text/html", `<!doctype html><link rel="icon" href="data:,"><h1>The shop</h1>${facts}${form}`);
}

/** Starts a node, the shop and a door. The commands prepare the drop `drop`. */
export async function startSite(test, flagsFor = () => [], commands = oneShoe()) {
  // These hooks run in their order. A page that outlives its door would log a failed request.
  test.after(() => Promise.all(browser.contexts().map((context) => context.close())));
  const node = await startNode(test, ["--http-listen", "127.0.0.1:0"]);
  const sluice = async (line) => {
    const words = [...line.split(" "), "--json", "--server", node.url];
    return JSON.parse((await promisify(execFile)(process.env.SLUICE_BINARY, words)).stdout);
  };
  for (const command of commands) await sluice(command);
  const shop = createServer(answer).listen(0, "127.0.0.1");
  await once(shop, "listening");
  test.after(() => shop.close().closeAllConnections());
  const upstream = `http://127.0.0.1:${shop.address().port}`;
  const flags = ["--drop", "drop", "--server", node.url, "--upstream", upstream];
  flags.push("--protect", "/checkout", "--work", "500", ...flagsFor(upstream));
  const door = await startDoor(test, flags);
  const visit = (path, options) => openShop(test, browser, { url: door.url + path }, options);
  return { sluice, node, door, flags, shop, visit };
}

export const inShop = (page) => sees(page, "The shop").then(() => page.locator("#visitor").textContent());
