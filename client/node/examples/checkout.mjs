import { Client } from "sluice-client";

const client = new Client(process.env.SLUICE_NODES ?? "http://127.0.0.1:7380");
const hold = await client.reserve("SNK-AIR-42", "ada");
if (hold.ok) {
  // Take the payment here. If it fails, call client.cancel(hold.id).
  console.log((await client.confirm(hold.id)).status);
} else {
  console.log("sorry:", hold.status);
}
