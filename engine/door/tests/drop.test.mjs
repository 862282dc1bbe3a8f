// Tests what the waiting page says about a drop's dates, its lots and a buyer's turn.

import assert from "node:assert/strict";
import { it } from "node:test";
import { button, choose, figure, reads, sees } from "../../tests/browser/visitor.mjs";
import { waitUntil } from "../../tests/browser/programs.mjs";
import { LIMIT, SECRET, file, inShop, inspect, startSite } from "./site.mjs";

const OFFERS = '[groups.offers]\nkinds = ["joined"]';

const OPENS = `opens = "2037-01-15T19:00Z"`;

function startDrop(test, { top = OPENS, room = "", each = "stock = 5" }, flagsFor) {
  const drop = file("drop.toml", `drop = "drop"
    title = "Air <Midnight>"
    ${top}
    each_product = { limit = 2, ${each} }
    products = { SNK-42.title = "Size 42", SNK-43.title = "Size 43" }
    [waiting_room]
    wave = "1s"
    ticket_time = "1h"
    ${room}`);
  return startSite(test, flagsFor, [`apply ${drop}`]);
}

const optionalLogin = (page) =>
  ["--login-secret-file", file("secret", SECRET), "--login-page", page, "--login-if-needed"];

/** Resolves to the reference of the hold. */
async function hold(sluice, page, cart, items) {
  const [user, ticket] = [await inShop(page), await page.locator("#ticket").textContent()];
  return (await sluice(`cart hold ${cart} ${items} --user ${user} --ticket ${ticket}`)).reference;
}

const returnToRoom = (page, query = "to=/checkout") =>
  page.goto(new URL(`/_sluice/rooms/drop/wait?${query}`, page.url()).href, { waitUntil: "commit" });

it("names the drop, its date, its sizes and its presale long before the start", LIMIT, async (test) => {
  const older = file("de.json", `{"countdown.title": "Bald geht es los", "keep_open": "Offen lassen.", "product.SNK-42": "Klein"}`);
  const flags = () => ["--offer-products", "--language-file", older, ...optionalLogin("/login?tier=1")];
  const { visit } = await startDrop(test, { room: `turn = "10m"`, each: `stock = 5, tiers.1.early = "2h"` }, flags);
  const page = await visit("/checkout", { timezoneId: "Europe/Berlin", locale: "en-GB" });
  await sees(page, "You have your place");
  assert.match(await figure(page, "The sale opens"), /15 Jan.*20:00/);
  for (const text of ["Air <Midnight>", "You can close this page", /Members can buy from.*18:00/]) await reads(page, text);
  await choose(page, /Size 43/);
  await inspect(page, "door-planned");
  await button(page, "Log in").click();
  await reads(page, "you have 10 min to add more");
  assert.match(await figure(page, "The sale opens"), /18:00/);

  const chinese = await visit("/checkout", { locale: "zh-CN" });
  assert.match(await figure(chinese, "开售时间"), /1月15日/);
  await inspect(chinese, "door-planned-chinese");
  const german = await visit("/checkout", { locale: "de" });
  for (const text of ["Bald geht es los", "Offen lassen.", "Klein"]) await reads(german, text);
  assert.equal(await german.locator("#sluice-hint").textContent(), "");
});

it("says when the list opens, and then joins by itself", LIMIT, async (test) => {
  const { sluice, visit } = await startDrop(test, { room: `list_opens = "1d"\nturn = "10m"` });
  const page = await visit("/checkout");
  await page.addInitScript(`Object.defineProperty(navigator, "languages", { value: ["en-US@posix"] })`);
  await page.reload();
  assert.match(await figure(page, "The waiting room opens"), /Jan 14/);
  await inspect(page, "door-list-later");
  await sluice("drop postpone drop --until +30m");
  await sees(page, "The sale opens soon");
  await inspect(page, "door-turn-length");
});

it("returns a buyer who shops, and tells the others of the next slot", LIMIT, async (test) => {
  const start = new Date(Date.now() - 60_000).toISOString().slice(0, 16);
  const top = `opens = "${start}Z"\nslots = ["every 1d for 2h"]`;
  const { sluice, visit } = await startDrop(test, { top, room: `turn = "10m"`, each: "stock = 5, quota = 1" });
  const page = await visit("/checkout");
  const reference = await hold(sluice, page, "cart", "SNK-42 SNK-43");
  await returnToRoom(page);
  await inShop(page);
  await sluice(`payment settle ${reference} pay-1`);
  await returnToRoom(page);
  await sees(page, "You have paid");
  await inspect(page, "door-paid");
  const late = await visit("/checkout");
  const tomorrow = new Date(Date.parse(`${start}Z`) + 86_400_000);
  assert.match(await figure(late, "Next sale"), new RegExp(` ${tomorrow.getUTCDate()}\\b`));
  await inspect(late, "door-next-slot");
});

it("says until when a buyer can pay after her turn, and lets her join again", LIMIT, async (test) => {
  const { sluice, visit } = await startDrop(test, { room: `turn = "1s"` });
  await sluice("drop start drop --yes");
  const page = await visit("/checkout");
  const user = await inShop(page);
  await hold(sluice, page, "cart", "SNK-42");
  await waitUntil("the turn ends", async () => (await sluice(`room turn drop --user ${user}`)).stage === "holding");
  await returnToRoom(page);
  await figure(page, "Pay by");
  await inspect(page, "door-holding");
  await sluice(`cart hold cart --user ${user}`);
  await page.reload();
  await reads(page, "nothing is kept for you");
  await inspect(page, "door-over");
  await button(page, "Join the line again").click();
  await hold(sluice, page, "next", "SNK-42");
});

it("returns nobody in vain in a drop without turns", LIMIT, async (test) => {
  const { sluice, visit } = await startDrop(test, {});
  await sluice("drop start drop --yes");
  const page = await visit("/checkout");
  await inShop(page);
  await returnToRoom(page, "again#/checkout");
  await reads(page, "at most 2 in one turn");
  await inspect(page, "door-refused");
  await button(page, "Back to the shop").click();
  await page.waitForURL(({ pathname }) => pathname === "/");
  await hold(sluice, page, "cart", "SNK-42");
  await returnToRoom(page);
  await sees(page, "Your turn is over");
});

it("offers the captcha and the login beyond the lots of an address", LIMIT, async (test) => {
  const { visit } = await startDrop(test, { room: "lots_per_address = 1" }, (shop) => [
    ...["--captcha", "turnstile", "--captcha-site-key", "key", "--captcha-url", shop, "--captcha-if-needed"],
    ...["--captcha-secret-file", file("secret", SECRET), ...optionalLogin("/login")],
  ]);
  await sees(await visit("/checkout"), "You have your place");
  for (const way of ["I am human", "Log in"]) {
    const page = await visit("/checkout");
    await reads(page, "already joined from your network");
    await inspect(page, "door-lots");
    await button(page, way).click();
    await sees(page, "You have your place");
  }
});

it("says so if there is no way past the lots", LIMIT, async (test) => {
  const { visit } = await startDrop(test, { room: "lots_per_address = 1" });
  await sees(await visit("/checkout"), "You have your place");
  const page = await visit("/checkout");
  await reads(page, "Try another network");
  await inspect(page, "door-blocked");
});

it("leads to the shop's form for the waiting list when no unit is free", LIMIT, async (test) => {
  const room = `turn = "10m"\n[waiting_list]\nanswer_time = "1h"\nform = "/waitlist?a=1&b=2"\n${OFFERS}`;
  const { sluice, visit } = await startDrop(test, { room, each: "stock = 1" });
  await sluice("drop start drop --yes");
  const reference = await hold(sluice, await visit("/checkout"), "cart", "SNK-42 SNK-43");
  const late = await visit("/checkout");
  await button(late, "Join the waiting list").waitFor();
  await reads(late, "served after the visitors who are here now");
  await sluice(`payment settle ${reference} pay-1`);
  await sees(late, "Sold out");
  await reads(late, "served after the visitors who are here now");
  await inspect(late, "door-waiting-list");
  await button(late, "Join the waiting list").click();
  await late.waitForURL((url) => url.pathname + url.search === "/waitlist?a=1&b=2");
});

it("takes the sizes and the quantity from the drop, and tells in the room that a size is gone", LIMIT, async (test) => {
  const { sluice, visit } = await startDrop(test, { room: `turn = "10m"`, each: "stock = 2" });
  const ada = await visit("/checkout");
  await choose(ada, /Size 42/);
  await reads(ada, "How many do you want?");
  await reads(ada, /you have 60 min to put the first item into the cart.*10 min to add more/);
  await inspect(ada, "door-sizes");
  await sluice("drop start drop --yes");
  await sluice(`payment settle ${await hold(sluice, ada, "pair", "SNK-42=2")} pay-1`);
  const bob = await visit("/_sluice/rooms/drop/state");
  await waitUntil("the door knows that the size is gone", async () =>
    (await (await bob.reload()).json()).products.some(({ stock }) => stock === "sold_out"));
  await returnToRoom(bob);
  await sees(bob, "Please choose");
  await inspect(bob, "door-undecided");
  await choose(bob, /Size 42/);
  await sees(bob, "Size 42 · Sold out");
  await inspect(bob, "door-size-gone");
  await choose(bob, /Size 43/);
  await hold(sluice, bob, "other", "SNK-43=2");
});

it("says that the raffle comes first, and leads to its form", LIMIT, async (test) => {
  const room = `[waiting_list]\nraffle_opens = "3d"\nanswer_time = "1h"\nform = "/enter"\n${OFFERS}`;
  const { sluice, visit } = await startDrop(test, { top: "", room });
  await sluice("drop postpone drop --until +30m --yes");
  const page = await visit("/checkout");
  await reads(page, /A raffle comes first.*You can enter it until/);
  await inspect(page, "door-raffle");
  await button(page, "Enter the raffle").click();
  await page.waitForURL(({ pathname }) => pathname === "/enter");
});
