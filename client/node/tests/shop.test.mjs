// The tests of a shop, and what only Node has: signals, and a blocked loop. They need SLUICE_BINARY.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { trace } from "@opentelemetry/api";
import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { Client, OutcomeUnknownError, UnavailableError } from "sluice-client";
import { startSluice } from "sluice-client/testing";

/** @param {Pick<Client, "reserve" | "confirm">} client */
async function checkout(client, user = "ada") {
  const hold = await client.reserve("SNK-AIR-42", user);
  return (hold.ok ? await client.confirm(hold.id) : hold).status;
}

test("a test has its own node", async (t) => {
  const { client } = await startSluice(t);
  await client.putProduct("SNK-AIR-42", 1);
  assert.deepEqual([await checkout(client), await checkout(client)], ["confirmed", "insufficient"]);
  const listing = client.listProductReservations("SNK-AIR-42");
  assert.equal((await listing.toArray())[0].user, "ada");
  assert.equal(typeof listing.remembersFromMs, "number");
});

test("results are plain objects", async (t) => {
  const client = new Client("http://127.0.0.1:1");
  t.mock.method(client, "reserve", async () => ({ status: "sold_out", ok: false, id: "A-1" }));
  assert.equal(await checkout(client), "sold_out");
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
  await client.reserve("SNK-AIR-42", "ada");
  const stop = new AbortController();
  const { signal } = stop;
  const calls = Array.from({ length: 30 }, () => client.reserve("SNK-AIR-42", "ada", 1, { signal }));
  const other = client.reserve("SNK-AIR-42", "bob");
  stop.abort();
  const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
  assert.equal((await other).status, "reserved");
  // The first call was alone, and so has left at once.
  const [sent, ...kept] = errors;
  assert.ok(sent instanceof OutcomeUnknownError);
  for (const error of kept) {
    assert.ok(error instanceof UnavailableError);
    assert.equal((await client.showReservation(error.id)).status, "unknown_reservation");
  }
  await assert.rejects(client.confirm(sent.id, { signal }), UnavailableError);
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
  const client = new Client(url, { attemptTimeoutMs: 200, timeoutMs: 60_000 });
  const calls = Array.from({ length: 50 }, () => client.reserve("SNK-AIR-42", "ada"));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  assert.ok((await Promise.all(calls)).every((hold) => hold.ok));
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
