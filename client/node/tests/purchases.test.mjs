// Each call and each result of a `Shop`. They need SLUICE_BINARY.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { buyerKey, Client, Shop, UnavailableError } from "sluice-client";
import { startSluice } from "sluice-client/testing";

const server = await startSluice();
const client = new Client(server.url, { timeoutMs: 60_000, attemptTimeoutMs: 60_000 });
const shop = new Shop(client);
const folder = mkdtempSync(join(tmpdir(), "sluice-drops-"));
after(() => server.stop().then(() => rmSync(folder, { recursive: true })));

/** Applies a drop whose product has the same name, and returns one unit. */
async function drop(name = "", terms = "", start = true) {
  writeFileSync(join(folder, "drop.toml"), `drop = "${name}"\nproducts.${name}.stock = 2\n${terms}`);
  await server.apply(join(folder, "drop.toml"), { start });
  return [{ product: name, quantity: 1 }];
}

/**
 * @template {{ kind: string }} Result
 * @template {Result["kind"]} Kind
 * @param {Kind} kind
 * @param {Promise<Result>} call
 */
async function expect(kind, call) {
  const result = await call;
  assert.equal(result.kind, kind, JSON.stringify(result));
  if ("message" in result) assert.match(String(result.message), /^[A-Z][^_]+[.!]$/);
  return /** @type {Extract<Result, { kind: Kind }>} */ (result);
}

/** An offer can be a second old. */
async function awaitOffer(product = "", reason = "") {
  for (const end = Date.now() + 30_000; ; ) {
    const offer = await shop.offer(product);
    if (offer.kind === "not_on_sale" && offer.reason === reason) return offer;
    assert.ok(Date.now() < end, JSON.stringify(offer));
  }
}

test("a cart keeps its turn while it grows and is emptied", async () => {
  const one = await drop("air", 'waiting_room = { wave = "1s", turn = "10m" }');
  const { room, turnMs } = await expect("on_sale", shop.offer("air"));
  assert.deepEqual([room, turnMs], ["air", 600_000]);
  const refused = await expect("refused", shop.hold("turn", "ada", one, { ticket: "" }));
  assert.deepEqual([refused.room, refused.waitPath], ["air", "/_sluice/rooms/air/wait"]);

  const { place = "" } = await client.join("air", "ada");
  let ticket;
  for (const end = Date.now() + 30_000; !ticket; ) {
    assert.ok(Date.now() < end, "she is not admitted");
    ({ ticket } = await client.claim("air", "ada", place));
  }
  const { turnEndsMs } = await expect("held", shop.hold("turn", "ada", one, { ticket: `past=x&air=${ticket}` }));
  assert.ok(Number(turnEndsMs) > Date.now());
  assert.ok(Number((await expect("released", shop.release("turn", "ada"))).turnEndsMs) >= Number(turnEndsMs));
  await expect("held", shop.hold("turn", "ada", [...one, ...one]));
  assert.equal((await awaitOffer("air", "all_held")).room, "air");
});

test("a cart sells once, and its units come back once", async () => {
  const one = await drop("shoe", 'payment_hold = "2h"\n[groups.orders]');
  const cart = 'a/"ö';
  const unit = { ...one[0], drop: "shoe", slotMs: undefined };
  const items = [{ ...unit, quantity: 2 }];
  await expect("empty_cart", shop.show(cart));
  const hold = () => shop.hold(cart, 7, [...one, ...one], { note: "gift", ticket: null });
  const { reference, order, deadlineMs } = await expect("held", hold());
  assert.deepEqual(await hold(), { kind: "held", reference, order, deadlineMs, turnEndsMs: undefined, items: [unit, unit] });
  const shown = { reference, order, user: "7", items, note: "gift" };
  assert.deepEqual(await shop.show(cart), { kind: "held_cart", ...shown, deadlineMs });
  assert.ok((await expect("kept", shop.paying(reference))).deadlineMs > deadlineMs + 3_600_000);

  assert.equal((await expect("sold", shop.settle(reference, "pi_1"))).repeated, false);
  assert.equal((await expect("refund", shop.settle(reference, "pi_2"))).reason, "paid_twice");
  await expect("paid", shop.release(cart, 7));
  await expect("paid", shop.paying(reference, { slow: true }));
  for (const repeated of [false, true]) {
    assert.deepEqual(await shop.takeBack(reference, { items: one, id: "R-1" }), { kind: "taken_back", repeated });
  }
  assert.equal((await expect("refused", shop.takeBack(reference, { items, id: "R-2" }))).reason, "not_sold");
  assert.deepEqual(await shop.show(cart), { kind: "paid_cart", ...shown, payment: "pi_1", returned: [unit] });
  assert.equal((await expect("sold", shop.settle(reference, "pi_1"))).returnedUnits, 1);
  for (const repeated of [false, true]) assert.deepEqual(await shop.takeBack(reference), { kind: "taken_back", repeated });
  const returned = await expect("returned", shop.settle(reference, "pi_1"));
  assert.deepEqual([returned.order, returned.paymentFailed], [order, false]);
  await expect("paid", hold());

  const item = { reference, payment: "pi_1", order, user: "7", product: "shoe", drop: "shoe", isExchange: false };
  assert.deepEqual(await eventsOf("orders", 3), [
    { kind: "item_sold", ...item, note: "gift", quantity: 2 },
    { kind: "refund_due", reference, payment: "pi_2", reason: "paid_twice" },
    { kind: "item_returned", ...item, quantity: 1, paymentFailed: false },
  ]);
});

/** The first events of a group, without their sequences. */
async function eventsOf(group = "", count = 0) {
  /** @type {Record<string, unknown>[]} */
  const events = [];
  const own = new Shop(server.url, { timeoutMs: 60_000 });
  await own.consume(group, (event) => {
    const { sequence, ...rest } = JSON.parse(JSON.stringify(event));
    assert.equal(BigInt(sequence), event.sequence);
    if (events.push(rest) === count) own.close();
  }, { signal: AbortSignal.timeout(30_000) });
  return events;
}

test("a consumer gets a bundle without its parts, and no transfer", async () => {
  await client.createGroup("parcels", { startAfter: (await client.showGroup("orders"))?.last });
  for (const group of ["orders", "parcels"]) await client.acceptExchanges(group);
  for (const product of ["kit", "part"]) await client.putProduct(product, 5);
  await client.setDraws("kit", { draws: [{ product: "part", quantity: 2 }] });
  for (const user of ["ada", "bob"]) {
    const { reference, order } = await expect("held", shop.hold(`kit-${user}`, user, [{ product: "kit", quantity: 1 }]));
    await expect("sold", shop.settle(reference, "pi_1"));
    assert.ok((await client.transfer(order, "eve")).ok);
  }
  const events = await eventsOf("parcels", 2);
  assert.deepEqual(events.map((it) => `${it.kind} ${it.product} ${it.user}`), ["item_sold kit ada", "item_sold kit bob"]);
});

test("a crowd gets the units or a reason, and a late payment gets what is left", async (context) => {
  const one = await drop("cap", "limit = 1");
  const { units, limit, closesMs, needsTicket } = await expect("on_sale", shop.offer("cap"));
  assert.deepEqual([units, limit, closesMs, needsTicket], [2, 1, undefined, false]);
  await drop("queued", "[waiting_room]");
  assert.ok((await expect("on_sale", shop.offer("queued"))).needsTicket);
  const [late] = await Promise.all([expect("held", shop.hold("late", "ada", one)), expect("released", shop.release("late", "ada"))]);
  await expect("not_held", shop.paying(late.reference));
  await expect("released", shop.release("unused", "ada", { revision: 2 }));
  assert.equal((await expect("refused", shop.hold("unused", "ada", one, { revision: 1 }))).reason, "changed");

  const results = await Promise.all(Array.from({ length: 40 }, (_, buyer) => shop.hold(`cap-${buyer}`, `b${buyer}`, one)));
  const alone = await expect("refused", shop.hold("alone", "bob", one));
  assert.deepEqual(alone.items, [{ product: "cap", reason: "insufficient", free: 0, limit: undefined, binds: "stock" }]);
  assert.deepEqual(results.filter((it) => it.kind !== "held"), Array(38).fill(alone));
  await awaitOffer("cap", "all_held");
  const [first, second] = results.filter((it) => it.kind === "held");
  const other = await startSluice(context);
  await other.client.putProduct("cap", 1);
  const foreign = await expect("held", new Shop(other.client).hold("foreign", "ada", one));
  await expect("sold", shop.settle(second.reference, "pi_0"));
  const [, refund, unknown] = await Promise.all([
    expect("sold", shop.settle(first.reference, "pi_1")),
    expect("refund", shop.settle(late.reference, "pi_2")),
    expect("unknown", shop.settle(foreign.reference, "pi_3")),
  ]);
  assert.deepEqual([refund.reason, unknown.reason], ["sold_out", "lost"]);
  await awaitOffer("cap", "sold_out");
});

test("only an item that asks gets the deal", async () => {
  await client.putProduct("pot", 2);
  const slotMs = Math.floor(Date.now() / 60_000) * 60_000;
  const slots = `opens = "${new Date(slotMs).toISOString()}"\nslots = ["every 2h for 1h"]`;
  const one = await drop("pot", `${slots}\nusual_orders = true\nproducts.pot.quota = 1`, false);
  const usual = await expect("held", shop.hold("pot-usual", "ada", one));
  assert.equal(usual.items[0].drop, undefined);
  const { deal } = await awaitOffer("pot", "all_held");
  assert.deepEqual([deal?.drop, deal?.left, deal?.open, deal?.nextSlotMs], ["pot", 1, true, slotMs + 7_200_000]);

  const results = await Promise.all(["bob", "cy", "di"].map((user) => shop.hold(`pot-${user}`, user, one, { deals: ["pot"] })));
  assert.deepEqual(results.filter((it) => it.kind === "held").map((it) => it.items), [[{ ...one[0], drop: "pot", slotMs }]]);
  await shop.release("pot-usual", "ada");
  assert.equal((await expect("refused", shop.hold("pot-usual", "ada", one, { deals: ["pot"] }))).items[0].binds, "quota");
});

test("a waiting cart gets an offer or a loss", async () => {
  const one = await drop("boot", 'waiting_list = { answer_time = "1h", size = 2 }\ngroups.offers.kinds = ["joined"]');
  await client.createGroup("lists", { kinds: ["joined"] });
  const enter = (cart = "", user = "") => shop.hold(cart, user, one, { note: "gift", wait: true });
  await expect("held", shop.hold("boot-a", "ada", [...one, ...one]));
  assert.equal((await awaitOffer("boot", "all_held")).deal?.waitingList, true);
  const alone = [await expect("waiting", enter("boot-b", "bob")), await expect("waiting", enter("boot-c", "cy"))];
  assert.deepEqual(alone.map((it) => it.ahead), [0, 1]);
  assert.deepEqual(await Promise.all([enter("boot-b", "bob"), enter("boot-c", "cy")]), alone);
  assert.equal((await expect("refused", enter("boot-d", "bob"))).reason, "already_waiting");
  assert.equal((await expect("refused", enter("boot-d", "di"))).reason, "list_full");
  const item = { ...one[0], drop: "boot" };
  assert.deepEqual(await shop.show("boot-c"), { kind: "waiting_cart", user: "cy", items: [{ ...item, slotMs: undefined }], note: "gift", ahead: 1 });
  await expect("released", shop.release("boot-c", "cy"));
  await expect("released", shop.release("boot-a", "ada"));
  const { reference, deadlineMs } = await expect("held", enter("boot-b", "bob"));
  assert.deepEqual(await eventsOf("lists", 2), [
    { kind: "cart_lost", cart: "boot-c", user: "cy", ...item, note: "gift", reason: "withdrawn" },
    { kind: "cart_offered", cart: "boot-b", user: "bob", ...item, note: "gift", reference, deadlineMs },
  ]);
  await expect("sold", shop.settle(reference, "pi_1"));
});

test("a call has the same result among others and alone", async () => {
  for (const product of ["mug", 77, "none"]) await client.putProduct(product, product === "none" ? 0 : 1000);
  writeFileSync(join(folder, "drop.toml"), 'drop = "mugs"\nusual_orders = true\nproducts.mug.quota = 500');
  await server.apply(join(folder, "drop.toml"), { start: true });
  await client.createGroup("traces", { kinds: ["confirmed"] });
  const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
  // Each bit of the number chooses one feature.
  const hold = (bits = 0) => {
    const name = `${bits & 1 ? 'ö/"\\' : "twin"}${bits}`;
    const items = [{ product: 77, quantity: bits & 2 }, { product: "mug", quantity: 1 }, { product: "none", quantity: bits & 4 }];
    const result = shop.hold(name, name, items, { ...(bits & 8 ? { deals: ["mug"] } : {}), ...(bits & 16 ? { note: name, revision: 3n } : {}) });
    items[1].quantity = 9;
    return result;
  };
  const together = await Promise.all(Array.from({ length: 32 }, (_, bits) => hold(bits)));
  for (const [bits, result] of together.entries()) {
    assert.deepEqual(result, await expect(bits & 4 ? "refused" : "held", hold(bits)));
    if (result.kind === "refused") Object.assign(result.items[0], { product: "changed by its caller" });
  }
  const references = together.filter((it) => it.kind === "held").map((it) => it.reference);
  const sales = await Promise.all(references.map((it) => expect("sold", shop.settle(it, "pi_twin", { traceparent }))));
  for (const [index, sale] of sales.entries()) {
    assert.deepEqual({ ...sale, repeated: !sale.repeated }, await shop.settle(references[index], "pi_twin"));
  }
  const { events } = await client.poll("traces", 1);
  assert.deepEqual(events.filter((it) => it.product === "mug").map((it) => it.traceparent), Array(16).fill(traceparent));
});

test("a refusal has a time only if the drop has one", async () => {
  const early = await drop("early", 'opens = "2037-01-15T20:00Z"', false);
  const paused = await drop("paused");
  await client.pauseDrop("paused", { message: "Back soon." });
  const cases = [
    { items: early, reason: "not_open", opensMs: Date.parse("2037-01-15T20:00Z") },
    { items: await drop("undated", "", false), reason: "not_open" },
    { items: paused, reason: "paused" },
    { items: [{ product: "nothing", quantity: 1 }], reason: "unknown_product" },
  ];
  for (const { items, reason, opensMs } of cases) {
    const refused = await expect("refused", shop.hold("timed", "ada", items));
    assert.deepEqual([refused.reason, refused.opensMs], [reason, opensMs]);
    assert.equal((await awaitOffer(items[0].product, reason)).opensMs, opensMs);
  }
  assert.equal((await expect("refused", shop.hold("timed", "ada", paused))).message, "Back soon.");
});

test("a mistake of the shop is an error that names it", async () => {
  const one = await drop("keyed", "key_limits.card = { limit = 1, required = true }");
  const { reference } = await expect("held", shop.hold("keyed", "ada", one));
  await assert.rejects(shop.settle(reference, "pi_1"), /key_missing.*card/);
  await expect("sold", shop.settle(reference, "pi_1", { keys: [buyerKey("sixteen bytes or more", "card", "fp")] }));
  await assert.rejects(shop.settle("keyed#1", "pi_1"), /reference/);
  await assert.rejects(shop.settle(reference, ""), /payment must be a text/);
  await assert.rejects(shop.hold("", "ada", one), /cart must be a text/);
  await assert.rejects(shop.hold("other", "ada", []), /call release/);
  await assert.rejects(shop.hold("other", "ada", one, { deals: ["keied"] }), /deals has keied/);
  await assert.rejects(shop.hold("other", "ada", one, Object({ deals: "keyed" })), /list of products/);
  await assert.rejects(shop.hold("other", "ada", one, Object({ timeout: 1 })), /timeout/);
  await assert.rejects(shop.hold("other", "ada", one, { timeoutMs: 0 }), /timeoutMs/);
  await assert.rejects(shop.hold("other", "ada", one, { signal: AbortSignal.abort() }), UnavailableError);
  await assert.rejects(shop.takeBack(reference, { items: one }), /needs an id/);
  await assert.rejects(shop.takeBack(reference, { items: [], id: "R-3" }), /no units/);
  await assert.rejects(drop("wrong", "limt = 1"), /limt/);
});

test("a buyer whose payment has failed can try again", async () => {
  const one = await drop("failing");
  await client.createGroup("failures", { kinds: ["returned"], startAfter: (await client.showGroup("orders"))?.last });
  const first = await expect("held", shop.hold("failing", "ada", one));
  await expect("sold", shop.settle(first.reference, "pi_1"));
  await expect("taken_back", shop.takeBack(first.reference, { failedPayment: "pi_1" }));
  const { message, paymentFailed } = await expect("returned", shop.settle(first.reference, "pi_1"));
  assert.match(message, /has failed/);
  const [event] = await eventsOf("failures", 1);
  assert.deepEqual([paymentFailed, event.kind, event.paymentFailed], [true, "item_returned", true]);
  const second = await expect("held", shop.hold("failing", "ada", one));
  await expect("sold", shop.settle(second.reference, "pi_2"));
});

test("a return that names another payment changes nothing", async () => {
  const { reference } = await expect("held", shop.hold("twice", "ada", await drop("twice")));
  await expect("sold", shop.settle(reference, "pi_1"));
  await expect("refund", shop.settle(reference, "pi_2"));
  for (const repeated of [false, true]) {
    assert.equal((await expect("refused", shop.takeBack(reference, { payment: "pi_2" }))).reason, "unknown_reservation");
    assert.deepEqual(await shop.takeBack(reference, { payment: "pi_1" }), { kind: "taken_back", repeated });
  }
});

test("a refusal names the unpaid cart that is in the way", async () => {
  const one = await drop("unpaid", "limit = 1");
  const { reference } = await expect("held", shop.hold("laptop", "ada", one));
  const unpaid = await expect("refused", shop.hold("phone", "ada", one));
  assert.deepEqual([unpaid.reason, unpaid.unpaidCart], ["limit_reached", "laptop"]);
  await expect("sold", shop.settle(reference, "pi_1"));
  const paid = await expect("refused", shop.hold("phone", "ada", one));
  assert.deepEqual([paid.reason, paid.unpaidCart], ["limit_reached", undefined]);
});

test("each hold of a rush gets the result that it would get alone", async (context) => {
  const [gone, left] = [await drop("rush-gone"), await drop("rush-left")];
  for (const cart of ["won-1", "won-2"]) await expect("held", shop.hold(cart, cart, gone));
  const alone = await expect("refused", shop.hold("rush", "ada", gone));
  const port = Number(new URL(server.url).port);
  let lost = "";
  const proxy = createServer((outer) => {
    const inner = connect(port, "127.0.0.1");
    inner.pipe(outer);
    outer.on("data", (/** @type {Buffer} */ bytes) => (!lost && bytes.includes("lost") ? ((lost = bytes.toString("latin1")), outer.destroy()) : inner.write(Uint8Array.from(bytes))));
    outer.on("close", () => inner.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const rushed = new Shop(`http://127.0.0.1:${Object(proxy.address()).port}`, { timeoutMs: 60_000 });
  context.after(() => {
    rushed.close();
    proxy.close();
  });
  let carts = 0;
  const crowd = (size = 0) => Array.from({ length: size }, () => expect("refused", rushed.hold(`rush-${carts++}`, `buyer-${carts}`, gone)));
  /**
   * Sends the calls among refused ones.
   * @param {() => Promise<{ kind: string }>[]} makeCalls
   */
  async function amid(makeCalls) {
    const [before, own, after] = [crowd(20), makeCalls(), crowd(20)];
    const [first, results, last] = await Promise.all([Promise.all(before), Promise.allSettled(own), Promise.all(after)]);
    assert.deepEqual([...first, ...last], Array(40).fill(alone));
    assert.ok(last[0] !== last[1] && last[0].items !== last[1].items && last[0].items[0] !== last[1].items[0]);
    return results.map((it) => (it.status === "fulfilled" ? it.value.kind : it.reason.name));
  }

  const names = ["\x01\x01c\x01u\x01", "é\n\\", "\ud800", "x".repeat(123)];
  assert.deepEqual(await amid(() => names.map((name) => rushed.hold(name, "ada", gone))), ["refused", "refused", "RejectedError", "RejectedError"]);
  // A read waits for the earlier calls of its cart, but no later call waits for a read.
  const edits = () => [rushed.hold("won-1", "won-1", gone), rushed.hold("e", "ada", left), rushed.show("e")];
  assert.deepEqual(await amid(edits), ["held", "held", "held_cart"]);
  const release = () => [rushed.hold("e", "ada", left), rushed.release("e", "ada"), rushed.show("e")];
  assert.deepEqual(await amid(release), ["held", "released", "empty_cart"]);

  // These carts are not new, so their holds must follow tags. Two can get the same answer.
  for (const cart of ["t-1", "t-2"]) await expect("released", shop.release(cart, cart));
  const tagged = () => ["t-1", "t-2"].flatMap((cart) => [rushed.hold(cart, cart, left), rushed.release(cart, cart)]);
  assert.deepEqual(await amid(tagged), ["held", "released", "held", "released"]);

  assert.deepEqual(await amid(() => [rushed.hold("lost", "ada", left), rushed.release("lost", "ada")]), ["held", "released"]);
  const late = connect(port, "127.0.0.1");
  late.write(lost, "latin1");
  await once(late, "data");
  await expect("empty_cart", shop.show("lost"));
  late.destroy();
});

test("a delayed attempt undoes no later edit", async (context) => {
  const one = await drop("delayed");
  const port = Number(new URL(server.url).port);
  let delayed = "";
  const proxy = createServer((outer) => {
    if (delayed) return void outer.pipe(connect(port, "127.0.0.1")).pipe(outer);
    outer.once("data", (request) => {
      delayed = request.toString("latin1");
      outer.destroy();
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const stalled = new Shop(`http://127.0.0.1:${Object(proxy.address()).port}`, { timeoutMs: 60_000 });
  context.after(() => {
    stalled.close();
    proxy.close();
  });
  await expect("held", stalled.hold("delayed", "ada", one));
  await expect("released", stalled.release("delayed", "ada"));
  const late = connect(port, "127.0.0.1");
  context.after(() => late.destroy());
  late.write(delayed, "latin1");
  assert.match(String(await once(late, "data")), /"code":"changed"/);
  await expect("empty_cart", shop.show("delayed"));
});
