// A shop that was written against 0cc466a9. SHOP names its product and its sale.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { Client, Shop } from "sluice-client";

const { SLUICE_NODES = "", SHOP = "" } = process.env;
const MUG = `${SHOP}-mug`;

/** @param {number} quantity */
const units = (quantity) => [{ product: SHOP, quantity }];

// A process has each class once, however it loads the package.
assert.equal(createRequire(import.meta.url)("sluice-client").Shop, Shop);

const client = new Client(SLUICE_NODES, { timeoutMs: 60_000, attemptTimeoutMs: 60_000 });
const shop = new Shop(client);
const plan = await client.applyDrop(`drop = '${MUG}'\nproducts.${MUG}.stock = 1`, { dryRun: true });
assert.equal(plan.effects[0].code, "added");
await client.putProduct(MUG, 1);
assert.equal((await client.deliver(MUG, "note-1", 1)).repeated, false);
assert.equal((await client.deliver(MUG, "note-1", 1)).repeated, true);

const { ticket } = await client.ticket(SHOP, "ada");
const held = await shop.hold(SHOP, "ada", units(1), { ticket });
assert(held.kind === "held");
assert.equal((await shop.settle(held.reference, "pay-1")).kind, "sold");
assert.equal((await shop.takeBack(held.reference, { failedPayment: "pay-1", writeOff: true })).kind, "taken_back");
assert.equal((await shop.settle(held.reference, "pay-1")).kind, "returned");
const again = await shop.hold(SHOP, "ada", units(2), { ticket });
assert(again.kind === "held");
assert.equal((await shop.settle(again.reference, "pay-2")).kind, "sold");
client.close();
