// Uses the features of ioredis that shops use. `../features.rs` checks the output.

const { Redis } = require("ioredis");

const { PORT, ACCOUNT, TOKEN, PROTOCOL, ID, MULTI_ID } = process.env;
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
  pipeline.call("SLUICE.RESERVE", 42, ID, 7, 1).call("SLUICE.CONFIRM", 42, ID);
  console.log("pipeline:", ...(await pipeline.exec()).map(([, reply]) => reply[0]));
  await client.decr("stock").catch(print("decr"));
  await client.multi().call("SLUICE.RESERVE", 42, MULTI_ID, 8, 1).exec().catch(print("multi"));
  console.log("json:", await client.call("SLUICE.SHOW", 42, ID, "JSON"));
  await client.quit();
}

main();
