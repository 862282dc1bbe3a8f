// payer.mjs NODES CA_FILE PRODUCT: makes one call of `Shop` for each line, and prints its result.

import { createInterface } from "node:readline";
import { Client, Shop } from "sluice-client";

const [nodes, caFile, product] = process.argv.slice(2);
const client = new Client(nodes, { token: process.env.TOKEN, caFile, timeoutMs: 60_000 });
const shop = new Shop(client);

/** @param {string[]} words */
async function execute([call, first, second]) {
  if (call === "hold") {
    const held = await shop.hold(`cart-of-${first}`, first, [{ product, quantity: 1 }], { ticket: second });
    return held.kind === "held" ? `held ${held.reference}` : JSON.stringify(held);
  }
  if (call === "paying") return (await shop.paying(first, { slow: second === "slow" })).kind;
  const sold = await shop.settle(first, second);
  return sold.kind === "sold" ? `sold ${sold.repeated}` : JSON.stringify(sold);
}

for await (const line of createInterface({ input: process.stdin })) console.log(await execute(line.split(" ")));
client.close();
