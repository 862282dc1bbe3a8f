// Uses the features of ioredis that shops use. `../thorough/features.rs` checks the output.

const { Redis } = require("ioredis");

const { PORT, ACCOUNT, TOKEN, PROTOCOL, CART, MULTI_CART } = process.env;
const print = (step) => (error) => console.log(`${step}:`, error.message);

async function main() {
  const client = new Redis(Number(PORT), "127.0.0.1", {
    username: ACCOUNT || undefined,
    password: TOKEN,
    protocol: Number(PROTOCOL),
    connectionName: "checkout",
  });
  console.log("name:", await client.client("GETNAME"));
  console.log("select:", await client.select(0));
  const pipeline = client.pipeline();
  pipeline.call("SLUICE.CART", CART, "HOLD", "ada", "ITEM", "SNK-AIR-42", "1");
  pipeline.call("SLUICE.CART", CART, "SHOW");
  console.log("pipeline:", ...(await pipeline.exec()).map(([, reply]) => reply[0]));
  await client.decr("stock").catch(print("decr"));
  const hold = ["SLUICE.CART", MULTI_CART, "HOLD", "bob", "ITEM", "SNK-AIR-42", "1"];
  await client.multi().call(...hold).exec().catch(print("multi"));
  console.log("json:", await client.call("SLUICE.CART", CART, "SHOW", "JSON"));
  await client.quit();
}

main();
