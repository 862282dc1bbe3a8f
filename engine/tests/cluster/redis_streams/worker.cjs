// A worker for Redis. It knows nothing of Sluice. It reads its own pending entries, then those of
// dead workers, and then new ones.
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");

const [KEY, GROUP] = ["shop:orders", "orderWorkers"];
const [address, name] = process.argv.slice(2);
const client = new Redis(`redis://${address}`);

/** @param {[string, string[]][]} entries */
async function handle(entries) {
  for (const [, fields] of entries) console.log("order", fields[fields.indexOf("id") + 1]);
  await sleep(10 * entries.length);
  await Promise.all(entries.map(([id]) => client.xack(KEY, GROUP, id)));
}

async function work() {
  await client.xgroup("CREATE", KEY, GROUP, "0", "MKSTREAM").catch((error) => {
    if (!error.message.startsWith("BUSYGROUP")) throw error;
  });
  for (let id = "0"; ; id = ">") {
    const reply = await client.xreadgroup("GROUP", GROUP, name, "COUNT", 3, "BLOCK", 500, "STREAMS", KEY, id);
    await handle(reply ? reply[0][1] : []);
    await handle((await client.xautoclaim(KEY, GROUP, name, 20000, "0"))[1]);
  }
}

(async () => {
  for (;;) {
    await work().catch((error) => console.log("error", error.message));
    await sleep(200);
  }
})();
