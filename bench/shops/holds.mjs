// holds.mjs URLS [CA_FILE TOKEN_FILE]: 500 callers hold carts of the shape that each line of the input describes.
// It answers a line with the number of the carts that were held, and of those that were sold out.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Shop } from "sluice-client";

const [urls, caFile, tokenFile] = process.argv.slice(2);
const shop = new Shop(urls, caFile ? { caFile, token: readFileSync(tokenFile, "utf8") } : {});
let buyers = 0;

for await (const line of createInterface(process.stdin)) {
  /** @type {{ carts: number, items: number, products: string[], padding: string, hasKeys: boolean }} */
  const { carts, items, products, padding, hasKeys } = JSON.parse(line);
  const last = buyers + carts;
  let held = 0;
  let soldOut = 0;
  const buy = async () => {
    while (buyers < last) {
      const buyer = ++buyers;
      const wanted = [];
      for (let nth = 0; nth < items; nth++) wanted.push({ product: products[(buyer + nth) % products.length], quantity: 1 });
      // The two HMACs of `buyerKey` are not counted.
      const hash = hasKeys && `0000000a-${buyer.toString(16).padStart(16, "0")}`;
      const keys = hash ? [`card:${hash}`, `address:${hash}`] : undefined;
      const hold = await shop.hold(`${padding}2026-${buyer}`, `${padding}buyer-${buyer}@example.com`, wanted, { keys });
      if (hold.kind === "held") held++;
      else if (hold.kind === "refused" && hold.reason === "insufficient") soldOut++;
    }
  };
  await Promise.all(Array.from({ length: 500 }, buy));
  console.log(held, soldOut);
}
process.exit();
