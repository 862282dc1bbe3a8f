// Support answers complaints about orders that the node has folded.

import assert from "node:assert/strict";
import { waitUntil } from "../../../tests/browser/programs.mjs";
import {
  HOSTILE, HOSTILE_SHOWN, applyFile, button, confirm, dialog, field, fillIn, hold, holdCart, inspect,
  link, orderOf, page, passNight, pay, sees, shop, sku, sluice, testSteps,
} from "./staff.mjs";

async function type(text) {
  await field("Customer, order number or SKU").fill(text);
  await page.locator("[aria-busy=false]").waitFor();
}

async function find(text, result) {
  await link("Customers").click();
  // The index follows the ledger, so a name can take a moment to appear.
  await waitUntil(`the search lists ${result}`, async () => {
    await type(text);
    return (await link(result).count()) > 0;
  });
}

async function search(text, result) {
  await find(text, result);
  await link(result).click();
}

testSteps("the customers of the console", {
  async "a drop has sold"() {
    await link("Create a drop").click();
    await field("Name").fill("summer");
    await field("Start").fill("2026-01-01T00:00");
    await field("Most units").fill("1");
    for (let n = 0; n < 7; n++) {
      await field("SKU of another product").fill(sku(n));
      await field("Units").fill(String(n + 1));
      await button("Add the product").click();
    }
    await confirm("Review and save", "Save and sell now");
    for (const [id, product, user, note] of [
      ["A-1", sku(5), "ann@example.com", "gift wrap"],
      ["C-11", sku(2), "buyer11@example.com"],
      ["C-12", sku(2), "buyer12@example.com"],
      [HOSTILE, sku(0), HOSTILE, HOSTILE],
    ]) {
      await hold(id, product, user, note);
      await pay(id);
    }
    await passNight();
    await find("ann", "ann@example.com");
    await inspect("search");
  },

  async "a complaint gets its answer"() {
    assert.equal((await hold("A-2", sku(6), "ann@example.com")).status, "limit_reached");
    await search("ANN@", "ann@example.com");
    await sees("ann@example.com has 1 of 1 allowed in the drop summer, by order A-1#1.");
    await sees(`Paid for 1 × ${sku(5)}`);
    await sees("would have exceeded the limit");
    await inspect("customer");
    await confirm("Record a return", "Record the return");
    await sees("Yes, the customer can buy 1 unit now");
    assert.equal((await hold("A-3", sku(6), "ann@example.com")).status, "reserved");
  },

  async "a search that is still under way swallows no click"() {
    await find("ann", "ann@example.com");
    await link("ann@example.com").evaluate((found) => {
      found.click();
      found.ownerDocument.querySelector("[role=search]").requestSubmit();
    });
    await button("Forget").waitFor();

    await find("ann", "ann@example.com");
    await waitUntil("the index is current", async () => {
      await type("ann");
      return (await page.getByText("The newest orders are not").count()) === 0;
    });
    await link("ann@example.com").hover();
    const searched = page.waitForResponse(/search$/);
    await field("Customer, order number or SKU").dispatchEvent("input");
    await page.mouse.down();
    await searched;
    await page.locator("[aria-busy=false]").waitFor();
    await page.mouse.up();
    await button("Forget").waitFor();
  },

  async "support extends, cancels, bans and unbans"() {
    const order = () => orderOf("A-3");
    const deadline = Number((await order()).deadline_ms);
    await search("a-3", "A-3#1");
    await confirm("Give more time");
    assert.equal(Number((await order()).deadline_ms), deadline + 300_000);
    await button("Give more time").click();
    await sees("at most", dialog());
    await inspect("more-time");
    const choices = await dialog().locator("option").count();
    await field("Time to pay").selectOption({ index: choices - 1 });
    await button("Give more time", dialog()).click();
    await dialog().waitFor({ state: "detached" });
    await button("Give more time").click();
    await sees("has all the time that its products allow", dialog());
    await button("Close").click();
    await confirm("Cancel the order");
    await sees("Support cancelled it.");
    await confirm("Ban", "Ban the customer");
    await sees("No, the customer cannot buy 1 unit now");
    await inspect("banned");
    assert.equal((await hold("A-4", sku(6), "ann@example.com")).status, "banned");
    await confirm("Lift the ban");
    assert.equal((await hold("A-5", sku(6), "ann@example.com")).status, "reserved");
  },

  async "names stay text on the pages"() {
    await search("snk-000", sku(0));
    await link("Paid orders").click();
    await link(HOSTILE_SHOWN).click();
    await sees(`The shop's note: ${HOSTILE_SHOWN}`);
    assert.equal(await page.locator("main img").count(), 0);
  },

  async "support transfers an order, and exchanges it"() {
    await shop("POST", "groups/orders/accept-exchanges", {});
    await search("buyer11@", "buyer11@example.com");
    const number = "Number of the new order";
    await fillIn("Transfer", "Make the transfer", { "The new owner": "noor", [number]: "M-2" });
    await search("buyer12@", "buyer12@example.com");
    await button("Exchange").click();
    const wanted = field("The product that the customer gets", dialog());
    await wanted.fill("NO-SUCH-SKU");
    await button("Make the exchange", dialog()).click();
    await dialog().getByText("does not exist").waitFor();
    await inspect("exchange");
    await wanted.fill(sku(4));
    await button("Make the exchange", dialog()).click();
    await sees(`Got 1 × ${sku(4)} in an exchange`);
    await dialog().waitFor({ state: "detached" });
    await inspect("exchanged");
    await link(/^Exchanged .* C-12#1-exchange-[0-9a-f]{8}-1$/).waitFor();
    await search("noor", "noor");
    await link("Transferred from the order C-11#1").click();
    await sees(`Transferred 1 × ${sku(2)} to noor`);
    assert.equal(await page.getByText("Returned").count(), 0);
    await link("Transferred into the order M-2").click();
    await sees("Got by transfer");
    const { status, user } = await shop("GET", "reservations/M-2");
    assert.deepEqual([status, user], ["confirmed", "noor"]);
    await fillIn("Transfer", "Make the transfer", { "The new owner": "omar" });
    await link(/^Transferred into the order M-2-transfer-[0-9a-f]{8}$/).waitFor();
  },

  async "support sees who shares a card, and forgets a customer"() {
    const keys = ["card:0000000a-000000000000000b"];
    for (const [id, user] of Object.entries({ "K-1": "kim", "K-2": "kim-again" })) {
      await holdCart(id, { user, items: [{ product: sku(5), quantity: 1 }], keys });
    }
    await search("kim", "kim");
    await link("Orders with the same card").click();
    await link("kim-again").click();
    await confirm("Forget", "Forget the customer");
    const { user, keys: left } = await orderOf("K-2");
    assert.match(user, /^\d+$/);
    assert.equal(left, undefined);
  },

  async "a card over its limit, and the time in a waiting room"() {
    const boots = `drop = "boots"\nproducts.BOOT.stock = 9\nkey_limits.card.limit = 1\n`;
    applyFile(`${boots}opens = "2026-01-01T00:00Z"`);
    const keys = ["card:0000000a-000000000000000c"];
    for (const user of ["lea", "lea-again"]) {
      await holdCart(`L-${user}`, { user, items: [{ product: "BOOT", quantity: 1 }], keys });
    }
    await search("lea-again", "lea-again");
    await sees("It depends on the card");
    await sees("exceeded the limit for each card");
    await inspect("card");

    applyFile(`${boots}opens = "2097-01-01T00:00Z"\nwaiting_room.rate = "10/s"`);
    sluice("room join boots --user wes@example.com");
    await search("wes", "wes@example.com");
    await sees("Waits for the draw at");
    assert.equal(await page.getByText("Nothing is known").count(), 0);
    await inspect("waiting");
  },

  async "a long list of orders has pages, and opens at the wanted order"() {
    sluice("product put SOCK --stock 99 --opens now");
    for (let n = 10; n < 37; n++) await hold(`P-${n}`, "SOCK", "pia");
    await search("P-10", "P-10#1");
    await sees("26 to 27 of 27");
    await sees("P-10", page.locator(".marked"));
    await inspect("many-orders");
    await button("Previous").click();
    await sees("Order P-36");
  },

  async "an operator places an order past the limit, and follows the advice for an exchange"() {
    sluice("product put SPARE --stock 9 --per-user-limit 1");
    await search("noor", "noor");
    const [product, units] = ["The product that the customer gets", "Units that the customer gets"];
    const reason = "Reason for an exception";
    const order = { [product]: "SPARE", [units]: "2", [reason]: "parcel lost" };
    await fillIn("Place an order", "Place the order", order);
    await sees("with the reason: parcel lost");
    await button("Exchange").first().click();
    await field(product, dialog()).fill("SPARE");
    await field(units, dialog()).fill("3");
    await button("Make the exchange", dialog()).click();
    await sees(`by entering a "${reason}"`, dialog());
    await inspect("exception");
    await field(reason, dialog()).fill("goodwill");
    await button("Make the exchange", dialog()).click();
    await sees("with the reason: goodwill");
    await dialog().waitFor({ state: "detached" });
    await inspect("by-staff");
  },
});
