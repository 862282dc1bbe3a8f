// Mistakes that only JavaScript allows, and its forms of numbers. The scenarios test all the rest.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { inspect } from "node:util";
import { buyerKey, Client } from "sluice-client";

const LARGEST = 2n ** 64n - 1n;
/** @type {string[]} */
const bodies = [];
const members = `"status":"reserved","sequence":"${LARGEST}","deadline_ms":"7","new":[1.5]`;
const server = createServer(async (request, response) => {
  bodies.push(await text(request));
  response.end(`{${members}}`);
});
server.keepAliveTimeout = 0;
await once(server.listen(0, "127.0.0.1").unref(), "listening");
const address = `127.0.0.1:${Object(server.address()).port}`;
const options = { token: "secret", timeoutMs: 60_000, attemptTimeoutMs: 60_000 };
const client = new Client(`http://${address}`, options);
after(() => client.close());

test("a buyer key is the same in each language", () => {
  assert.equal(buyerKey("sixteen bytes ok", "card", "fp_ü"), "card:157d0532-6e9a1509b02b5045");
  assert.throws(() => buyerKey("sixteen bytes ok", "card", ""), /value/);
});

test("a value that would change its meaning is not sent", async () => {
  await assert.rejects(client.cancel("A-1", { reason: NaN }), /reason/);
  await assert.rejects(client.forgetUser(2 ** 53), /user/);
  await assert.rejects(client.restock("shoe", 1, { id: "" }), /id/);
  await assert.rejects(client.cancel("\ud83d"), /id/);
  // @ts-expect-error: it would cancel the order "undefined".
  await assert.rejects(client.cancel(undefined), /id/);
  // @ts-expect-error: it would cancel without this reason.
  await assert.rejects(client.cancel("A-1", 2), /options/);
  // @ts-expect-error: it would return all units.
  await assert.rejects(client.returnUnits("A-1", { items: null }), /items/);
  // @ts-expect-error: it would make all events dead letters.
  await assert.rejects(client.consume("orders", {}), /handler/);
  // @ts-expect-error: it would also list the paid orders.
  await assert.rejects(client.listUserReservations("ada", { status: "held" }).toArray(), /status/);
  assert.deepEqual(bodies, []);
});

test("numbers of 64 bits stay exact, also in JSON", async () => {
  const answer = await client.forgetUser(LARGEST);
  assert.equal(JSON.parse(bodies[0]).user, `${LARGEST}`);
  assert.deepEqual([answer.sequence, answer.deadlineMs], [LARGEST, 7]);
  assert.equal(JSON.parse(JSON.stringify(answer)).sequence, `${LARGEST}`);
});

test("a burst of calls that no batch can have waits for the connections that exist", async () => {
  // On a slow machine, the client also replaces connections that do not open in time, and probes the node.
  const used = new Set();
  server.on("request", ({ method, socket }) => method === "POST" && used.add(socket));
  await Promise.all(Array.from({ length: 600 }, () => client.restock("shoe", 1)));
  assert.ok(used.size > 0 && used.size <= 256, `${used.size} connections`);
});

test("bad settings are named, and secrets are not", () => {
  for (const nodes of ["", [], address, `sluice://${address}`, `http://a:secret@${address}`]) {
    assert.throws(() => new Client(nodes), /^(?!.*secret).*URL/);
  }
  assert.throws(() => new Client(`http://${address}`, { timeoutMs: 0 }), /timeoutMs/);
  assert.throws(() => new Client(`http://${address},https://${address}`), /needs https/);
  // @ts-expect-error: it would send none of them.
  assert.throws(() => new Client(`http://${address}`, { headers: new Map([["a", "b"]]) }), /plain/);
  assert.doesNotMatch(inspect(client, { depth: null }), /secret/);
});
