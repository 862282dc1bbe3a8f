// Tests the waiting page of `sluice door` in a real Chromium, in front of a shop of a few lines.

import assert from "node:assert/strict";
import { it } from "node:test";
import {
  button, choose, figure, inspect as inspectLayout, openShop, reads, sees,
} from "../../tests/browser/visitor.mjs";
import { startDoor, waitUntil } from "../../tests/browser/programs.mjs";
import { LIMIT, SECRET, browser, file, inShop, inspect, loginToken, oneShoe, startSite } from "./site.mjs";

const NETWORK_ERRORS = /net::ERR_/;

/** Resolves to the reference of the hold. */
async function hold(sluice, page) {
  const [user, ticket] = [await inShop(page), await page.locator("#ticket").textContent()];
  return (await sluice(`cart hold A-1 SHOE --user ${user} --ticket ${ticket}`)).reference;
}

it("leads from the countdown to the address that was asked for", LIMIT, async (test) => {
  const logo = file("logo.svg", `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="#b4321e"/></svg>`);
  const look = ["--title", "Ada & Bo's <shoes>", "--logo", logo, "--colour", "#b4321e"];
  const { sluice, door, visit } = await startSite(test, () => look);
  const page = await visit("/checkout?size=42&note=a%20b+c#pay", { clockErrorMs: 5 * 3600_000 });
  await sees(page, "The sale opens soon");
  await reads(page, "Ada & Bo's <shoes>");
  assert.match(await figure(page, "Opens in"), /^(1:00|5\d):\d\d$/, "the device's clock is not used");
  assert.equal(await page.evaluate(() => document.activeElement.textContent), "The sale opens soon");
  await inspect(page, "door-countdown");
  const secondTab = await page.context().newPage();
  await secondTab.goto(`${door.url}/checkout/cart`);
  await sees(secondTab, "The sale opens soon");

  await sluice("drop postpone drop --until +1s");
  assert.equal(await inShop(page), await inShop(secondTab));
  assert.equal(page.url(), `${door.url}/checkout?size=42&note=a%20b+c#pay`);
  assert.equal((await sluice("room show drop")).early_joins, 1);

  await hold(sluice, page);
  const next = await visit("/checkout", { locale: "zh-CN" });
  await next.locator('[data-state="in_carts"]').waitFor();
  assert.equal(await next.evaluate(() => document.documentElement.lang), "zh");
  await inspect(next, "door-in-carts-chinese");
  await sluice("cancel A-1#1");
  await inShop(next);
});

it("joins with two calls, and asks at the draw only if its turn is near", LIMIT, async (test) => {
  const commands = oneShoe({ room: `rate = "1/s", wave = "20s"` });
  const { sluice, node, visit } = await startSite(test, () => [], commands);
  const post = { method: "POST", headers: { "content-type": "application/json" } };
  const join = (user) => fetch(`${node.http}/v1/sales/drop/line/join`, { ...post, body: JSON.stringify({ user }) });
  for (let user = 1; user < 1000; user += 50) await Promise.all(Array.from({ length: 50 }, (_, nth) => join(user + nth)));
  const page = await visit("/");
  const calls = [];
  page.on("request", (request) => request.method() === "POST" && calls.push(request.url().match(/_sluice\/(\w+)/)[1]));
  await page.goto(new URL("/checkout", page.url()).href);
  await sees(page, "The sale opens soon");
  await waitUntil("it has joined", () => calls.includes("join"));
  await sluice("drop start drop");
  await page.getByText("Ahead of you").or(page.getByText("The shop")).first().waitFor();
  const asked = [...calls];
  const me = await (await page.request.post(new URL("/_sluice/me", page.url()).href, { data: { follows_state: true } })).json();
  assert.deepEqual(asked.slice(0, 3), me.is_quiet ? ["me", "join"] : ["me", "join", "me"]);
  if (me.is_quiet) {
    const shown = Number((await figure(page, "Ahead of you")).replace(/\D/g, ""));
    assert.ok(Math.abs(shown - me.ahead) <= me.ahead / 10, `${shown} and ${me.ahead}`);
  }
});

it("says that the drop is sold out, and goes on after a restock", LIMIT, async (test) => {
  const { sluice, visit } = await startSite(test, () => ["--offer-products"], oneShoe({ more: "products.BOOT.stock = 0" }));
  await sluice("drop start drop");
  const first = await visit("/checkout");
  await sees(first, "Please choose");
  await choose(first, /SHOE/);
  const reference = await hold(sluice, first);
  const page = await visit("/checkout");
  await sees(page, "Everything is in carts");
  await choose(page, /BOOT/);
  await sees(page, "BOOT · Sold out");
  await reads(page, "Your choice cannot be bought any more");
  assert.equal(await page.getByText("Ahead of you").count(), 0);
  await inspect(page, "door-choice");
  await sluice(`payment settle ${reference} pay-1`);
  await sees(page, "Sold out");
  await inspect(page, "door-sold-out");
  await sluice("product restock BOOT 1 --delivery DN-1");
  await inShop(page);
});

it("shows the place and the wait", LIMIT, async (test) => {
  // These figures need a crowd, so the test supplies the answers itself.
  const { door, visit } = await startSite(test);
  const page = await visit("/");
  const room = { phase: "admitting", called_below: { 0: 1 }, poll_ms: 250, absence_ms: 300_000 };
  const me = { state: "waiting", position: 7, tier: 0, ahead: 12_345, wait_ms: 200_000 };
  await page.route("**/_sluice/state", (route) => route.fulfill({ json: room }));
  await page.route("**/_sluice/me", (route) => route.fulfill({ json: { ...me, now_ms: 1, retry_after_ms: 250 } }));
  await page.goto(`${door.url}/checkout`);
  assert.equal(await figure(page, "Ahead of you"), "about 12,300");
  await page.getByText("Ahead of you: about 12,300, Likely wait: 3 min").waitFor({ state: "attached" });
  Object.assign(me, { ahead: 7400, wait_ms: 120_000 });
  await waitUntil("the wait shrinks", async () => (await figure(page, "Likely wait")) === "2 min");
  await inspect(page, "door-waiting");
  room.phase = "paused";
  await sees(page, "The waiting room is paused");
  assert.equal(await page.getByText("Likely wait", { exact: true }).count(), 0);
  room.phase = "off";
  await sees(page, "One moment");
});

it("keeps the place while its door is replaced", LIMIT, async (test) => {
  const { sluice, door, flags, visit } = await startSite(test);
  const page = await visit("/checkout", { tolerate: NETWORK_ERRORS });
  await sees(page, "The sale opens soon");
  await door.kill();
  await reads(page, "The connection is lost");
  await startDoor(test, [...flags, "--listen", new URL(door.url).host]);
  await page.locator("#sluice-warning:empty").waitFor({ state: "attached" });
  await sluice("drop start drop");
  await inShop(page);
  assert.equal((await sluice("room show drop")).late_joins, 0);
});

it("keeps the place and the message of a pause while a new door has no answer", LIMIT, async (test) => {
  const { sluice, node, door, flags, visit } = await startSite(test);
  const page = await visit("/checkout", { tolerate: NETWORK_ERRORS });
  await sees(page, "The sale opens soon");
  await sluice("drop pause drop --message Later");
  await sees(page, "The waiting room is paused");
  assert.equal(await page.getByText("Opens in").count(), 0);
  await door.kill();
  process.kill(node.pid, "SIGSTOP");
  await startDoor(test, [...flags, "--listen", new URL(door.url).host]);
  await reads(page, "We have no news at the moment");
  await sees(page, "The waiting room is paused");
  await reads(page, /^Later$/);
  await inspect(page, "door-no-answer");
  await sees(await visit("/_sluice/wait?to=/checkout"), "The waiting room is reconnecting");
  process.kill(node.pid, "SIGCONT");
  await page.getByText("We have no news").waitFor({ state: "hidden" });
  await sluice("drop end drop --yes");
  await sees(page, "The sale has ended");
  await page.locator("#sluice-message:empty").waitFor({ state: "attached" });
});

it("leads a past buyer to the shop, also from a page that is older than its script", LIMIT, async (test) => {
  const { sluice, door, visit } = await startSite(test);
  const page = await visit("/");
  await page.route("**/wait?*", async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replace(/<fieldset id="sluice-units".*/, "") });
  });
  const wait = () => page.goto(`${door.url}/_sluice/wait?to=/checkout`, { waitUntil: "commit" });
  await wait();
  await sees(page, "The sale opens soon");
  await sluice("drop start drop");
  const [user, ticket] = [await inShop(page), await page.locator("#ticket").textContent()];
  const { reference } = await sluice(`cart hold cart SHOE --user ${user} --ticket ${ticket}`);
  await sluice(`payment settle ${reference} paid`);
  await wait();
  await sees(page, "Sold out");
  await button(page, "Back to the shop").click();
  await sees(page, "The shop");
});

it("tells a tab that was away for too long, and joins again on a click", LIMIT, async (test) => {
  const { sluice, visit } = await startSite(test, undefined, oneShoe({ room: `wave = "1s", absence = "0s"` }));
  const page = await visit("/checkout", { tolerate: NETWORK_ERRORS });
  await sees(page, "The sale opens soon");
  await page.context().setOffline(true);
  await sluice("product restock SHOE 1 --delivery DN-2");
  await sluice("drop start drop");
  await inShop(await visit("/checkout"));
  await page.context().setOffline(false);
  await sees(page, "You missed your turn");
  await inspect(page, "door-missed");
  await button(page, "Join the line again").click();
  await inShop(page);
});

it("lets a tab in that has slept through its turn", LIMIT, async (test) => {
  const { sluice, visit } = await startSite(test);
  const page = await visit("/checkout", { tolerate: NETWORK_ERRORS });
  await reads(page, "lock your phone for up to 5 min. But while it is locked, others go ahead");
  await page.context().setOffline(true);
  await sluice("product restock SHOE 1 --delivery DN-3");
  await sluice("drop start drop");
  await inShop(await visit("/checkout"));
  await page.context().setOffline(false);
  await inShop(page);
});

it("notices a restock behind a stale cache, and without the timers of the page", LIMIT, async (test) => {
  const { sluice, door, visit } = await startSite(test);
  await sluice("drop start drop");
  const reference = await hold(sluice, await visit("/checkout"));
  await sluice(`payment settle ${reference} pay-1`);
  const json = await waitUntil("it is sold out", async () => {
    const state = await (await fetch(`${door.url}/_sluice/state`)).json();
    return state.phase === "sold_out" && state;
  });
  const page = await visit("/");
  await page.addInitScript("setInterval = () => 0");
  await page.route("**/_sluice/state", (route) =>
    route.request().method() === "GET" ? route.fulfill({ json }) : route.continue());
  await page.goto(`${door.url}/checkout`);
  await sees(page, "Sold out");
  await sluice("drop pause drop --message Restocking");
  await reads(page, "Restocking");
  await sluice("product restock SHOE 1 --delivery DN-4");
  await sluice("drop resume drop");
  await inShop(page);
});

it("keeps an admitted visitor on the page while the shop is down", LIMIT, async (test) => {
  const { sluice, door, shop, visit } = await startSite(test, (url) => ["--shop-health", url]);
  await sluice("drop start drop");
  const page = await visit("/checkout");
  await inShop(page);
  const { port } = shop.address();
  shop.close().closeAllConnections();
  await waitUntil("the door notices", async () => (await (await fetch(`${door.url}/_sluice/state`)).json()).shop_down);
  await page.goto(`${door.url}/_sluice/wait#/checkout`);
  await page.locator('[data-state="paused"]').getByText("The shop does not answer").waitFor();
  await inspect(page, "door-shop-down");
  shop.listen(port, "127.0.0.1");
  await page.waitForURL(`${door.url}/checkout`);
  await hold(sluice, page);
});

it("returns to the address of a Turbo link, also from a template", LIMIT, async (test) => {
  const template = file("turbo.html", `<!doctype html><link rel="icon" href="data:,"><header>Menu</header>{{room}}`);
  const { sluice, door, visit } = await startSite(test, () => ["--template", template]);
  await sluice("product restock SHOE 1 --delivery DN-5");
  await sluice("drop start drop");
  for (const [name, address] of [["Buy", "/checkout?size=42"], ["Cart", "/checkout/cart"]]) {
    const page = await visit("/turbo");
    await page.getByRole("link", { name }).click();
    await inShop(page);
    assert.equal(page.url(), door.url + address);
  }
});

it("says what to do if its script fails to load, and keeps a place without its worker", LIMIT, async (test) => {
  const { sluice, visit } = await startSite(test);
  const page = await visit("/checkout", { tolerate: NETWORK_ERRORS });
  await sees(page, "The sale opens soon");
  await page.route("**/room.js", (route) => route.abort(), { times: 1 });
  await page.reload();
  await page.evaluate(() => Promise.all(document.getAnimations().map((it) => it.finished.then(() => {}))));
  await reads(page, "Please load this page again");
  await inspectLayout(page, "door-unloaded");
  await page.context().route("**/worker.js", (route) => route.abort());
  await page.reload();
  await sees(page, "The sale opens soon");
  await sluice("drop start drop");
  await inShop(page);
});

for (const lost of ["me,join", "join"]) {
  it(`stops after one join if the cookies of ${lost} do not come back`, LIMIT, async (test) => {
    const { sluice, door, visit } = await startSite(test);
    const page = await visit("/");
    await page.route(new RegExp(`/_sluice/(${lost.replace(",", "|")})\\b`), async (route) => {
      const json = await (await route.fetch()).json();
      await page.context().clearCookies();
      await route.fulfill({ json });
    });
    const joined = page.waitForResponse("**/_sluice/join");
    await page.goto(`${door.url}/checkout`);
    await joined;
    // Its first cookie has come back, so it notices the loss only when it asks next.
    if (lost === "join") await sluice("drop start drop");
    await sees(page, "Please allow cookies");
    await inspect(page, "door-no-cookies");
    const { early_joins: early, late_joins: late } = await sluice("room show drop");
    assert.deepEqual([early, late], [1, 0]);
  });
}

it("replaces stale cookies, and never leaves the site", LIMIT, async (test) => {
  const { sluice, door, visit } = await startSite(test);
  await sluice("drop start drop");
  const page = await visit("/");
  const stale = (name) => ({ name, value: "A".repeat(200), url: door.url });
  await page.context().addCookies(["sluice_badge_drop", "sluice_place_drop"].map(stale));
  const addresses = ["//evil.example", "/\\evil.example", "javascript:alert(1)", `blob:${door.url}/a`];
  for (const address of addresses.flatMap((it) => [`#${it}`, `?to=${encodeURIComponent(it)}`])) {
    await page.evaluate(() => sessionStorage.clear());
    await page.goto(`${door.url}/_sluice/wait${address}`, { waitUntil: "commit" });
    await page.waitForURL(`${door.url}/`);
    assert.notEqual(await inShop(page), "");
  }
});

it("explains a browser without JavaScript, a form without a turn, and a loop", LIMIT, async (test) => {
  const { sluice, door, visit } = await startSite(test);
  await sluice("drop start drop");
  const plain = await visit("/checkout", { javaScriptEnabled: false });
  assert.match(await plain.locator("#sluice-room").innerText(), /needs JavaScript/);
  await inspectLayout(plain, "door-no-script");

  const page = await visit("/shoe", { tolerate: /status of 403/ });
  await button(page, "Buy").click();
  await sees(page, "Please wait for your turn");
  await inspect(page, "door-form");
  await page.getByRole("link", { name: "Go to the waiting room" }).click();
  await page.waitForURL(`${door.url}/shoe`);

  await page.goto(`${door.url}/checkout/broken`, { waitUntil: "commit" });
  await sees(page, "The shop does not let you in");
});

it("asks for a login and a captcha, inside the shop's own template", LIMIT, async (test) => {
  const template = file("page.html", `<!doctype html><link rel="icon" href="data:,"><nav>Our menu</nav>{{room}}`);
  const german = file("de.json", `{"login.title": "Bitte anmelden"}`);
  const { sluice, visit } = await startSite(test, (shop) => [
    ...["--template", template, "--language-file", german],
    ...["--login-secret-file", file("secret", SECRET), "--login-page", "/login"],
    ...["--captcha", "turnstile", "--captcha-site-key", "key", "--captcha-url", shop],
    ...["--captcha-secret-file", file("secret", SECRET)],
  ]);
  await sluice("drop start drop");
  const page = await visit("/checkout/cart", { locale: "de-AT" });
  await sees(page, "Bitte anmelden");
  await reads(page, "Our menu");
  await button(page, "Log in").click();
  await button(page, "I am human").click();
  assert.equal(await inShop(page), "ada");
  assert.equal(new URL(page.url()).pathname, "/checkout/cart");
});

it("shows no page while a shop without stock in Sluice has room", LIMIT, async (test) => {
  const { sluice, flags } = await startSite(test);
  await sluice("door capacity shop --visitors 1 --rate 10/s --idle 1h");
  const door = await startDoor(test, flags.with(flags.indexOf("drop"), "shop"));
  const visit = () => openShop(test, browser, { url: `${door.url}/checkout` });
  const first = await visit();
  assert.equal(first.url(), `${door.url}/checkout`);
  const second = await visit();
  await sees(second, "The shop is full");
  await sluice("door off shop");
  await inShop(second);
});

it("follows a drop through a trial, a pause and a presale to the public start", LIMIT, async (test) => {
  const drop = file("drop.toml", `drop = "drop"
    products.SHOE = { stock = 5, limit = 1, presale = 1, tiers.1.early = "2h" }
    waiting_room = { wave = "1s", ticket_time = "1h" }`);
  const logins = () => ["--login-secret-file", file("secret", SECRET)];
  const { sluice, door, visit } = await startSite(test, logins, [`apply ${drop}`, "drop postpone drop --until +210m"]);
  const options = { tolerate: /status of 503/ };
  const asMember = async (account) => {
    const page = await visit("/", options);
    await page.context().addCookies([{ name: "sluice_login", value: loginToken(account, 1), url: door.url }]);
    await page.goto(`${door.url}/checkout`);
    return page;
  };
  const opensIn = (page, hours) => waitUntil("the countdown", async () => (await figure(page, "Opens in")).startsWith(`${hours}:`));
  const ada = await asMember("ada");
  await opensIn(ada, 1);

  await sluice("drop try drop --tester tess --wait 0s");
  const { path } = await sluice("door try drop --user tess");
  await waitUntil("the door knows the trial", async () => (await fetch(door.url + path)).ok);
  assert.equal(await inShop(await visit(path, options)), "tess");
  const guest = await visit("/checkout", options);
  await opensIn(guest, 3);
  await sluice("drop try drop --end");

  await sluice("drop pause drop --message <b>Soon</b>");
  await reads(guest, "<b>Soon</b>");
  await sluice("drop postpone drop --until +90m");
  await sees(ada, "The waiting room is paused");
  await inspect(ada, "door-paused");
  await sluice("drop resume drop");
  await hold(sluice, ada);
  await opensIn(guest, 1);
  await guest.context().close();

  const bo = await asMember("bo");
  await sees(bo, "Everything is in carts");
  await sluice("drop start drop");
  assert.equal(await inShop(bo), "bo");
  const { early_joins: early, late_joins: late } = await sluice("room show drop");
  assert.deepEqual([early, late], [3, 0]);
});

it("serves two rooms in one browser, whose badges reach another host of the domain", LIMIT, async (test) => {
  const boot = oneShoe({ name: "boots", product: "BOOT" });
  const { sluice, flags } = await startSite(test, undefined, [...oneShoe(), ...boot]);
  const rule = (room) => `[[rule]]\npath = "/${room}"\nroom = "${room}"\n[rooms.${room}]\nlead = "2h"\n`;
  const rules = file("rules.toml", `${rule("drop")}${rule("boots")}[otherwise]\naccess = "open"`);
  const shared = ["--server", "--upstream", "--work"].flatMap((name) => [name, flags[flags.indexOf(name) + 1]]);
  const door = await startDoor(test, [...shared, "--rules", rules, "--cookie-domain", "shop.localhost"]);
  const at = (host, path) => door.url.replace("127.0.0.1", `${host}.shop.localhost`) + path;
  const first = await openShop(test, browser, { url: at("www", "/drop") });
  const second = await first.context().newPage();
  await second.goto(at("www", "/boots"));
  await sluice("drop start boots");
  const bootBuyer = await inShop(second);
  assert.equal(new URL(first.url()).pathname, "/_sluice/rooms/drop/wait");
  await sluice("drop start drop");
  const shoeBuyer = await inShop(first);
  assert.notEqual(shoeBuyer, bootBuyer);
  for (const [path, buyer] of [["/drop", shoeBuyer], ["/boots", bootBuyer]]) {
    await first.goto(at("checkout", path));
    assert.equal(await inShop(first), buyer);
  }
});
