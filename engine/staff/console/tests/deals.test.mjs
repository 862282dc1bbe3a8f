// Drops of products that exist already. Each piece of advice on a page is tested by following it.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import {
  button, confirm, dialog, field, fillIn, holdCart, inspect, moreSettings, link, page, pay, sees, shop,
  sluice, testSteps, visit,
} from "./staff.mjs";

const USUAL = "Go on selling on the usual terms";
const KEEP = "Keep the quota back from now on";
const LATER = { Start: "2097-07-01T20:00", End: "2097-07-01T22:00" };

let orders = 0;

const free = async (sku) => Number((await shop("GET", `products/${sku}`)).free);

async function buy(product, quantity) {
  const id = `D-${++orders}`;
  const { status } = await holdCart(id, { user: id, items: [{ product, quantity }] });
  return status === "reserved" ? (await pay(id)).status : status;
}

async function type(fields) {
  await moreSettings();
  for (const [label, text] of Object.entries(fields)) await field(label).fill(text);
}

async function draft(fields, products) {
  await visit("new");
  await type(fields);
  for (const [sku, units] of Object.entries(products)) {
    await type({ "SKU of another product": sku, Units: units });
    await button("Add the product").click();
  }
}

async function save(...texts) {
  await button("Review and save").click();
  for (const text of texts) await sees(text, dialog());
  await button("Save the drop", dialog()).click();
  await link("Edit").waitFor();
}

async function edit(sale, fields) {
  await visit("edit", { sale });
  await type(fields);
}

testSteps("the deals of the console", {
  async "the units of an everyday product are a quota, which is kept back"() {
    sluice("limits --outcome-retention 24h");
    sluice("product put KETTLE --stock 60");
    await buy("KETTLE", 10);
    await draft({ Name: "kettles", "Title for customers": "Half price", ...LATER }, { KETTLE: "20" });
    await sees("sells outside drops");
    await inspect("deal-editor");
    await save("quota: 20", "usual orders go on: yes", "keeps its quota back: yes");
    await sees("Half price");
    assert.equal(await free("KETTLE"), 50);
    assert.equal(await buy("KETTLE", 31), "insufficient");
    await visit("product", { sku: "KETTLE" });
    await sees(/A drop keeps free units.*can have 30 units.*kettles has 20 units left/);
  },

  async "a delivery keeps a write-off, and counts once although its answer is lost"() {
    await edit("kettles", { "Delivery of KETTLE": "2.0" });
    await button("Review and save").click();
    await sees("Enter only digits");
    await type({ "Delivery of KETTLE": "20" });
    sluice("product write-off KETTLE 30");
    const lose = (route) => route.fetch().then(() => route.abort());
    await page.route("**/api/save", lose, { times: 1 });
    await button("Review and save").click();
    await button("Save the drop").click();
    await link("Edit").click();
    await page.getByRole("cell", { name: "40", exact: true }).waitFor();
    assert.equal(await free("KETTLE"), 40);
  },

  async "a sale after a typed count comes off it"() {
    await type({ "Count of KETTLE": "35" });
    await Promise.all([page.waitForResponse("**/api/shelves"), field("Count of KETTLE").blur()]);
    assert.equal(await buy("KETTLE", 2), "sold");
    await button("Review and save").click();
    await field("These numbers are of now").check();
    await button("Save the drop", dialog()).click();
    await link("Edit").waitFor();
    assert.equal(await free("KETTLE"), 33);
  },

  async "both pages name a sold quota"() {
    await edit("kettles", { "Quota of KETTLE": "2" });
    await field(USUAL).uncheck();
    await save(`choose “${USUAL}”`);
    await confirm("Start now");
    await buy("KETTLE", 2);
    await sees(/Quota sold.*The quota is the limit.*raise the quota/);
    await inspect("deal-sold");
    await visit("product", { sku: "KETTLE" });
    await sees(/Quota taken.*Free31.*raise the quota/);
    await inspect("deal-product");
    await edit("kettles", { "Quota of KETTLE": "5" });
    await save();
    assert.equal(await buy("KETTLE", 1), "sold");
  },

  async "a begun drop is postponed with a warning and its length, and says what still sells"() {
    await confirm("Pause", "Pause the drop");
    await button("Postpone").click();
    await sees("All places in a waiting room end");
    await button("Cancel").click();
    await fillIn("Postpone", "Postpone the drop", { "New start": LATER.Start });
    await sees(/Ends on Mon, 1 Jul 2097, 22:00.*Products are still on sale/);
    assert.equal(await buy("KETTLE", 1), "sold");
    await visit("product", { sku: "KETTLE" });
    await confirm("Sell only in drops");
    await sees("It sells only in drops.");
    assert.equal(await buy("KETTLE", 1), "not_open");
    await confirm("Sell outside drops too");
    assert.equal(await buy("KETTLE", 1), "sold");
  },

  async "this week's drop does not sell next week's delivery"() {
    await draft({ Name: "week-1", ...LATER }, { CAP: "5" });
    await save();
    await confirm("Start now");
    await link("Repeat").click();
    await type({ "Delivery of CAP": "30" });
    assert.ok(await field(KEEP).isChecked());
    await type({ "Quota of CAP": "10" });
    await button("Review and save").click();
    await sees("can sell added units first");
    await button("Back").click();
    await type({ "Delivery of CAP": "", "Quota of CAP": "" });
    await type({ "Delivery of CAP": "30" });
    await save("quota: 30");
    assert.deepEqual([await buy("CAP", 5), await buy("CAP", 1)], ["sold", "insufficient"]);
    assert.equal(await free("CAP"), 30);
    await visit("drop", { sale: "week-1" });
    await sees("0by another drop");
  },

  async "members need a key, and an empty size is only a hint"() {
    await draft({
      Name: "daily", Start: "2098-01-01T00:00", "Time slots": "10:00-12:00",
      "Dates or slots to leave out": "2098-01-01; 2098-01-05 10:00",
      "Quota of all products together": "100", "Presale of all products together": "30%",
      "Most units in all slots": "2", "Most units for each card": "3",
    }, { S: "80", M: "80", L: "0" });
    await field("Count each card over all slots").check();
    await button("Add the tier").click();
    await type({ "Minutes of presale, tier 1": "30" });
    await save("correct this before the start");
    await sees(/starts on Thu, 2 Jan 2098.*Not ready.*Free in the next slot100/);
    await inspect("deal-check");
    await button("Add a ticket key").click();
    await field("The secret is stored in a safe place").check();
    await button("Add the key").click();
    await sees(/^Ready$/);
    await page.getByText("The check has").click();
    await sees("L: No unit is left in its stock. Enter a delivery");
    sluice("drop check daily");
  },

  async "a repeat takes its share of the presale from the units that are left"() {
    await draft({ Name: "club-1", ...LATER, "Share of the presale": "30%" }, { HAT: "100" });
    await save("30 units (30%)");
    await confirm("Start now");
    assert.equal(await buy("HAT", 70), "sold");
    await confirm("End", "End the drop");
    await link("Repeat").click();
    await save("9 units (30%)");
    await edit("club-2", { "Quota of HAT": "20" });
    await save("6 units (30%)");
  },

  async "a share follows its quota, and an edit loses no key"() {
    await edit("daily", { "Quota of all products together": "30" });
    await save("9 units (30%)");
    const download = page.waitForEvent("download");
    await button("Download the settings").click();
    const file = readFileSync(await (await download).path(), "utf8");
    for (const text of [
      "quota = 30", 'presale = "30%"', '"2098-01-01"', '"2098-01-05 10:00"',
      "limit_in_all_slots = 2", "all_slots = true",
    ]) assert.ok(file.includes(text), `${text} in ${file}`);
  },

  async "a raffle shows its demand, its carts, and why it offers nothing"() {
    await draft({ Name: "raffle", ...LATER }, { BOOT: "1" });
    await page.getByLabel("Let carts wait for units").check();
    await type({ "Raffle opens, in minutes before the start": "30000d" });
    await inspect("list-editor");
    await button("Review and save").click();
    await sees("time to answer: 1h", dialog());
    await field("The shop learns of the offers in another way").check();
    await button("Save the drop", dialog()).click();
    await link("Edit").waitFor();
    sluice("cart hold lot-1 BOOT --user ines --enter");
    await sees("The offers begin at the public start of the drop");
    await sees("Choose a product to see who is next");
    await sees("Waiting carts get its units first");
    await inspect("waiting-list");
    await page.locator('a[href^="#waiting"]').click();
    await sees("not drawn yet");
    await inspect("waiting-carts");
    await visit("customer", { name: "ines" });
    await sees("The cart lot-1 waits for 1 × BOOT");
  },
});
