import { Client } from "sluice-client";

const client = new Client(process.env.SLUICE_NODES ?? "http://127.0.0.1:7380");
const hold = await client.holdCart(process.env.CART ?? "", "ada", [{ product: "SNK-AIR-42", quantity: 1 }]);
console.log("cart:", hold.status);
if (hold.status === "reserved") {
  // Ada pays here, with the hold's id and version as the idempotency key.
  console.log((await client.confirm(hold.id, { version: hold.version })).status);
}
