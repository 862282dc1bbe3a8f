// Tests the lists of products and bans, and an operator's changes of the stock. One node has 5,000
// products.

import assert from "node:assert/strict";
import { waitUntil } from "../../../tests/browser/programs.mjs";
import {
  applyFile, banStranger, button, change, dialog, field, hold, holdCart, inspect, link, orderOf, page, pay,
  refusal, sees, shop, sluice, testSteps, visit,
} from "./staff.mjs";

const PRODUCTS = 5000;
const HOSTILE = `<img src=x onerror=alert(1)>/..%41"\u202e\n\u001b`;
const HOSTILE_SHOWN = `<img src=x onerror=alert(1)>/..%41"\\u{202e}\\u{a}\\u{1b}`;
const LONGEST = "W".repeat(128);
const CART_NAME_MAX = 122;

const sku = (n) => `SNK-AIR-${String(n).padStart(4, "0")}-${["BLK", "WHT", "RED"][n % 3]}`;
const product = (name) => `products/${encodeURIComponent(name)}`;
const listed = () => page.locator(".page a").allTextContents();
const banned = async () => (await shop("GET", "bans")).bans.map((ban) => ban.user).sort();
const ban = (name) => banStranger(name).then(() => dialog().waitFor({ state: "detached" }));
const hasTitle = (name) => page.getByRole("heading", { name, exact: true, level: 1 }).waitFor();

async function fill() {
  sluice("limits --outcome-retention 24h");
  const put = (name) => shop("PUT", product(name), { stock: 40, hold_ms: 3_600_000 });
  for (let from = 0; from < PRODUCTS; from += 50) {
    await Promise.all(Array.from({ length: 50 }, (_, n) => put(sku(from + n))));
  }
  for (const [n, held, sold] of [[4321, 12, 11], [77, 4, 0], [2500, 2, 6]]) {
    for (let buyer = 0; buyer < held + sold; buyer++) {
      const id = `2026-${n}-${buyer}`;
      await hold(id, sku(n), `buyer${buyer}@example.com`, "gift wrap");
      if (buyer >= held) await pay(id);
    }
  }
  for (const text of [HOSTILE, LONGEST]) {
    await put(text);
    await hold(text.slice(0, CART_NAME_MAX), text, text, text);
  }
}

async function find(text) {
  await field("SKU or title").fill(text);
  await button("Find").click();
}

testSteps("the console with 5,000 products", {
  async "neither repeats nor denies a restock whose id is forgotten"() {
    await shop("PUT", product("OLD"), { stock: 1 });
    await visit("product", { sku: "OLD" });
    const id = "01900000-0000-7000-8000-000000000001";
    await shop("POST", `reservations/${id}/cancel`, {});
    await waitUntil("the id is forgotten", async () => {
      return (await shop("GET", `reservations/${id}`)).status !== "tombstone";
    });
    await page.route("**/change-stock", (route) =>
      route.continue({ postData: { ...route.request().postDataJSON(), id } }),
    );
    await button("Restock").click();
    await field("Units to add").fill("2");
    await button("Add the units").click();
    await sees("Sluice no longer knows whether it has made this change.");
    await button("Close").click();
    await page.unrouteAll({ behavior: "wait" });
    assert.equal((await shop("GET", product("OLD"))).stock, "1");
  },

  async "lists the busiest products first"() {
    await fill();
    await link("Products").click();
    await waitUntil("the ranking is complete", async () => (await listed())[4] === LONGEST);
    const first = await listed();
    assert.deepEqual(first.slice(0, 4), [sku(4321), sku(77), sku(2500), HOSTILE_SHOWN]);
    await inspect("products");
    await button("Next").click();
    await sees("Page 2");
    assert.equal(new Set([...first, ...(await listed())]).size, 50);
    await button("Previous").click();
    await sees(sku(4321));
  },

  async "keeps the focus while the units change, and counts carts"() {
    await link(sku(2500)).focus();
    await hold("of-ann", sku(2500), "ann");
    await pay("of-ann");
    await sees(`${sku(2500)}On sale7231`);
    assert.equal(await page.locator(":focus").textContent(), sku(2500));
    await link("Servers").click();
    await sees("Put in carts38Paid18");
  },

  async "leads from a product to a buyer and to the order"() {
    await link("Products").click();
    await find("nothing");
    await sees("No SKU begins like this");
    await find(` ${sku(4321).toLowerCase()} `);
    await link(sku(4321)).click();
    await sees(/Free17of 40Held12.*Sold11/);
    await inspect("product");
    await link("Paid orders").click();
    await link("buyer22@example.com").click();
    await sees(/Order 2026-4321-22#1Paid.*gift wrap/);
  },

  async "sets a count, and shows its shortfall first"() {
    await visit("product", { sku: sku(77) });
    await button("Count").click();
    await field("Counted units").fill("3");
    await button("Set the count").click();
    await field(/^Write off \d+ units$/).check();
    await button("Set the count").click();
    await sees("The count of 3 units is done.");
    await sees(/Shortfall of 1.*Free0.*Held4.*last counted on/);
    await inspect("shortfall");
    await link("Products").click();
    await waitUntil("the shortfall comes first", async () => (await listed())[0] === sku(77));
    await link("Servers").click();
    await sees("Carts hold 1 unit more than were counted");
    for (const buyer of [0, 1, 2]) await pay(`2026-77-${buyer}`);
    assert.equal((await pay("2026-77-3")).status, "refund");
    assert.match(JSON.stringify(await orderOf("2026-77-3")), /shortfall/);
    await sees("All is well");
    await visit("order", { id: "2026-77-3#1" });
    await page.locator(".marked", { hasText: /Cancelled.*count/ }).waitFor();
  },

  async "warns before a count frees sold units, and shows the limit of a drop"() {
    applyFile(`drop = "limited"\nopens = "2026-01-01T00:00Z"\nlimit = 2\nproducts.${sku(77)} = {}`);
    await visit("product", { sku: sku(77) });
    await sees("the whole drop allows 2");
    await button("Count").click();
    await field("Counted units").fill("3");
    await button("Set the count").click();
    await sees("(0 → 3 free, 3 sold) has no moment", dialog());
    await inspect("count");
    await field("Of these, sold but not shipped").fill("3");
    await button("Set the count").click();
    await sees("Free units: 0 → 0.");
    await button("Count").click();
    await field("Counted units").fill("2");
    await button("Set the count").click();
    await field("These numbers are of now").check();
    await button("Set the count").click();
    await sees("is done. Free units: 0 → 2.");
  },

  async "writes off only free units"() {
    await visit("product", { sku: sku(9) });
    await refusal("Write off", { "Units to remove": "41" }, /free/);
    await change("Write off", { "Units to remove": "5" }, "The write-off of 5 units is done.");
    await sees("Free35");
    assert.equal((await shop("GET", product(sku(9)))).stock, "35");
  },

  async "bans customers by their exact names, and lists them"() {
    await link("Bans").click();
    await banStranger("x".repeat(129));
    await sees("128", dialog().locator("footer"));
    await button("Cancel", dialog()).click();
    for (const name of [" 7", "..", "18446744073709551615"]) {
      await ban(name);
      assert.deepEqual(await banned(), [name]);
      await change("Lift the ban", {}, "Nobody is banned.");
      assert.deepEqual(await banned(), []);
    }
    await ban("007");
    assert.deepEqual(await banned(), ["007"]);
    await link("007").click();
    await sees("007Banned");
  },

  async "shows hostile and long names as text"() {
    for (const shown of [HOSTILE_SHOWN, LONGEST]) {
      await link("Products").click();
      await link(shown).click();
      await hasTitle(shown);
      await inspect("odd-product");
      await link("Held orders").click();
      await page.locator("main a[href^='#order?']").click();
      await sees(`Order ${shown.slice(0, CART_NAME_MAX)}#1`);
      await change("Ban", {}, "is banned");
      await inspect("odd-customer");
      assert.equal(await page.locator("main img").count(), 0);
      await link("Bans").click();
      await hasTitle("Bans");
      await link(shown).waitFor();
    }
    await inspect("bans");
    await button("Ban a customer").click();
    await inspect("ban-by-name");
  },

  async "leads from a return to its order, and shows all items"() {
    const items = (...numbers) => numbers.map((n) => ({ product: sku(n), quantity: 2 }));
    await holdCart("CART-1", { user: "eve", items: items(21) });
    await holdCart("CART-1", { user: "eve", items: items(24, 27) });
    await pay("CART-1");
    await shop("POST", "returns", { order: "CART-1#1", items: items(27) }, "RMA-1");
    await visit("order", { id: "RMA-1" });
    const hasText = /Order CART-1.*0024-BLK.*0027-BLK.*([Rr]eturned|c[ao]me back)/;
    await page.locator(".marked", { hasText }).waitFor();
  },
});
