// A shop that was written against 856d6e24. SHOP names its product, its sale and its group.
import assert from "node:assert/strict";
import { Client, RejectedError, SluiceError } from "sluice-client";

const { SLUICE_NODES: nodes = "", SHOP: shop = "" } = process.env;
const client = new Client([nodes], { timeoutMs: 60000, attemptTimeoutMs: 60000, resolveTimeoutMs: 60000 });
/** @type {(quantity: number) => import("sluice-client").Item[]} */
const units = (quantity) => [{ product: shop, quantity }];

async function sell() {
  const { ticket } = await client.ticket(shop, "ada", { validMs: 600000, singleUse: false });
  const hold = await client.reserve(shop, "ada", 2, { id: client.newId(), ticket, holdMs: 400000, note: "gift" });
  assert(hold.ok && hold.status === "reserved" && hold.deadlineMs);
  assert.equal((await client.extend(hold.id, hold.deadlineMs + 1000)).deadlineMs, hold.deadlineMs + 1000);
  assert.equal((await client.change(hold.id, "ada", units(3), 2, { ticket })).version, 2);
  assert.equal((await client.confirm(hold.id, { version: 1 })).status, "changed");
  assert((await client.confirm(hold.id, { version: 2 })).ok);
  assert.equal((await client.resolve(hold.id)).status, "confirmed");
  const refused = await client.basket("ada", units(8), { ticket, confirm: true });
  const failed = refused.failedItems?.map((it) => [it.item, it.product, it.status, it.free]);
  assert.deepEqual([refused.ok, failed], [false, [[1, shop, "insufficient", 7n]]]);
  const back = await client.returnUnits(hold.id, { items: units(1), user: "ada", writeOff: true, keepLimit: true });
  assert.deepEqual([back.status, back.returned], ["done", 1n]);
  const other = await client.basket("ada", units(1), { ticket });
  assert.equal((await client.cancel(other.id, { reason: 7 })).status, "cancelled");
  return hold.id;
}

async function queue() {
  const { place } = await client.join(`${shop}-line`, "bob", { tier: 0 });
  assert(place);
  const claim = await client.claim(`${shop}-line`, "bob", place, { quantity: 1 });
  assert.deepEqual([claim.status, claim.ok], ["queueing", false]);
  assert.equal((await client.leave(`${shop}-line`, "bob", place)).status, "done");
}

/** @param {string} order */
async function consume(order) {
  const stop = new AbortController();
  /** @type {unknown[]} */
  const events = [];
  await client.consume(shop, (event) => {
    events.push([event.kind, event.order, event.product, event.user, event.quantity, event.note]);
    stop.abort();
  }, { signal: stop.signal, onGap() {}, onError() {} });
  assert.deepEqual(events, [["confirmed", order, shop, "ada", 3n, "gift"]]);
}

await queue();
await consume(await sell());
const error = await client.reserve(shop, "ada", 0, { id: "none" }).catch((thrown) => thrown);
assert(error instanceof RejectedError && error instanceof SluiceError);
assert.deepEqual([error.id, error.answer.status, error.answer.field], ["none", "invalid", "quantity"]);
client.close();
