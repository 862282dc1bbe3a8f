// A shop that must work with and without a bundler. A CommonJS bundle has no top-level `await`.
import assert from "node:assert/strict";
import sluice, { Client, RejectedError, Shop } from "sluice-client";
import { startSluice } from "sluice-client/testing";

async function sell() {
  const server = await startSluice();
  assert.ok(server.client instanceof sluice.Client);
  const client = new Client(server.url.replace("127.0.0.1", "localhost"), { timeoutMs: 60_000 });
  await client.putProduct("shoe", 1);
  await client.createGroup("orders", { kinds: ["confirmed"] });
  const shop = new Shop(client);
  const held = await shop.hold("A-1", "ada", [{ product: "shoe", quantity: 1 }]);
  assert.ok(held.kind === "held");
  await shop.settle(held.reference, "pi_1");
  await assert.rejects(client.restock("shoe", 0), RejectedError);
  await client.consume("orders", () => client.close());
  await server.stop();
  console.log("consumed");
}

void sell();
