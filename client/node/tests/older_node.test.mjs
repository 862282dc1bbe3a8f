// SLUICE_BINARY must be a release before version 0.1.2.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Shop } from "sluice-client";
import { startSluice } from "sluice-client/testing";

test("a shop holds nothing on an older node, alone and in a batch", async (t) => {
  const { client } = await startSluice(t);
  await client.putProduct("shoe", 10);
  const shop = new Shop(client);
  const hold = (cart = "") => shop.hold(cart, "ada", [{ product: "shoe", quantity: 1 }]);
  const error = { name: "RejectedError", message: /needs_upgrade: .*version 0\.1\.2/ };
  await assert.rejects(hold("a/b"), error);
  await assert.rejects(shop.hold("deal", "ada", [{ product: "shoe", quantity: 1 }], { deals: ["shoe"] }), error);
  const calls = [...["A", "B", "C"].map(hold), shop.release("D", "ada"), shop.show("E"), shop.settle("r", "pi_1")];
  await Promise.all(calls.map((call) => assert.rejects(call, error)));
  assert.equal((await client.showProduct("shoe"))?.free, 10n);
});
