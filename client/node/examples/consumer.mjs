import { Client } from "sluice-client";

const client = new Client(process.env.SLUICE_NODES ?? "http://127.0.0.1:7380");
process.once("SIGTERM", () => client.close());
await client.consume("orders", async (event) => console.log(event.kind, event.id));
