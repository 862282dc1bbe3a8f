// Black Friday from sheets: quotas, a delivery, and a count with a missing digit.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  button, dialog, field, inspect, link, page, sees, shop, sku, sluice, testSteps, visit,
} from "./staff.mjs";

const PRODUCTS = 2000;

const sheet = (header, cells) =>
  [header, ...Array.from({ length: PRODUCTS }, (_, n) => `${sku(n)},${cells(n)}`)].join("\n");

const free = async (n) => Number((await shop("GET", `products/${sku(n)}`)).free);

async function upload(text) {
  const chooser = page.waitForEvent("filechooser");
  await button("Upload a stock file").click();
  await (await chooser).setFiles({ name: "sheet.csv", mimeType: "text/csv", buffer: Buffer.from(text) });
}

async function save() {
  await button("Save the drop", dialog()).click();
  await dialog().waitFor({ state: "detached" });
  await link("Edit").waitFor();
}

async function deliver() {
  await visit("edit", { sale: "friday" });
  await upload(`SKU,Delivered\n${sku(0)},30`);
  await sees("1 product with 30 delivered units");
  await field("Number of the delivery note", dialog()).fill("DN-17");
  await button("Take 1 product").click();
  await button("Review and save").click();
}

testSteps("the sheets of the console", {
  async "the editor begins with six inputs"() {
    const path = join(tmpdir(), `sluice-stock-${process.pid}.csv`);
    writeFileSync(path, sheet("sku,stock", (n) => (n < 868 ? 20 : 3130)));
    sluice("limits --outcome-retention 24h");
    sluice(`product import ${path} --opens now`);
    await link("Create a drop").click();
    await field("Name").fill("friday");
    assert.equal(await page.locator("main :is(input, select):visible").count(), 6);
    await inspect("six-inputs");
  },

  async "an upload asks what its numbers are, and the review says what goes off sale"() {
    await field("Start").fill("2097-11-29T00:00");
    await field("End").fill("2097-11-30T00:00");
    await upload(sheet("SKU,Title,Quantity", (n) => `Shoe ${n},24`));
    await sees("What are the numbers in “Quantity”?");
    assert.ok(await button("Take the products").isDisabled());
    await inspect("question");
    await field("Column with the quotas").selectOption("Quantity");
    await sees("2,000 products with quotas of 48,000 units");
    await button("Take 2,000 products").click();
    await button("Review and save").click();
    await sees("Takes 868 products off sale at once and until the drop starts on 2097-11-29 00:00");
    await inspect("effects");
    await save();
    assert.equal(await free(1999), 3130);
  },

  async "a delivery note counts once"() {
    await deliver();
    await sees("Adds 30 units to 1 product.");
    await save();
    await deliver();
    await sees("has got the delivery DN-17 already");
    assert.ok(await button("Save the drop", dialog()).isHidden());
    await button("Back").click();
    assert.equal(await free(0), 50);
  },

  async "a large loss needs its own yes"() {
    await upload(`SKU,Stock\n${sku(1999)},313`);
    await button("Take 1 product").click();
    await button("Review and save").click();
    await sees(`${sku(1999)} goes from 3,130 to 313 unsold`);
    await inspect("loss");
    await button("Save the drop", dialog()).click();
    assert.equal(await free(1999), 3130);
    await field("Write off 2,817 units").check();
    await save();
    assert.equal(await free(1999), 313);

    await visit("product", { sku: sku(1998) });
    await button("Count").click();
    await field("Counted units").fill("313");
    await button("Set the count").click();
    await field("Write off 2,817 units").check();
    assert.equal(await free(1998), 3130);
    await button("Set the count").click();
    await sees("Free units: 3,130 → 313");
  },

  async "a count can be typed into the editor"() {
    await visit("edit", { sale: "friday" });
    await field(`Count of ${sku(1)}`).fill("19");
    await field(`Sold but unshipped units of ${sku(1)}`).fill("1");
    await inspect("typed-count");
    await button("Review and save").click();
    await save();
    assert.equal(await free(1), 18);
  },

  async "the warehouse enters sheets without a drop"() {
    await visit("products");
    await upload(`SKU,Stock\n${sku(PRODUCTS)},7\n${sku(1997)},31`);
    await button("Take 2 products").click();
    await sees("Creates 1 product, on sale at once and all year.");
    await inspect("warehouse");
    await field("Write off 3,099 units").check();
    await button("Save the stock").click();
    await sees("The count is entered.");
    assert.deepEqual([await free(PRODUCTS), await free(1997)], [7, 31]);
    for (const [note, effect, end] of [["DN-18", "Adds 5 units.", "Save the stock"], ["dn-18", "Entered before", "Close"]]) {
      await upload(`SKU,Delivered\n${sku(PRODUCTS)},5`);
      await field("Number of the delivery note", dialog()).fill(note);
      await button("Take 1 product").click();
      await sees(effect);
      await button(end).click();
      await dialog().waitFor({ state: "detached" });
    }
    assert.equal(await free(PRODUCTS), 12);
    await sees("2,001 products, with");
    await inspect("products");
  },
});
