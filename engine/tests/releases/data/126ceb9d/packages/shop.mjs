// A shop that was written against 126ceb9d. SHOP names its product and its sale.

import assert from "node:assert/strict";
import { Client, Shop } from "sluice-client";

const { SLUICE_NODES = "", SHOP = "" } = process.env;
const LIST = `${SHOP}-list`;

/** @param {number} quantity */
const units = (quantity, product = SHOP) => [{ product, quantity }];

const client = new Client(SLUICE_NODES, { timeoutMs: 60_000, attemptTimeoutMs: 60_000 });
const shop = new Shop(client);
const offer = await shop.offer(SHOP);
assert(offer.kind === "on_sale" && offer.needsTicket);
const refused = await shop.hold(SHOP, "ada", units(3));
assert(refused.kind === "refused" && refused.reason === "bad_ticket");
const { ticket } = await client.ticket(SHOP, "ada");
const held = await shop.hold(SHOP, "ada", units(3), { ticket, note: "gift", timeoutMs: 60_000 });
assert(held.kind === "held");
assert.equal((await shop.paying(held.reference, { slow: true })).kind, "kept");
const sold = await shop.settle(held.reference, "pay-1");
assert(sold.kind === "sold" && sold.order === held.order);
const refund = await shop.settle(held.reference, "pay-2");
assert(refund.kind === "refund" && refund.reason === "paid_twice");
assert.equal((await shop.release(SHOP, "ada")).kind, "paid");
const back = await shop.takeBack(held.reference, { items: units(1), id: `${SHOP}-parcel`, writeOff: true });
assert.equal(back.kind, "taken_back");
const paid = await shop.show(SHOP);
assert(paid.kind === "paid_cart" && paid.payment === "pay-1" && paid.note === "gift");

assert((await shop.offer(LIST)).deal?.waitingList);
const deal = await shop.hold(`${LIST}-1`, "ada", units(1, LIST), { deals: [LIST] });
assert(deal.kind === "held" && deal.items[0].drop === LIST);
assert.equal((await shop.hold(`${LIST}-2`, "bob", units(1, LIST), { wait: true })).kind, "waiting");
assert.equal((await shop.show(`${LIST}-2`)).kind, "waiting_cart");
assert.equal((await shop.release(`${LIST}-1`, "ada")).kind, "released");
assert.equal((await shop.show(`${LIST}-2`)).kind, "held_cart");
assert((await client.staffOrder("cy", units(1, LIST), "a gift")).ok);

await shop.consume(SHOP, (event) => {
  assert(event.kind === "item_sold" && event.payment === "pay-1");
  client.close();
});
