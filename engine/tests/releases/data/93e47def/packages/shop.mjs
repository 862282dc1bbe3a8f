// A shop that was written against 93e47def. SHOP names its product and its sale.

import assert from "node:assert/strict";
import { Client } from "sluice-client";

const { SLUICE_NODES = "", SHOP = "" } = process.env;

/** @param {number} quantity */
const units = (quantity) => [{ product: SHOP, quantity }];

const client = new Client(SLUICE_NODES, { timeoutMs: 60_000, attemptTimeoutMs: 60_000, headers: { "X-Shop": SHOP } });
const { ticket } = await client.ticket(SHOP, "ada");
assert((await client.pauseDrop(SHOP, { message: "Soon" })).ok);
assert.equal((await client.holdCart(SHOP, "ada", units(1), { ticket, revision: 1 })).message, "Soon");
assert((await client.resumeDrop(SHOP)).ok);
assert((await client.holdCart(SHOP, "ada", units(3), { ticket, revision: 3, holdMs: 600_000, note: "gift" })).ok);
assert.equal((await client.holdCart(SHOP, "ada", units(2), { ticket, revision: 2 })).status, "changed");
assert.equal((await client.confirmCart(SHOP, "ada", units(2))).status, "changed");
const sale = await client.confirmCart(SHOP, "ada", units(3));
assert.equal(sale.status, "confirmed");
assert((await client.returnOnce(sale.id, "parcel", { items: units(1), writeOff: true })).ok);
assert.equal(await client.showDrop("never"), undefined);
client.close();
