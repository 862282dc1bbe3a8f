// Uses the features of node-redis that shops use. `../features.rs` checks the output.

const { createClient } = require("redis");

const { PORT, ACCOUNT, TOKEN, PROTOCOL, ID, MULTI_ID } = process.env;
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
  pipeline.addCommand(["SLUICE.RESERVE", "42", ID, "7", "1"]);
  pipeline.addCommand(["SLUICE.CONFIRM", "42", ID]);
  console.log("pipeline:", ...(await pipeline.execAsPipeline()).map((reply) => reply[0]));
  await client.decr("stock").catch(print("decr"));
  const transaction = client.multi().addCommand(["SLUICE.RESERVE", "42", MULTI_ID, "8", "1"]);
  await transaction.exec().catch(print("multi"));
  console.log("json:", await client.sendCommand(["SLUICE.SHOW", "42", ID, "JSON"]));
  await client.close();
}

main();
