// Staff find their way in many drops, in the largest drop, and in many orders.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import {
  button, confirm, field, hold, inspect, link, page, sees, shop, sluice, testSteps, visit,
} from "./staff.mjs";

const folder = mkdtempSync(join(tmpdir(), "sluice-drops-"));
after(() => rmSync(folder, { recursive: true }));

function apply(name, products) {
  const row = (_, n) => `${name}-${n} = { stock = 500, title = "Runner no. ${n} of ${name}" }`;
  const lines = [`drop = "${name}"`, "[products]", ...Array.from({ length: products }, row)];
  writeFileSync(join(folder, "drop.toml"), lines.join("\n"));
  sluice(`apply ${join(folder, "drop.toml")}`);
}

async function turnTo(number) {
  await button("Next").click();
  await sees(`Page ${number}`);
}

testSteps("the long lists of the console", {
  async "drops are running, coming or past"() {
    for (let week = 10; week < 34; week++) apply(`week${week}`, 1);
    for (const step of ["start week10", "start week11", "call-off week11"]) sluice(`drop ${step}`);
    await visit("drops");
    await link("week10", page.getByRole("region", { name: "Running" })).waitFor();
    await link("week11", page.getByRole("region", { name: "Past" })).waitFor();
    await turnTo(2);
    await link("week33").waitFor();
    await inspect("many-drops");
    await field("Filter by name").fill("WEEK20");
    await link("week20").waitFor();
  },

  async "each order is on one page"() {
    await Promise.all(Array.from({ length: 120 }, (_, n) => hold(`A-${n}`, "week10-0", `b${n}`)));
    await visit("orders", { product: "week10-0", state: "held" });
    await sees("Page 1");
    const orders = [];
    for (const number of [1, 2, 3]) {
      if (number > 1) await turnTo(number);
      orders.push(...(await page.getByRole("link", { name: /^A-/ }).allTextContents()));
    }
    assert.deepEqual([orders.length, new Set(orders).size], [120, 120]);
  },

  async "one of 16,000 products is found by its title, and gets another"() {
    apply("large", 16_000);
    await visit("edit", { sale: "large" });
    await field("Filter by SKU or title").fill("runner 15999");
    await field("Title of large-15999").fill("The last one");
    await confirm("Review and save", "Save the drop");
    await sees("Page 1");
    await turnTo(2);
    await field("Filter by SKU or title").fill("last one");
    await link("large-15999").waitFor();
  },

  async "a long rehearsal gives way to staff, and to real work"() {
    await link("Rehearsal").click();
    await button("Rehearse the drop").click();
    await button("Stop the rehearsal").click();
    await sees("It was stopped in the console.");
    await button("Rehearse the drop").click();
    await sees("The crowd is buying");
    apply("other", 500);
    await sees("real customers come first");
    await inspect("rehearsal-stopped");

    // Refusals have no events.
    await button("Rehearse the drop").click();
    await sees("The crowd is buying");
    const items = [{ product: "other-0", quantity: 1 }];
    const early = (_, n) => ({ call: "holdCart", cart: `early-${n}`, user: `u${n}`, items });
    await shop("POST", "batch", { calls: Array.from({ length: 256 }, early) });
    await sees("real customers come first");
  },
});
