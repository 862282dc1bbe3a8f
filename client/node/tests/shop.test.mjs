// The tests of a shop, and what only Node has: signals, and a blocked loop. They need SLUICE_BINARY.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { trace } from "@opentelemetry/api";
import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { Client, OutcomeUnknownError, Shop, UnavailableError } from "sluice-client";
import { startSluice } from "sluice-client/testing";

const PAIR = [{ product: "SNK-AIR-42", quantity: 1 }];
let carts = 0;

/** @param {Client} client */
async function checkout(client, user = "ada", shop = new Shop(client)) {
  const hold = await shop.hold(`cart-${carts++}`, user, PAIR);
  return (hold.kind === "held" ? await shop.settle(hold.reference, "pi_1") : hold).kind;
}

test("a test has its own node", async (t) => {
  const { client } = await startSluice(t);
  await client.putProduct("SNK-AIR-42", 1);
  assert.deepEqual([await checkout(client), await checkout(client)], ["sold", "refused"]);
  const listing = client.listProductReservations("SNK-AIR-42");
  assert.equal((await listing.toArray())[0].user, "ada");
  assert.equal(typeof listing.remembersFromMs, "number");
});

test("results are plain objects", async (t) => {
  const shop = new Shop("http://127.0.0.1:1");
  t.mock.method(shop, "hold", async () => ({ kind: "paid", message: "This order is paid already." }));
  assert.equal(await checkout(shop.client, "ada", shop), "paid");
});

test("each event has the trace of the span of its call", async (t) => {
  const { client } = await startSluice(t);
  new NodeTracerProvider().register();
  await client.putProduct("SNK-AIR-42", 3);
  await client.createGroup("orders", { kinds: ["confirmed"] });
  const traced = ["ada", "bob"].map((user) =>
    trace.getTracer("shop").startActiveSpan("checkout", async (span) => {
      await checkout(client, user);
      return [user, `00-${span.spanContext().traceId}-${span.spanContext().spanId}-01`];
    }),
  );
  const expected = [...(await Promise.all(traced)), ["eve", undefined]];
  await checkout(client, "eve");
  const { events } = await client.poll("orders", 1);
  assert.deepEqual(events.map((event) => [event.user, event.traceparent]), expected);
});

test("a signal ends its calls, and says which of them have left", async (t) => {
  const { client } = await startSluice(t);
  await client.putProduct("SNK-AIR-42", 100);
  const shop = new Shop(client);
  await shop.hold("first", "ada", PAIR);
  const stop = new AbortController();
  const { signal } = stop;
  const calls = Array.from({ length: 30 }, (_, nth) => shop.hold(`A-${nth}`, "ada", PAIR, { signal }));
  const other = shop.hold("B", "bob", PAIR);
  stop.abort();
  const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
  assert.equal((await other).kind, "held");
  // The first call was alone, and so has left at once.
  const [sent, ...kept] = errors;
  assert.ok(sent instanceof OutcomeUnknownError);
  for (const [nth, error] of kept.entries()) {
    assert.ok(error instanceof UnavailableError);
    assert.equal((await shop.show(`A-${nth + 1}`)).kind, "empty_cart");
  }
  await assert.rejects(shop.release("A-0", "ada", { signal }), UnavailableError);
});

test("an aborted poll closes its connection", async () => {
  const silent = createServer().listen(0, "127.0.0.1");
  await once(silent, "listening");
  const patient = { timeoutMs: 600_000, attemptTimeoutMs: 600_000 };
  const client = new Client(`http://127.0.0.1:${Object(silent.address()).port}`, patient);
  const stop = new AbortController();
  const ended = assert.rejects(client.takeEvents("mailers", "worker", { signal: stop.signal }));
  const [socket] = await once(silent, "connection");
  await once(socket, "data");
  stop.abort();
  await Promise.all([ended, once(socket, "close")]);
  silent.close();
});

test("a blocked event loop is no failure of the node", async (t) => {
  const { client: staff, url } = await startSluice(t);
  await staff.putProduct("SNK-AIR-42", 100);
  const shop = new Shop(url, { attemptTimeoutMs: 200, timeoutMs: 60_000 });
  const calls = Array.from({ length: 50 }, (_, nth) => shop.hold(`A-${nth}`, "ada", PAIR));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  assert.ok((await Promise.all(calls)).every((hold) => hold.kind === "held"));
  assert.equal((await staff.showProduct("SNK-AIR-42"))?.held, 50n);
});

test("a program that does not start is named", async () => {
  for (const binary of ["no-such-sluice", "false"]) {
    process.env.SLUICE_BINARY = binary;
    await assert.rejects(startSluice(), new RegExp(binary));
  }
});

test("another system hears that the server needs Linux", async (t) => {
  const { platform } = process;
  Object.defineProperty(process, "platform", { value: "darwin" });
  t.after(() => Object.defineProperty(process, "platform", { value: platform }));
  // For the second path, `spawn` throws at once.
  for (const binary of ["false", "/dev/null/sluice"]) {
    process.env.SLUICE_BINARY = binary;
    await assert.rejects(startSluice(), /for darwin, so run these tests on Linux/);
  }
});
