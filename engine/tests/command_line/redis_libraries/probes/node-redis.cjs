// Uses the features of node-redis that shops use. `../thorough/features.rs` checks the output.

const { createClient } = require("redis");

const { PORT, ACCOUNT, TOKEN, PROTOCOL, CART, MULTI_CART } = process.env;
const print = (step) => (error) => console.log(`${step}:`, error.message);

async function main() {
  const client = await createClient({
    url: `redis://127.0.0.1:${PORT}`,
    username: ACCOUNT || undefined,
    password: TOKEN,
    RESP: Number(PROTOCOL),
    name: "checkout",
  }).connect();
  console.log("name:", await client.clientGetName());
  console.log("select:", await client.sendCommand(["SELECT", "0"]));
  const pipeline = client.multi();
  pipeline.addCommand(["SLUICE.CART", CART, "HOLD", "ada", "ITEM", "SNK-AIR-42", "1"]);
  pipeline.addCommand(["SLUICE.CART", CART, "SHOW"]);
  console.log("pipeline:", ...(await pipeline.execAsPipeline()).map((reply) => reply[0]));
  await client.decr("stock").catch(print("decr"));
  const hold = ["SLUICE.CART", MULTI_CART, "HOLD", "bob", "ITEM", "SNK-AIR-42", "1"];
  await client.multi().addCommand(hold).exec().catch(print("multi"));
  console.log("json:", await client.sendCommand(["SLUICE.CART", CART, "SHOW", "JSON"]));
  await client.close();
}

main();
