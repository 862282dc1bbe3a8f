// Staff work at the same time, lose answers, and confirm dialogs as they open.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import {
  applyFile, button, confirm, dialog, field, fillIn, holdCart, inspect, link, moreSettings, openTab, orderOf, page,
  pay, sees, shop, sluice, testSteps, visit,
} from "./staff.mjs";

const free = async (sku) => Number((await shop("GET", `products/${sku}`)).free);
const tile = (title, figure) => page.locator(`dt:text-is("${title}") + dd:text-is("${figure}")`).waitFor();

async function buy(cart, user, items) {
  const list = Object.entries(items).map(([product, quantity]) => ({ product, quantity }));
  const { reference } = await holdCart(cart, { user, items: list });
  assert.equal((await pay(cart)).status, "sold");
  return reference;
}

async function upload(name, text, note) {
  const chooser = page.waitForEvent("filechooser");
  await button("Upload a stock file").click();
  await (await chooser).setFiles({ name, mimeType: "text/csv", buffer: Buffer.from(text) });
  if (note) await field("Number of the delivery note", dialog()).fill(note);
}

async function take() {
  await button(/^Take \d/, dialog()).click();
  await page.getByRole("dialog", { name: /^Products from/ }).waitFor({ state: "detached" });
}

async function save(where = page) {
  await button("Review and save", where).click();
  await button("Save the drop", where).click();
  await link("Edit", where).waitFor();
}

async function settings() {
  const download = page.waitForEvent("download");
  await button("Download the settings").click();
  return readFileSync(await (await download).path(), "utf8");
}

/** The node gets the next call of this name, and the page no answer. */
const loseAnswer = (name) =>
  page.route(`**/api/${name}`, (route) => route.fetch().then(() => route.abort()), { times: 1 });

testSteps("the work of several people", {
  async "two delivery notes both count, and an upload can be undone"() {
    sluice("limits --outcome-retention 24h");
    applyFile(`drop = "air"
      time_zone = "Europe/Berlin"
      opens = "2097-03-01 11:00"
      closes = "2097-03-01 13:00"
      products = { A = { stock = 100, title = "Ari" }, B = { stock = 50, quota = 20 } }`);
    await visit("edit", { sale: "air" });
    for (const [note, rows] of [["DN-1", "A,30\nB,1"], ["DN-2", "A,12"]]) {
      await upload(`${note}.csv`, `SKU,Delivered\n${rows}`, note);
      await take();
    }
    await save();
    assert.deepEqual([await free("A"), await free("B")], [142, 51]);

    await link("Edit").click();
    await upload("wrong.csv", "SKU,Stock\nB,49");
    await take();
    await upload("quotas.csv", "SKU,Quota,Limit\nB,25,5\nC,x,1\nD,1,x\nE,1,y");
    await sees("3 rows cannot be read");
    await take();
    await moreSettings();
    await field("Quota of each product").fill("7");
    await field("Quota of each product").clear();
    assert.equal(await field("Quota of B").inputValue(), "25");
    await field("Count of A").fill("142");
    await inspect("steps");
    await field("Count of A").clear();
    await button("Review and save").click();
    await sees("quotas.csv: 1 product with quotas", dialog());
    await inspect("review-steps");
    await button(/^Undo: wrong.csv/, dialog()).click();
    await page.getByText("wrong.csv").first().waitFor({ state: "detached" });
    await button("Save the drop").click();
    assert.match(await settings(), /quota = 25/);
    assert.equal(await free("B"), 51);
  },

  async "a colleague's change stays, and one of the same setting needs a yes"() {
    const other = await openTab("/console#edit?sale=air");
    await field("Quota of B", other).fill("30");
    await field("Most units", other).fill("9");
    await link("Edit").click();
    await field("Limit of A").fill("4");
    await field("Quota of B").fill("40");
    await save(other);
    await other.close();
    await button("Review and save").click();
    await sees("Limit: none → 9", dialog());
    await sees("B › Quota: 25 → 30", dialog());
    await inspect("same-setting");
    await button("Save the drop").click();
    await field("Replace their values with mine").check();
    await button("Save the drop").click();
    const file = await settings();
    for (const text of ["\nlimit = 9", "limit = 4", "quota = 40"]) assert.ok(file.includes(text), file);
  },

  async "a save whose answer is lost happens once"() {
    await link("Edit").click();
    await field("Delivery of A").fill("8");
    await loseAnswer("save");
    await save();
    assert.equal(await free("A"), 150);
  },

  async "a typed delivery names that of a colleague, and a product that she has removed returns whole"() {
    await link("Edit").click();
    await field("Delivery of B").fill("3");
    const other = await openTab("/console#edit?sale=air");
    await button("Remove B", other).click();
    await save(other);
    await other.close();
    sluice("product restock B 3 --delivery DN-3");
    await button("Review and save").click();
    await sees(/A delivery was entered.*3 × B at/, dialog());
    await field("Replace their values with mine").check();
    await field("My numbers do not include these units").check();
    await button("Save the drop").click();
    assert.match(await settings(), /quota = 40/);
    assert.equal(await free("B"), 57);
  },

  async "an undone upload takes its products along, also after later steps"() {
    await link("Edit").click();
    await upload("more.csv", "SKU,Stock\nNEW,9");
    await take();
    await moreSettings();
    await field("Minutes to pay").fill("20");
    await button(/^Undo: more.csv/).click();
    assert.deepEqual([await field("Quota of NEW").count(), await field("Minutes to pay").inputValue()], [0, "20"]);
    await button("Undo: Minutes to pay: 20").click();
  },

  async "a count names a delivery that it may include, and a note counts once"() {
    await visit("product", { sku: "A" });
    await button("Count").click();
    await field("Counted units").fill("150");
    const minuteAgo = new Date(Date.now() - 60_000).toLocaleString("sv-SE", { timeZone: "Europe/Berlin" });
    await field("Counted at").fill(minuteAgo.slice(0, 16).replace(" ", "T"));
    await button("Set the count").click();
    await sees(/A delivery was entered after your count.*8 × A at/, dialog());
    await button("Cancel", dialog()).click();
    await visit("products");
    await upload("again.csv", "SKU,Delivered\nA,12", "DN-2");
    await take();
    await sees("Entered before", dialog());
    await button("Close").click();
    await upload("new.csv", "SKU,Title,Stock\nTEE,Plain tee,40");
    await take();
    await button("Save the stock").click();
    await sees("Plain tee");
  },

  async "an order of several units gives one back, and never one twice"() {
    await visit("drop", { sale: "air" });
    await confirm("Start now");
    await buy("ann-1", "ann@example.com", { A: 4 });
    await visit("customer", { name: "ann@example.com" });
    await button("Record a return").click();
    await loseAnswer("help");
    await button("Record the return").click();
    await sees("The result is unknown", dialog());
    await field("Units of A that have come back").fill("2");
    await button("Record the return").click();
    await sees("Look at what has happened meanwhile");
    await button("Close").click();
    await sees("Partly returned");
    assert.equal(Number((await orderOf("ann-1")).returned), 1);

    await shop("POST", "groups/orders/accept-exchanges", {});
    await button("Exchange").click();
    await field("Units of A that have come back").fill("2");
    await field("The product that the customer gets").fill("TEE");
    await button("Make the exchange").click();
    await sees("Got 2 × TEE in an exchange");
  },

  async "a ban asks about a name that Sluice knows otherwise, or has forgotten"() {
    await visit("bans");
    await button("Ban a customer").click();
    await field("Customer").fill("Ann@example.com ");
    await button("Ban the customer").click();
    await sees("Do you mean ann@example.com?");
    await inspect("ban-question");
    await button("Ban the customer").click();
    await link("ann@example.com").waitFor();
    await confirm("Lift the ban");

    await buy("eve-1", "eve@example.com", { TEE: 1 });
    await visit("customer", { name: "eve@example.com" });
    await confirm("Forget", "Forget the customer");
    await sees("This customer is forgotten");
    await confirm("Ban", "Ban the customer");
    await inspect("forgotten");
    assert.doesNotMatch(page.url() + (await page.content()) + JSON.stringify(await shop("GET", "bans")), /eve@/);
    await visit("search", { text: "eve@example.com" });
    await sees("This customer is forgotten");
  },

  async "the books have each movement with its goods, and sums"() {
    const reference = await buy("bob-1", "bob@example.com", { TEE: 1, B: 2 });
    assert.equal((await shop("POST", "payments/settle", { reference, payment: "Pi_Twice" })).status, "refund");
    await visit("books", { sale: "air" });
    for (const [title, figure] of [["Units sold", 6], ["Units returned", 1], ["Balance", 5], ["Refunds", 1]])
      await tile(title, figure);
    await sees("The results have 3 units");
    await page.getByRole("row", { name: /^refund.*Pi_Twice.*bob@example.com.*B × 2/ }).waitFor();
    await inspect("books");
    await link("Books").click();
    await field("Only the goods outside drops").check();
    await button("Show").click();
    await tile("Units sold", 2);
    await inspect("books-outside");
    await visit("search", { text: "pi_twice" });
    await sees("has bought nothing");
  },

  async "the end says what goes back, and a repeat has the planned times and a colleague's title"() {
    await visit("drop", { sale: "air" });
    await button("End").click();
    await sees("Up to 187 units go back", dialog());
    await button("End the drop").click();
    await tile("Not sold, and free now", 187);
    await inspect("ended");
    await link("Repeat").click();
    assert.deepEqual(
      [await field("Start").inputValue(), await field("End").inputValue()],
      ["2097-03-08T11:00", "2097-03-08T13:00"],
    );
    const other = await openTab("/console#edit?sale=air");
    await field("Title of A", other).fill("Air");
    await save(other);
    await other.close();
    await button("Review and save").click();
    await sees("A › Title: Ari → Air", dialog());
    await button("Save the drop").click();
    assert.match(await settings(), /title = "Air"/);
  },

  async "each page has the state and the limit of a paused deal"() {
    sluice("product put MUG --stock 30");
    sluice("product close MUG");
    applyFile(`drop = "daily"
      opens = "never"
      usual_orders = true
      slots = ["every 1d for 23h"]
      products.MUG = { quota = 5, limit = 2 }`);
    await visit("drop", { sale: "daily" });
    await confirm("Start now", /^Save/);
    await sees("On sale since");
    await fillIn("Pause", "Pause the drop", {});
    await visit("product", { sku: "MUG" });
    await sees("Deal: Paused");
    await tile("Most for each customer", 2);
    await inspect("paused-deal");
    for (const [name, query] of [["products", {}], ["slots", { sale: "daily" }], ["drops", {}]]) {
      await visit(name, query);
      await page.locator(".badge", { hasText: "Paused" }).waitFor();
    }
  },
});
