// A merchandiser prepares, steers and repeats a drop.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import {
  HOSTILE, applyFile, button, confirm, dialog, field, fillIn, hold, inspect, moreSettings, link, openTab,
  page, paid, passNight, pay, sees, shop, sku, testSteps, visit,
} from "./staff.mjs";

const PRODUCTS = 200;

const opening = async () => Number((await shop("GET", "sales/summer")).opens_ms);

async function save(where = page, name = "Save the drop") {
  await button(name, dialog(where)).click();
  await sees("The drop is saved.", where);
}

testSteps("the drops of the console", {
  async "an empty server gets a scheduled drop of 200 products"() {
    await inspect("empty");
    await link("Create a drop").click();
    await field("Name").fill("Summer");
    await field("Start").fill("2097-07-01T20:00");
    await field("End").fill("2097-07-01T22:00");

    const rows = Array.from({ length: PRODUCTS }, (_, n) => `Größe ${n};${sku(n)};99;${n + 1}`);
    const text = ["Titel;Hausnummer;Gesamt;Für den Drop", ...rows, "Falsch;SNK-X;9;viele"];
    const buffer = Buffer.from(text.join("\r\n"), "latin1");
    const chooser = page.waitForEvent("filechooser");
    await button("Upload a stock file").click();
    await (await chooser).setFiles({ name: "stock.csv", mimeType: "text/csv", buffer });
    await sees("Choose the columns");
    await field("Column with the SKUs").selectOption("Hausnummer");
    await field("Column with a count").selectOption("Für den Drop");
    await sees("200 products with 20,100 unsold units");
    await page.getByText("More options").click();
    await sees("Row 202");
    await inspect("upload");
    await button("Take 200 products, and skip the rest").click();

    await field("Most units").fill("one");
    await button("Review and save").click();
    await page.locator("[aria-invalid]").waitFor();
    await inspect("editor");
    await field("Most units").fill("1");
    await button("Review and save").click();
    await sees("opens: 2097-07-01 20:00");
    await inspect("plan");
    assert.equal((await shop("GET", "sales/summer")).status, "unknown_sale");
    await save();
    await sees("Scheduled");
    await inspect("scheduled");
    assert.equal(await opening(), Date.parse("2097-07-01T18:00Z"));
    assert.equal(Number((await shop("GET", `products/${sku(199)}`)).free), 200);
    assert.equal((await hold("early", sku(0), "ann@example.com")).status, "not_open");
  },

  async "a rehearsal says who would get the units"() {
    await link("Rehearsal").click();
    await field("Size of the crowd").fill("60");
    await button("Rehearse the drop").click();
    await sees("Who got what");
    await inspect("rehearsal");
    await link("Results").click();
  },

  async "a postponed drop keeps its length"() {
    await button("Postpone").click();
    await field("New start").fill("2097-12-02T21:00");
    await button("Postpone the drop").click();
    await sees("2 Dec 2097, 23:00");
    assert.equal(await opening(), Date.parse("2097-12-02T20:00Z"));
  },

  async "a trial sells to its testers, and gives the units back"() {
    await fillIn("Try", "Try the drop", { Testers: "ann@example.com, tess" });
    assert.equal((await hold("T-0", sku(0), "bob@example.com")).status, "not_open");
    assert.equal((await hold("T-1", sku(0), "tess")).status, "reserved");
    await pay("T-1");
    await sees("Testers have paid for 1 unit");
    await inspect("trial");
    await confirm("End the trial");
    assert.equal(Number((await shop("GET", `products/${sku(0)}`)).free), 1);
  },

  async "the second of two editors is told of the first"() {
    const other = await openTab("/console#edit?sale=summer");
    await field(`Count of ${sku(1)}`, other).fill("77");
    await link("Edit").click();
    await moreSettings();
    await field("Minutes to pay").fill("20");
    await button("Review and save", other).click();
    await button("Save the drop", other).waitFor();
    await button("Review and save").click();
    await button("Save the drop").click();
    await sees("Scheduled");

    await button("Save the drop", other).click();
    await sees("summer has changed since you opened it", other);
    await inspect("conflict", other);
    assert.equal(Number((await shop("GET", `products/${sku(1)}`)).free), 2);
    await save(other);
    assert.equal(Number((await shop("GET", `products/${sku(1)}`)).free), 77);
    await link("Edit", other).click();
    assert.equal(await field("Minutes to pay", other).inputValue(), "20");
    await other.close();
    await page.reload();
  },

  async "it starts, pauses and resumes"() {
    await confirm("Start now");
    assert.equal((await hold("A-1", sku(5), "ann@example.com", "gift wrap")).status, "reserved");
    await fillIn("Pause", "Pause the drop", { "Message for customers": "Back at eight" });
    await sees("Back at eight");
    await inspect("paused");
    assert.equal((await hold("B-0", sku(5), "bob@example.com")).status, "not_open");
    assert.equal((await pay("A-1")).status, "sold");
    await confirm("Resume", "Resume the drop");
    for (let buyer = 0; buyer < 90; buyer++) {
      await hold(`C-${buyer}`, sku(10 + (buyer % 7) * (buyer % 3)), `buyer${buyer}@example.com`);
      if (buyer % 9 > 0) await pay(`C-${buyer}`);
    }
    await hold(HOSTILE, sku(0), HOSTILE, HOSTILE);
    await pay(HOSTILE);
    await passNight();
    await page.getByRole("region", { name: "Units by product" }).getByText(sku(10)).waitFor();
    await hold("A-2", sku(6), "ann@example.com");
    await hold("B-1", sku(0), "bob@example.com");
    for (const cause of ["Too early, or paused", "At a limit", "Too few units"]) await sees(cause);
    await inspect("results");
    await field("Filter by SKU or title").fill("größe 199");
    await link(sku(199)).waitFor();
  },

  async "its orders lead to their customers, and its history has each step"() {
    await link("History").click();
    for (const text of ["Back at eight", "began a trial", "15m → 20m"]) await sees(text);
    await inspect("history");
    await link("Orders").click();
    await sees("Größe 5");
    await inspect("orders");
    await link("Held").click();
    await link("buyer0@example.com").click();
    await button("Forget").waitFor();
  },

  async "names stay text in the spreadsheet"() {
    await link("Drops").click();
    await link("summer").waitFor();
    await inspect("list");
    await link("summer").click();
    const download = page.waitForEvent("download");
    await confirm("Download the winners", "Download the spreadsheet");
    const rows = readFileSync(await (await download).path(), "utf8")
      .trim()
      .split("\n");
    // A header takes the place of the order that was paid in the trial.
    assert.equal(rows.length, paid);
    // An apostrophe keeps the order, the customer and the note from being formulas.
    const hostile = rows.find((row) => row.includes("onerror"));
    assert.deepEqual(hostile.match(/.=1\+1/g), ["'=1+1", "'=1+1", "'=1+1"]);
  },

  async "an ended drop is repeated with slots, a quota, a presale and a capacity"() {
    await confirm("End", "End the drop");
    assert.equal((await hold("late", sku(99), "zoe@example.com")).status, "closed");
    await link("Repeat").click();
    assert.equal(await field("Name").inputValue(), "summer-2");
    await moreSettings();
    assert.equal(await field("Start").inputValue(), "2097-12-09T21:00");
    for (const [label, text] of Object.entries({
      Start: "2098-01-01T00:00", End: "2098-02-01T00:00", "Time slots": "10:00-12:00, 20:00-21:00",
      "Quota of each product": "10", "Share of the presale": "30%",
      "Most units a day": "2", "A day begins at": "06:00", "Most unpaid carts": "3",
      "Minutes to finish a payment": "45", "Days for a bank transfer": "5",
      "New capacity": "HALL", Places: "500",
    })) await field(label).fill(text);
    await button("Add the tier").click();
    await field("Minutes of presale, tier 1").fill("30");
    await field("Only for the SKU").fill(sku(9));
    await field("Units set aside, tier 1").fill("2");
    await field(`Title of ${sku(9)}`).fill("Air Runner, limited edition in midnight blue");
    await button("Add the capacity").click();
    await field(`${sku(9)} takes a place of HALL`).check();
    await inspect("repeat");
    await button("Review and save").click();
    await save();
    await sees("The next slot starts on Wed, 1 Jan 2098, 10:00");
    assert.equal((await hold("next", sku(99), "zoe@example.com")).status, "not_open");

    const download = page.waitForEvent("download");
    await button("Download the settings").click();
    const file = readFileSync(await (await download).path(), "utf8");
    for (const text of [
      'drop = "summer-2"', '"20:00-21:00"', "quota = 10", 'presale = "30%"', '"30m"',
      'renews_at = "06:00"', "unpaid_holds = 3", "HALL = 1", "set_aside = 2", "Größe 7",
      '\npayment_hold = "45m"', 'slow_payment_hold = "5d"',
    ]) assert.ok(file.includes(text), text);
    await link("Edit").click();
    await button("Review and save").click();
    await sees("Nothing changes.");
    await button("Back").click();
    await link("Cancel").click();
  },

  async "slots move together or alone, and each has its page"() {
    await button("Postpone").click();
    await field("New start").fill("2098-01-02T00:00");
    await button("Review the changes").click();
    await save();
    await sees("The next slot starts on Thu, 2 Jan 2098, 10:00");
    await fillIn("Postpone the slot", "Postpone the slot", { "New start": "2098-01-02T11:00" });
    await sees("This slot ends on Thu, 2 Jan 2098, 13:00");
    await confirm("Start now");
    assert.equal((await hold("S-1", sku(9), "buyer1@example.com")).status, "reserved");
    await pay("S-1");
    await page.getByRole("region", { name: "Units by product" }).getByText(sku(9)).waitFor();
    await sees("Units sold in all slots");
    await inspect("slots");
    await page.getByRole("region", { name: "Tiers" }).getByText("Air Runner").waitFor();
    await link("Slots").click();
    await button("Next").click();
    await sees("Page 2");
    await inspect("slot-list");
    await page.getByRole("link", { name: /^Slot of/ }).click();
    await page.getByRole("heading", { name: /^Slot of Thu, 2 Jan 2098, 10:00/ }).waitFor();
    await link("Orders").click();
    await link("S-1#1").waitFor();
    await link("‹ summer-2").click();
    await link("Results").click();
    await confirm("Call off", "Call off the drop");
    await sees("Called off");
  },

  async "a drop from a file gets a delivery, and is repeated"() {
    applyFile(`drop = "caps"
      time_zone = "Europe/Berlin"
      opens = "2097-03-01 11:00"
      closes = "2097-03-01 13:00"
      products.CAP.stock = 5`);
    await visit("edit", { sale: "caps" });
    await field("Delivery of CAP").fill("3");
    await button("Review and save").click();
    await save();
    assert.equal(Number((await shop("GET", "products/CAP")).free), 8);
    await link("Repeat").click();
    await button("Review and save").click();
    await save();
    await sees("Starts on Fri, 8 Mar 2097, 11:00");
    await button("Try").waitFor();
  },

  async "a new waiting room has turns and lots, and an edit keeps its settings"() {
    await link("Edit").click();
    await moreSettings();
    await page.getByLabel("Let customers wait in a fair order").check();
    await field("Title for customers").fill("Caps & more");
    await field("Minutes to join before the start").fill("90");
    await page.getByLabel("Everybody must log in").check();
    await page.getByLabel("Everybody must pass a captcha").check();
    await inspect("room");
    await button("Review and save").click();
    for (const text of [
      "Caps & more", "time to shop: 10m", "lots for each address: 3", "from 90m before each draw",
      "needs a login: yes", "needs a captcha: yes",
    ]) await sees(text, dialog());
    await save();
    await link("Edit").click();
    await button("Review and save").click();
    await sees("Nothing changes.");
    await button("Back").click();
    await page.getByLabel("Everybody must log in").uncheck();
    await button("Review and save").click();
    await sees("needs a login: yes → no");
  },
});
