import { Shop } from "sluice-client";

const cart = process.env.CART ?? "";
const shop = new Shop(process.env.SLUICE_NODES ?? "http://127.0.0.1:7380");
const hold = await shop.hold(cart, "ada", [{ product: "SNK-AIR-42", quantity: 1 }]);
if (hold.kind === "held") {
  // Ada pays here, with the reference as the idempotency key.
  const result = await shop.settle(hold.reference, `payment-of-${cart}`);
  console.log(result.kind === "sold" ? `sold ${result.order}` : result.message);
} else {
  console.log(hold.message);
}
