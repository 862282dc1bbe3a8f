import { Shop } from "sluice-client";

const shop = new Shop(process.env.SLUICE_NODES ?? "http://127.0.0.1:7380");
process.once("SIGTERM", () => shop.close());
await shop.consume("orders", async (event) => {
  if (event.kind === "item_sold") console.log("sold", event.order);
  if (event.kind === "customer_forgotten") console.log("erase", event.user);
});
